//go:build long && unix && !race && !invariants

package growth

import (
	"errors"
	"io"
	"iter"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

type ctx = *stream.Ctx[string, int64]

// user is a function with every kind of keyed state. It calls use for each record of any input.
type user struct {
	value            state.Value[int64]
	reducing         state.Reducing[int64]
	aggregating      state.Aggregating[event, int64, int64]
	list             state.List[string]
	entries          state.Map[int64, string]
	timers, wallTime state.Timers
	use              func(u *user, e event) error
}

func newUser(use func(*user, event) error, opts ...state.Option) func(*state.Registry) *user {
	return func(r *state.Registry) *user {
		return &user{
			state.ValueIn[int64](r, "value", opts...),
			state.ReducingIn(r, "reducing", func(a, b int64) int64 { return a + b }, opts...),
			state.AggregatingIn(r, "aggregating", agg.Count[event](), opts...),
			state.ListIn[string](r, "list", opts...), state.MapIn[int64, string](r, "entries", opts...),
			state.EventTimers(r), state.ProcessingTimers(r), use,
		}
	}
}

func (u *user) Process(c ctx, e event) error {
	c.Emit(e.I)
	return u.use(u, e)
}

func (u *user) ProcessFirst(c ctx, e event) error  { return u.Process(c, e) }
func (u *user) ProcessSecond(c ctx, e event) error { return u.Process(c, e) }
func (u *user) OnTimer(_ ctx, at time.Time) error  { return u.entries.Remove(at.UnixMilli()) }

// sort keeps a record until its timer fires.
func (u *user) sort(e event) error {
	return errors.Join(u.entries.Put(e.millis(), text), u.timers.SetMillis(e.millis()))
}

func process(use func(*user, event) error, opts ...state.Option) pipeline {
	return func(in input) output { return stream.Process(in.keyed(), "op", newUser(use, opts...)) }
}

const text = "some text"

func errOf[A any](_ A, err error) error               { return err }
func errOfLookup[A any](_ A, _ bool, err error) error { return err }

func first[T any](all iter.Seq[T]) (v T) {
	for v = range all {
		break
	}
	return v
}

func firstKey[K, V any](all iter.Seq2[K, V]) (k K) {
	for k = range all {
		break
	}
	return k
}

// stateUses run without a TTL, with a TTL that never ends, and with a TTL of half the input on each clock.
var stateUses = []struct {
	name string
	use  func(u *user, e event) error
}{
	{"single values", func(u *user, e event) error {
		if e.I%100 == 0 {
			return errors.Join(u.value.Clear(), u.reducing.Clear(), u.aggregating.Clear())
		}
		return errors.Join(u.value.Set(e.I), errOf(u.value.Get()), errOfLookup(u.value.Lookup()), u.value.Update(func(v *int64) error { *v++; return nil }),
			u.reducing.Add(e.I), errOf(u.reducing.Get()), errOfLookup(u.reducing.Lookup()), u.aggregating.Add(e), errOfLookup(u.aggregating.Get()))
	}},
	{"list appends", func(u *user, e event) error {
		if e.I%(e.N/2) == 0 {
			all, err := u.list.Get()
			return errors.Join(err, u.list.Clear(), u.list.Update(all))
		}
		return errors.Join(u.list.Add(text), u.list.AddAll(text, text))
	}},
	{"first element of a list", func(u *user, _ event) error {
		first(u.list.All())
		return errors.Join(u.list.Err(), u.list.Add(text))
	}},
	{"map lookups", func(u *user, e event) error {
		m := &u.entries
		return errors.Join(m.Put(e.I, text), errOfLookup(m.Get(e.I/2)), errOf(m.Contains(e.I/3)), m.PutAll(map[int64]string{-e.I: text}),
			m.Update(e.I/4, func(v *string, _ bool) error { *v = text; return nil }), m.Remove(-e.I/2))
	}},
	{"map as a priority queue", func(u *user, e event) error {
		if err := u.entries.Put(e.I*7919%e.N, text); err != nil || e.I < 20 {
			return err
		}
		return u.entries.Remove(firstKey(u.entries.All()))
	}},
	{"map scans", func(u *user, e event) (err error) {
		if e.I%(e.N/2) != 0 {
			return u.entries.Put(e.I, text)
		}
		for k := range u.entries.All() {
			if k%2 == 0 {
				err = errors.Join(err, u.entries.Remove(k))
			}
		}
		return errors.Join(err, u.entries.Err(), u.entries.Clear())
	}},
	{"empty map", func(u *user, e event) error {
		return errors.Join(u.entries.Put(e.I, text), errOf(u.entries.IsEmpty()))
	}},
	{"first entry of a map", func(u *user, e event) error {
		switch e.I % 4 {
		case 0:
			firstKey(u.entries.All())
		case 1:
			firstKey(u.entries.From(e.I / 2))
		case 2:
			first(u.entries.Keys())
		case 3:
			first(u.entries.Values())
		}
		return errors.Join(u.entries.Err(), u.entries.Put(e.I, text))
	}},
	{"map as a queue", func(u *user, e event) error {
		if e.I%3 == 2 {
			return errors.Join(u.entries.Remove(first(u.entries.Keys())), u.entries.Err())
		}
		return u.entries.Put(e.I, text)
	}},
}

func stateCases() (cases []growthCase) {
	for _, c := range stateUses {
		cases = append(cases,
			growthCase{c.name, spilled, in(random, live), process(c.use)},
			growthCase{c.name + " with a TTL", spilled, in(live), process(c.use, state.TTL(forever))})
		cases = append(cases, growthCase{c.name + " with expiry", heapOnly, in(clocked), func(in input) output { return process(c.use, state.TTL(in.half))(in) }})
		cases = append(cases, growthCase{c.name + " with expiry in event time", spilled, in(live), func(in input) output {
			return process(c.use, state.TTL(in.half, state.InEventTime))(in)
		}})
	}
	return append(cases,
		// With a TTL, Len is documented as linear.
		growthCase{"lengths", spilled, in(random), process(func(u *user, e event) error {
			return errors.Join(u.list.Add(text), errOf(u.list.Len()), u.entries.Put(e.I, text), errOf(u.entries.Len()))
		})},
		growthCase{"operator state", spilled, in(live), func(in input) output { return stream.ProcessUnkeyed(in.events, "op", newOperatorUser) }},
		growthCase{"broadcast state", spilled, in(live), func(in input) output {
			return stream.KeyedBroadcastProcess(stream.Connect(in.keyed(), stream.Broadcast(in.events)), "op", newBroadcastUser)
		}})
}

func timerCases() []growthCase {
	const distant = 1 << 50
	return []growthCase{
		{"timers", cached, anyOrder, process(func(u *user, e event) error { return u.timers.Set(e.time()) })},
		{"deleted timers", cached, anyOrder, process(func(u *user, e event) error {
			return errors.Join(u.timers.SetMillis(distant+e.I), u.timers.DeleteMillis(distant+e.I/4*2))
		})},
		{"timers as a queue", cached, in(live), process(func(u *user, e event) error { return u.timers.SetMillis(event{I: e.I + e.N/2}.millis()) })},
		{"processing timers", cached, in(random, batch), process(func(u *user, e event) error {
			return errors.Join(u.wallTime.SetMillis(distant+e.I), u.wallTime.Delete(time.UnixMilli(distant+e.I/4*2)))
		})},
		{"sorting", spilled, in(skewed, random, late), process((*user).sort)},
		{"sorting two inputs", spilled, in(random), func(in input) output { return stream.CoProcess(in.connected(), "op", newUser((*user).sort)) }},
	}
}

type operatorUser struct {
	list  state.OperatorList[int64]
	union state.UnionList[int64]
	raw   state.Raw
}

func newOperatorUser(r *state.Registry) *operatorUser {
	return &operatorUser{state.OperatorListIn[int64](r, "list"), state.UnionListIn[int64](r, "union"), state.RawIn(r, "raw")}
}

func writeText(w io.Writer) error { return errOf(io.WriteString(w, text)) }

func (u *operatorUser) Process(c *stream.Ctx[stream.NoKey, int64], e event) error {
	first(u.raw.Parts())
	c.Emit(int64(u.list.Len() + u.union.Len() + u.raw.Len()))
	u.list.Add(first(u.union.All()))
	u.union.Add(e.I)
	if e.last() {
		u.union.Update(u.list.Get())
		u.list.Clear()
		u.raw.Clear()
	}
	return u.raw.Add(writeText)
}

// broadcastUser uses its broadcast state as a queue that grows.
type broadcastUser struct {
	rules state.Broadcast[int64, string]
}

func newBroadcastUser(r *state.Registry) *broadcastUser {
	return &broadcastUser{state.BroadcastIn[int64, string](r, "rules")}
}

func (u *broadcastUser) Process(c ctx, e event) error {
	c.Emit(int64(u.rules.Len()))
	return errors.Join(errOfLookup(u.rules.Get(e.I)), errOf(u.rules.Contains(e.I/2)))
}

func (u *broadcastUser) ProcessBroadcast(_ ctx, e event) error {
	switch oldest := firstKey(u.rules.All()); {
	case e.last():
		return u.rules.Clear()
	case e.I%3 == 2:
		return u.rules.Remove(oldest)
	}
	return u.rules.Put(e.I, text)
}
