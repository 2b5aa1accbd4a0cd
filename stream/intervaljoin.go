package stream

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// IntervalJoin joins each record a of the first stream with each record b of the second stream that
// has the same key and an event time from a's time + lower to a's time + upper, both inclusive:
//
//	stream.IntervalJoin(stream.Connect(ordersByID, paymentsByOrder), "paid", 0, 15*time.Minute, newReceipt)
//
// The bounds are whole milliseconds and may be negative. The operator calls join as soon as both
// records have arrived, and emits the result with the later of their two event times. The id
// identifies the buffered records in snapshots. A restore accepts other bounds, which apply to the
// records that arrive after it, and refuses another kind of interval join.
//
// A record whose time is before the watermark is late: it is dropped and counted. A record without
// an event time fails the job. A record of the first stream is kept until the watermark reaches its
// time + max(upper, 0), and a record of the second until it reaches its time + max(-lower, 0). All
// this is as in Flink. In particular, a record exactly at the watermark is not late, but it misses
// the partners that this watermark has removed, and its results are late for a window whose last
// millisecond is the watermark.
//
// The options are ExclusiveLower, ExclusiveUpper, KeepFirstTime, LateFirstTo, LateSecondTo,
// RecordCodec and MigrateRecords.
func IntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a A, b B) Out, opts ...Option) Stream[Out] {
	return addIntervalJoin(c, id, intervalKind{name: "inner"}, lower, upper, innerJoinFunction(join), opts)
}

// LeftIntervalJoin is IntervalJoin, but also calls join once, with nil for b, for each record of
// the first stream that finds no partner. It does so when no partner can arrive any more: when the
// watermark reaches the record's time + max(upper, 0) + 1 ms. That is also the event time of the
// result, so the result is never late. If another join or a window follows, see KeepFirstTime.
//
// An outer join keeps records one millisecond longer than IntervalJoin, so a record at the
// watermark finds all its partners. Late records give no result. join may keep the pointer.
func LeftIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a A, b *B) Out, opts ...Option) Stream[Out] {
	return addIntervalJoin(c, id, intervalKind{"left", [2]bool{true, false}}, lower, upper, leftJoinFunction(join), opts)
}

// RightIntervalJoin is LeftIntervalJoin for the records of the second stream that find no partner.
// Their results have the record's time + max(-lower, 0) + 1 ms.
func RightIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a *A, b B) Out, opts ...Option) Stream[Out] {
	return addIntervalJoin(c, id, intervalKind{"right", [2]bool{false, true}}, lower, upper, rightJoinFunction(join), opts)
}

// FullIntervalJoin is both LeftIntervalJoin and RightIntervalJoin. At most one of a and b is nil.
func FullIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a *A, b *B) Out, opts ...Option) Stream[Out] {
	return addIntervalJoin(c, id, intervalKind{"full", [2]bool{true, true}}, lower, upper, fullJoinFunction(join), opts)
}

// ExclusiveLower excludes the lower bound of an interval join, which raises it by a millisecond.
func ExclusiveLower() Option { return specificOption{name: "ExclusiveLower", owners: "interval joins"} }

// ExclusiveUpper excludes the upper bound of an interval join, which lowers it by a millisecond.
func ExclusiveUpper() Option { return specificOption{name: "ExclusiveUpper", owners: "interval joins"} }

// KeepFirstTime gives each result of an interval join the event time of its record of the first stream,
// so that a following join or window measures from that record. An unmatched record of the second
// stream keeps its own time.
//
// So that no result is late, the watermark that the join passes on is behind by max(upper, 0) + 1 ms,
// and in a right or full join by at least -lower + 1 ms. If a restore adds the option, results whose
// times are at or before the restored watermark can be late for the operators that follow.
func KeepFirstTime() Option { return specificOption{name: "KeepFirstTime", owners: "interval joins"} }

// intervalKind is one of the four kinds of interval join.
type intervalKind struct {
	name string
	// outer is true for an input whose unmatched records are emitted.
	outer [2]bool
}

// intervalSpec is the declaration of an interval join. All subtasks share it.
type intervalSpec struct {
	intervalKind
	// lower and upper are inclusive, in milliseconds.
	lower, upper  int64
	keepFirstTime bool
	// records holds the state options of each input, and lateTags its tag for late records or "".
	records  [2][]state.Option
	lateTags [2]string
	registry *state.Registry
}

func addIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, kind intervalKind,
	lower, upper time.Duration, join joinFunction[A, B, Out], opts []Option) Stream[Out] {
	j, n := c.first.stream.job, joinNode(id, "interval-join", keyedEdges(c.first), keyedEdges(c.second))
	set := applyWithLateOutput(j, n, opts)
	checkJoinFunction(j, n, join == nil)
	a, b := reflect.TypeFor[A](), reflect.TypeFor[B]()
	spec := newIntervalSpec(j, set, kind, lower, upper, a, b)
	checkStorable[A](set, 0)
	checkStorable[B](set, 1)
	declareIntervalStates[A, B](spec, spec.registry, nil)
	if err := spec.registry.Err(); err != nil {
		j.failf(n.Site, "%w", err)
	}
	f := operator.NewKeyedFactory(operator.RegistryStates(spec.registry), func(sides operator.Sides) operator.KeyedOperator[K] {
		op := &intervalJoinOp[K, A, B, Out]{spec: spec, join: join()}
		op.Outputs = operator.NewOutputs[Out](sides)
		return op
	})
	spec.lateTags = set.declareLateInputs(j, f, a, b)
	f.SetEvolution(spec.evolution())
	n.Body = f
	return from[Out](j, j.add(n))
}

// newIntervalSpec checks the arguments of an interval join and describes them in its node.
func newIntervalSpec(j *Job, set *settings, kind intervalKind, lower, upper time.Duration, first, second reflect.Type) *intervalSpec {
	n := set.Node
	s := &intervalSpec{
		intervalKind: kind, lower: joinMillis(j, n, "the lower bound", lower), upper: joinMillis(j, n, "the upper bound", upper),
		records: [2][]state.Option{set.recordOptions(first), set.recordOptions(second)}, registry: state.NewRegistry(n.ID),
	}
	if _, ok := set.take("ExclusiveLower"); ok {
		s.lower++
	}
	if _, ok := set.take("ExclusiveUpper"); ok {
		s.upper--
	}
	if lower > upper {
		j.failf(n.Site, "operator %q: the lower bound %v is after the upper bound %v", n.ID, lower, upper)
	} else if s.lower > s.upper {
		j.failf(n.Site, "operator %q: with exclusive bounds, no millisecond is between %v and %v; widen the interval", n.ID, lower, upper)
	}
	requireJoinEventTime(j, n)
	n.Options = map[string]string{"join": kind.name, "interval": s.interval()}
	if _, s.keepFirstTime = set.take("KeepFirstTime"); s.keepFirstTime {
		if n.WatermarkDelay = max(s.upper, 0) + 1; s.outer[1] {
			n.WatermarkDelay = max(n.WatermarkDelay, 1-s.lower)
		}
		n.Options["watermark delay"] = (time.Duration(n.WatermarkDelay) * time.Millisecond).String()
	}
	return s
}

// resultTime returns the event time of a result. own is the time of the first or only record, and
// other is the time of the partner, or the time at which an unmatched record expires.
func (s *intervalSpec) resultTime(own, other int64) int64 {
	if s.keepFirstTime {
		return own
	}
	return max(own, other)
}

func (s *intervalSpec) interval() string {
	return fmt.Sprintf("[%v, %v]", time.Duration(s.lower)*time.Millisecond, time.Duration(s.upper)*time.Millisecond)
}

// state describes the buffered records of an input.
func (s *intervalSpec) state(input int) timeline.Config {
	c := timeline.Config{Name: joinInputNames[input], Detail: fmt.Sprintf("(%s interval join %s)", s.name, s.interval())}
	c.Changed = func(detail string) ([]change.Note, error) {
		notes, err := s.changedFrom(detail)
		if input > 0 { // One note describes both inputs.
			notes = nil
		}
		return notes, err
	}
	if s.outer[input] {
		c.Note, c.NoteName = timeline.Flag, "Matched"
	}
	return c
}

func declareIntervalStates[A, B any](s *intervalSpec, r *state.Registry, cur *entry.Cursor) (*timeline.Records[A], *timeline.Records[B]) {
	state.EventTimers(r)
	return timeline.Declare[A](r, cur, s.state(0), s.records[0]...), timeline.Declare[B](r, cur, s.state(1), s.records[1]...)
}
