package join

import (
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// intervalOp is the operator of the interval joins. Each key has one timeline per input, and one
// timer, at or before the time at which its first record expires. An inner join keeps most keys in
// logs instead; see intervalLogs.
type intervalOp struct {
	operator.Keyed
	spec  *intervalSpec
	emit  emitFunc
	sides [2]intervalSide
	// logs is nil if all keys are always in the store.
	logs  *intervalLogs
	pairs operator.Pairs
}

// intervalSide is one input of an interval join.
type intervalSide struct {
	line *timeline.Records
	late lateInput
	// The partners of a record at t are from t+from to t+to. The record expires when the watermark
	// reaches t+keep.
	from, to, keep int64
	// If outer is true, the note of a record is 1 once the record has found a partner.
	outer bool
}

func (s *intervalSpec) side(input int, line *timeline.Records) intervalSide {
	side := intervalSide{line: line, from: s.lower, to: s.upper, outer: s.outer[input]}
	if input == 1 {
		side.from, side.to = -s.upper, -s.lower
	}
	side.keep = max(side.to, 0)
	if s.outer[0] || s.outer[1] {
		side.keep++ // A partner at the watermark can still arrive.
	}
	return side
}

// match returns the note for a record with or without a partner.
func (s *intervalSide) match(partner *timeline.Item, to int64) int64 {
	return flag(s.outer && partner != nil && partner.Time <= to)
}

// expire removes the expired records up to the first that must be emitted as unmatched. It returns
// the first remaining record and the time at which that expires, or nil.
func (s *intervalSide) expire(watermark int64) (first *timeline.Item, due int64) {
	through := watermark
	if watermark < math.MaxInt64 {
		through = operator.Shift(watermark, -s.keep)
	}
	if !s.outer {
		s.line.RemoveThrough(through)
	}
	for first = s.line.First(); first != nil; first = s.line.First() {
		if first.Time > through || first.Note == 0 {
			return first, operator.Shift(first.Time, s.keep)
		}
		s.line.RemoveFirst()
	}
	return nil, math.MaxInt64
}

func (o *intervalOp) DeclareStates(r *state.Registry) (operator.States, error) {
	state.EventTimers(r)
	for input, t := range o.spec.types {
		o.sides[input] = o.spec.side(input, timeline.Declare(&o.Cursor, o.spec.state(input), t.In(r)))
		o.In[input].Receive = o.Loop(func(rows *stage.Rows, i int) error { return o.add(input, rows.Val(i), rows.Times[i]) })
	}
	o.emit = o.spec.bind(&o.Keyed)
	o.OnTimer = o.onTimer
	o.Windowed = true
	return operator.RegistryStates(r), nil
}

func (o *intervalOp) Open(c *stage.Context) error {
	restore := &runRestore{op: o}
	defer restore.close()
	if o.spec.outer == [2]bool{} {
		o.Restorer = restore
	}
	if err := o.Keyed.Open(c); err != nil {
		return err
	}
	for i := range o.sides {
		o.sides[i].late = newLateInput(&o.Keyed, i, o.spec.lateTags)
	}
	o.logs = o.newLogs()
	if o.logs != nil {
		for input := range o.In {
			toStore := o.In[input].Receive
			o.In[input].Receive = func(rows *stage.Rows) error { return o.route(input, rows, toStore) }
		}
	}
	o.CountPairs(&o.pairs, true)
	if err := restore.finish(); err != nil {
		return err
	}
	if _, changed := o.ChangedDetail(declare.InputNames[0]); changed {
		return o.EachKey(o.reschedule)
	}
	return nil
}

// Advance implements stage.Operator.
func (o *intervalOp) Advance(wm int64, budget int) (more bool, err error) {
	o.Announce(wm)
	o.pairs.Searched = operator.Shift(o.Watermark, -1-max(o.sides[0].keep, o.sides[1].keep))
	o.expireLogs()
	o.shrinkIndexAfterPeak()
	return o.Keyed.Advance(wm, budget)
}

// Snapshot implements stage.Operator.
func (o *intervalOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	o.expireLogs()
	o.shrinkIndexAfterPeak()
	return o.Keyed.Snapshot(b)
}

// Close implements stage.Operator.
func (o *intervalOp) Close() error {
	if l := o.logs; l != nil {
		l.index.close(o.Context.Pool)
		for i := range l.logs {
			l.logs[i].dropRuns(0, len(l.logs[i].runs))
		}
	}
	return o.Keyed.Close()
}

// reschedule moves the timer of a restored key forward if the new bounds make its records expire sooner.
func (o *intervalOp) reschedule(erased.Ref) error {
	for i := range o.sides {
		switch s, first := &o.sides[i], o.sides[i].line.First(); {
		case first == nil:
		case o.spec.keepFirstTime: // The result must precede the delayed watermark, even if that does not advance here.
			o.Schedule(entry.EventTime, operator.Shift(first.Time, s.keep))
		default:
			o.scheduleExpiry(s, first.Time)
		}
	}
	return nil
}

// add stores a record and joins it with its partners. The user's function may change and keep
// what its arguments refer to, so each call gets a decoded copy unless the type is immutable.
func (o *intervalOp) add(input int, v erased.Ref, ts int64) error {
	own, other := &o.sides[input], &o.sides[1-input]
	if ts < o.Watermark || ts == connector.NoTimestamp {
		return own.late.reject(v, ts, o.Watermark)
	}
	it, to := other.line.From(operator.Shift(ts, own.from)), operator.Shift(ts, own.to)
	if err := own.line.Add(ts, own.match(it, to), v); err != nil {
		return err
	}
	o.scheduleExpiry(own, ts)
	for ; it != nil && it.Time <= to; it = other.line.Next() {
		if other.outer && it.Note == 0 {
			it = other.line.SetNote(1)
		}
		partner, err := other.line.Get(it)
		if err == nil && !own.line.Immutable {
			v, err = own.line.Added()
		}
		if err == nil {
			err = o.emitPair(input, v, partner, ts, it.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// emitPair emits the result for a new record of an input and a stored partner, given their event times.
func (o *intervalOp) emitPair(input int, v, partner erased.Ref, ts, partnerTime int64) error {
	o.pairs.Found++
	if input == 0 {
		return o.emit(v, partner, 0, ts, o.spec.resultTime(ts, partnerTime))
	}
	return o.emit(partner, v, 1, ts, o.spec.resultTime(partnerTime, ts))
}

// scheduleExpiry sets the key's timer for a new record. A record that expires at the present
// watermark stays until the next, also across a restore.
func (o *intervalOp) scheduleExpiry(s *intervalSide, ts int64) {
	o.Schedule(entry.EventTime, max(operator.Shift(ts, s.keep), operator.Shift(o.Watermark, 1)))
}

// onTimer removes all records that the watermark has expired, so a key usually has one timer per
// watermark. Only an unmatched record of an outer join waits for a timer at its own time, so that
// results are emitted in time order and a barrier can pass between them.
func (o *intervalOp) onTimer(_ erased.Ref, _ entry.Domain, at int64) error {
	for {
		first, firstDue := o.sides[0].expire(o.Watermark)
		second, secondDue := o.sides[1].expire(o.Watermark)
		input, unmatched := 0, first
		switch {
		case first != nil && firstDue <= at:
		case second != nil && secondDue <= at:
			input, unmatched = 1, second
		default:
			if first != nil || second != nil {
				o.Schedule(entry.EventTime, min(firstDue, secondDue))
			}
			return nil
		}
		var pair [2]erased.Ref
		var err error
		line, ts := o.sides[input].line, unmatched.Time
		pair[input], err = line.Get(unmatched)
		line.RemoveFirst()
		if err == nil {
			o.pairs.Alone++
			err = o.emit(pair[0], pair[1], input, ts, o.spec.resultTime(ts, at))
		}
		if err != nil {
			return o.FailKey(err)
		}
	}
}
