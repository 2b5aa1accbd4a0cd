package stream

import (
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
)

// intervalJoinOp is the operator of the interval joins. Each key has one timeline per input, and one
// timer, at or before the time at which its first record expires.
type intervalJoinOp[K comparable, A, B, Out any] struct {
	joinOp[K, Out]
	spec   *intervalSpec
	join   func(*A, *B) Out
	sides  [2]intervalSide
	first  *timeline.Records[A]
	second *timeline.Records[B]
}

// intervalSide is one input of an interval join.
type intervalSide struct {
	line *timeline.Timeline
	late joinLate
	// The partners of a record at t are from t+from to t+to. The record expires when the watermark
	// reaches t+keep.
	from, to, keep int64
	// If outer is true, the note of a record is 1 once the record has found a partner.
	outer bool
}

func (s *intervalSpec) side(input int, line *timeline.Timeline, late joinLate) intervalSide {
	side := intervalSide{line: line, late: late, from: s.lower, to: s.upper, outer: s.outer[input]}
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
	return joinFlag(s.outer && partner != nil && partner.Time <= to)
}

// expire removes the expired records up to the first that must be emitted as unmatched. It returns
// the first remaining record and the time at which that expires, or nil.
func (s *intervalSide) expire(watermark int64) (first *timeline.Item, due int64) {
	through := watermark
	if watermark < math.MaxInt64 {
		through = joinShift(watermark, -s.keep)
	}
	if !s.outer {
		s.line.RemoveThrough(through)
	}
	for first = s.line.First(); first != nil; first = s.line.First() {
		if first.Time > through || first.Note == 0 {
			return first, joinShift(first.Time, s.keep)
		}
		s.line.RemoveFirst()
	}
	return nil, math.MaxInt64
}

func (o *intervalJoinOp[K, A, B, Out]) Input() any {
	return joinReceiver[K, A, Out]{&o.joinOp, o.addFirst}
}

// SecondInput implements stage.TwoInput.
func (o *intervalJoinOp[K, A, B, Out]) SecondInput() any {
	return joinReceiver[K, B, Out]{&o.joinOp, o.addSecond}
}

func (o *intervalJoinOp[K, A, B, Out]) Open(c *stage.Context) error {
	r := o.spec.registry.Bind(&o.Cursor)
	o.first, o.second = declareIntervalStates[A, B](o.spec, r, &o.Cursor)
	if err := r.Err(); err != nil {
		return err
	}
	for i, line := range [2]*timeline.Timeline{o.first.Line, o.second.Line} {
		o.sides[i] = o.spec.side(i, line, newJoinLate(c, i, o.Sides[o.spec.lateTags[i]], o.Key))
	}
	o.Main.CountInto(&c.Metrics.RecordsOut)
	err := o.OpenKeyed(c, operator.KeyedConfig[K]{States: operator.RegistryStates(r), OnTimer: o.onTimer, Windowed: true})
	if _, changed := o.ChangedDetail(joinInputNames[0]); err != nil || !changed {
		return err
	}
	return o.EachKey(o.reschedule)
}

// reschedule moves the timer of a restored key forward if the new bounds make its records expire sooner.
func (o *intervalJoinOp[K, A, B, Out]) reschedule(K) error {
	for i := range o.sides {
		switch s, first := &o.sides[i], o.sides[i].line.First(); {
		case first == nil:
		case o.spec.keepFirstTime: // The result must precede the delayed watermark, even if that does not advance here.
			o.schedule(entry.EventTime, joinShift(first.Time, s.keep))
		default:
			o.scheduleExpiry(s, first.Time)
		}
	}
	return nil
}

// addFirst stores the record and joins it with its partners. The user's function may change and keep
// what its arguments refer to, so each call gets a decoded copy unless the type is immutable.
func (o *intervalJoinOp[K, A, B, Out]) addFirst(a *A, ts int64) error {
	own, other := &o.sides[0], &o.sides[1]
	if ts < o.Watermark || ts == connector.NoTimestamp {
		return joinReject(&own.late, a, ts, o.Watermark)
	}
	it, to := other.line.From(joinShift(ts, own.from)), joinShift(ts, own.to)
	if err := o.first.Add(ts, own.match(it, to), a); err != nil {
		return err
	}
	o.scheduleExpiry(own, ts)
	for ; it != nil && it.Time <= to; it = other.line.Next() {
		if other.outer && it.Note == 0 {
			it = other.line.SetNote(1)
		}
		b, err := o.second.Get(it)
		if err == nil && !o.first.Immutable {
			a, err = o.first.Added()
		}
		if err != nil {
			return err
		}
		if err := emitJoined(&o.joinOp, stage.Stored{Value: a, Partner: b, EventTime: ts}, o.join, a, b, o.spec.resultTime(ts, it.Time)); err != nil {
			return err
		}
	}
	return nil
}

// addSecond is the mirror image of addFirst.
func (o *intervalJoinOp[K, A, B, Out]) addSecond(b *B, ts int64) error {
	own, other := &o.sides[1], &o.sides[0]
	if ts < o.Watermark || ts == connector.NoTimestamp {
		return joinReject(&own.late, b, ts, o.Watermark)
	}
	it, to := other.line.From(joinShift(ts, own.from)), joinShift(ts, own.to)
	if err := o.second.Add(ts, own.match(it, to), b); err != nil {
		return err
	}
	o.scheduleExpiry(own, ts)
	for ; it != nil && it.Time <= to; it = other.line.Next() {
		if other.outer && it.Note == 0 {
			it = other.line.SetNote(1)
		}
		a, err := o.first.Get(it)
		if err == nil && !o.second.Immutable {
			b, err = o.second.Added()
		}
		if err != nil {
			return err
		}
		if err := emitJoined(&o.joinOp, stage.Stored{Value: b, Partner: a, EventTime: ts}, o.join, a, b, o.spec.resultTime(it.Time, ts)); err != nil {
			return err
		}
	}
	return nil
}

// scheduleExpiry sets the key's timer for a new record. A record that expires at the present
// watermark stays until the next, also across a restore.
func (o *intervalJoinOp[K, A, B, Out]) scheduleExpiry(s *intervalSide, ts int64) {
	o.schedule(entry.EventTime, max(joinShift(ts, s.keep), joinShift(o.Watermark, 1)))
}

// onTimer removes all records that the watermark has expired, so a key usually has one timer per
// watermark. Only an unmatched record of an outer join waits for a timer at its own time, so that
// results are emitted in time order and a barrier can pass between them.
func (o *intervalJoinOp[K, A, B, Out]) onTimer(_ K, _ entry.Domain, at int64) error {
	for {
		first, firstDue := o.sides[0].expire(o.Watermark)
		second, secondDue := o.sides[1].expire(o.Watermark)
		var a *A
		var b *B
		var unmatched stage.Stored
		var err error
		switch {
		case first != nil && firstDue <= at:
			a, err = o.first.Get(first)
			unmatched = stage.Stored{Value: a, EventTime: first.Time}
			o.first.Line.RemoveFirst()
		case second != nil && secondDue <= at:
			b, err = o.second.Get(second)
			unmatched = stage.Stored{Value: b, EventTime: second.Time}
			o.second.Line.RemoveFirst()
		default:
			if first != nil || second != nil {
				o.schedule(entry.EventTime, min(firstDue, secondDue))
			}
			return nil
		}
		if err == nil {
			err = emitJoined(&o.joinOp, unmatched, o.join, a, b, o.spec.resultTime(unmatched.EventTime, at))
		}
		if err != nil {
			return o.FailKey(err)
		}
	}
}
