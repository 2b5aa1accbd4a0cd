//go:build long && cgo && !race

package age

import (
	"errors"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// These functions choose the key of a record. All but byShard return keys that are in use for a short time only.

func byRecord(r record) string { return r.Key }

// byPair gives an even record and the next record the same key.
func byPair(r record) string { return text(r.N/2, keyBytes) }

// byVisit gives a key one record in each step of a lifetime. A part of the visits ends in each step.
func byVisit(r record) string {
	visit, _ := visitOf(r)
	return text(visit, keyBytes)
}

// byPairOfVisits gives a visit of even records and one of odd records the same key.
func byPairOfVisits(r record) string {
	visit, _ := visitOf(r)
	return text(visit/2, keyBytes)
}

// visitOf returns the number of a record's visit, and whether the record is its last.
func visitOf(r record) (visit int64, last bool) {
	place := r.N % *perStep
	shifted := r.N / *perStep + place%lifeSteps
	return shifted/lifeSteps**perStep + place, shifted%lifeSteps == lifeSteps-1
}

// byShard has four keys, whose collections are so large that they spill on lsm.
func byShard(r record) string { return text(r.N%4, 2) }

// byDay is like byShard, but abandons its keys after each lifetime.
func byDay(r record) string { return text(r.N/(lifeSteps**perStep)*4+r.N%4, 16) }

// operator returns the feature of a query with keyed state.
func operator(name string, q query) feature {
	return feature{name, keyed, func(r *rig) { r.setQuery(q) }}
}

// spilling returns the feature of a query whose collections spill on lsm.
func spilling(name string, q query) feature {
	return feature{name, spilled, func(r *rig) { r.setQuery(q) }}
}

type (
	call      = stream.Ctx[string, record]
	processor = stream.Processor[string, record, record]
)

// keeper is a function that stores each record and passes it on.
type keeper struct {
	store func(ctx *call, r record) error
	// expire handles the timers, if there are any.
	expire func() error
}

func (k *keeper) Process(ctx *call, r record) error {
	ctx.Emit(r)
	return k.store(ctx, r)
}

// timedKeeper is a keeper with timers.
type timedKeeper struct{ keeper }

func (k *timedKeeper) OnTimer(*call, time.Time) error { return k.expire() }

func process(key func(record) string, newKeeper func(*state.Registry) keeper) query {
	return func(in records) records {
		return stream.Process(stream.KeyBy(in, key), "op", func(r *state.Registry) processor {
			k := newKeeper(r)
			if k.expire != nil {
				return &timedKeeper{k}
			}
			return &k
		})
	}
}

func expiringValue(r *state.Registry) keeper {
	value := state.ValueIn[record](r, "value", state.TTL(life))
	return keeper{store: func(_ *call, r record) error { return value.Set(r) }}
}

func expiringList(r *state.Registry) keeper {
	list := state.ListIn[record](r, "list", state.TTL(life))
	return keeper{store: func(_ *call, r record) error { return list.Add(r) }}
}

func expiringMap(r *state.Registry) keeper {
	entries := state.MapIn[string, record](r, "map", state.TTL(life))
	return keeper{store: func(_ *call, r record) error { return entries.Put(r.Key, r) }}
}

// clearedByTimer keeps a value until a timer fires. Event time follows the clock, so both kinds of timers work.
func clearedByTimer(declare func(*state.Registry) state.Timers) func(*state.Registry) keeper {
	return func(r *state.Registry) keeper {
		value, timers := state.ValueIn[record](r, "value"), declare(r)
		store := func(_ *call, r record) error { return errors.Join(value.Set(r), timers.Set(time.Now().Add(life))) }
		return keeper{store, value.Clear}
	}
}

// canceledTimer keeps a value and a timer that is years away for each visit, and deletes both when the visit ends.
func canceledTimer(r *state.Registry) keeper {
	timers, never := state.EventTimers(r), time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	value := state.ValueIn[record](r, "value")
	store := func(_ *call, r record) error {
		if _, last := visitOf(r); last {
			return errors.Join(value.Clear(), timers.Delete(never))
		}
		return errors.Join(value.Set(r), timers.Set(never))
	}
	return keeper{store, func() error { return errors.New("a deleted timer has fired") }}
}

// queue keeps the records of one lifetime in a map, and removes the oldest itself.
func queue(r *state.Registry) keeper {
	entries := state.MapIn[string, record](r, "map")
	return keeper{store: func(_ *call, r record) error {
		oldest := text(r.N-lifeSteps**perStep, keyBytes)
		return errors.Join(entries.Put(r.Key, r), entries.Remove(oldest))
	}}
}

func stateFeatures() []feature {
	return append([]feature{
		operator("values", process(byRecord, expiringValue)),
		operator("lists", process(byVisit, expiringList)),
		operator("maps", process(byVisit, expiringMap)),
		spilling("spilled lists", process(byShard, expiringList)),
		spilling("spilled maps", process(byShard, expiringMap)),
		operator("event timers", process(byRecord, clearedByTimer(state.EventTimers))),
		operator("processing timers", process(byRecord, clearedByTimer(state.ProcessingTimers))),
	}, variations([]feature{
		spilling("abandoned spilled lists", process(byDay, expiringList)),
		spilling("abandoned spilled maps", process(byDay, expiringMap)),
		spilling("spilled maps with removals", process(byShard, queue)),
		operator("deleted timers", process(byVisit, canceledTimer)),
		{"local copy", keyed, func(r *rig) {
			r.options = append(r.options, "execution.checkpointing.local-copy-dir="+r.local+"/copy")
			r.setQuery(process(byRecord, clearedByTimer(state.EventTimers)))
		}},
	})...)
}
