package stream

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// LatestJoin joins each record of the first stream, as it arrives, with the value of its key that
// has arrived last on the second stream:
//
//	stream.LatestJoin(stream.Connect(clicksByUser, profilesByUser), "profile", 24*time.Hour, enrich, stream.LoadFirst())
//
// It needs neither event times nor watermarks, and no record is late. Its results depend on the
// order of arrival, so they can differ between runs; those of TemporalJoin do not. The id identifies
// the state in snapshots.
//
// A value is removed ttl after it has arrived, by the wall clock and the rules of state.TTL. ttl is a
// positive number of whole milliseconds, or KeepForever. A record whose key has no value waits for
// the next value, by default also for ttl; see WaitForValue. If none arrives in that time or before
// both streams end, the record gives no result, and is counted in recordsUnmatched and logged. Both
// durations may change at a restore.
//
// A result has the event time of its record, if the record has one. If the watermark has reached
// that time, the result has the watermark + 1 ms instead, and is counted in resultTimesRaised. The
// join passes on the lower watermark of its streams, so give a second stream without watermarks
// watermark.NoEventTime if windows or event timers follow.
//
// The options are LoadFirst, WaitForValue, DeleteWhen, RecordCodec and MigrateRecords. Without LoadFirst,
// the job logs a warning if it joins while the second stream still has its initial backlog.
func LatestJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, ttl time.Duration,
	join func(a A, latest B) Out, opts ...Option) Stream[Out] {
	return addLatestJoin(c, id, false, ttl, innerJoinFunction(join), opts)
}

// LeftLatestJoin is LatestJoin, but calls join with nil for a record that finds no value. By default
// a record does not wait for a value; see WaitForValue. join may keep the pointer.
func LeftLatestJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, ttl time.Duration,
	join func(a A, latest *B) Out, opts ...Option) Stream[Out] {
	return addLatestJoin(c, id, true, ttl, leftJoinFunction(join), opts)
}

// WaitForValue sets how long a record of a latest join waits if its key has no value, by the wall
// clock. d is 0, a positive number of whole milliseconds, or KeepForever. Waiting records are kept in
// state, and are joined in the order of their arrival.
func WaitForValue(d time.Duration) Option {
	return specificOption{name: "WaitForValue", owners: "latest joins", value: d}
}

// latestSpec is the declaration of a latest join. All subtasks share it.
type latestSpec struct {
	left bool
	wait lookupSpan
	// untimed is the share of the sources that use watermark.NoEventTime.
	untimed sourceShare
	// waiting and value are the options of the two states.
	waiting, value []state.Option
	registry       *state.Registry
}

func addLatestJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, left bool,
	ttl time.Duration, join joinFunction[A, B, Out], opts []Option) Stream[Out] {
	j, n := c.first.stream.job, joinNode(id, "latest-join", keyedEdges(c.first), keyedEdges(c.second))
	set := applyWithLateOutput(j, n, opts)
	checkJoinFunction(j, n, join == nil)
	spec, isDeletion := newLatestSpec(j, set, left, ttl, reflect.TypeFor[A](), reflect.TypeFor[B]()), lookupDeletions[B](j, set)
	if spec.wait != 0 {
		checkStorable[A](set, 0)
	}
	checkStorable[B](set, 1)
	if check, ok := n.Failures.Checks[1].(func(*B) error); ok && isDeletion != nil { // A deletion is not stored.
		n.Failures.Checks[1] = func(b *B) error {
			if isDeletion(*b) {
				return nil
			}
			return check(b)
		}
	}
	declareLatestStates[A, B](spec, spec.registry, nil)
	if err := spec.registry.Err(); err != nil {
		j.failf(n.Site, "%w", err)
	}
	f := operator.NewKeyedFactory(operator.RegistryStates(spec.registry), func(sides operator.Sides) operator.KeyedOperator[K] {
		op := &latestJoinOp[K, A, B, Out]{spec: spec, join: join(), isDeletion: isDeletion}
		op.Outputs = operator.NewOutputs[Out](sides)
		return op
	})
	f.AcceptSide = refuseLatestSide
	f.SetEvolution(operator.Evolution{Migration: migrateRecords})
	n.Body = f
	return from[Out](j, j.add(n))
}

func refuseLatestSide(tag string) error {
	return fmt.Errorf("nothing is emitted to tag %q: a latest join has no side outputs", tag)
}

// newLatestSpec checks the arguments of a latest join and describes them in its node.
func newLatestSpec(j *Job, set *settings, left bool, ttl time.Duration, first, second reflect.Type) *latestSpec {
	n := set.Node
	n.Load = graph.LoadWatched
	set.takeLoadFirst()
	if set.lateTag != "" {
		j.failf(n.Site, "operator %q: LateTo does not apply to a latest join, for which no record is late", n.ID)
	}
	s := &latestSpec{left: left, waiting: set.recordOptions(first), value: set.recordOptions(second), registry: state.NewRegistry(n.ID)}
	s.untimed = untimedSources(n.Inputs)
	life := newLookupSpan(j, n, "the time to live", ttl, time.Millisecond)
	if life != lookupForever {
		s.value = append(slices.Clip(s.value), state.TTL(ttl))
	}
	if wait, ok := set.take("WaitForValue"); ok {
		s.wait = newLookupSpan(j, n, "WaitForValue", wait.(time.Duration), 0)
	} else if !left {
		s.wait = life
	}
	n.Options = map[string]string{"join": lookupKind(left), "time to live": life.String(), "wait": s.wait.String()}
	return s
}

func declareLatestStates[A, B any](s *latestSpec, r *state.Registry, cur *entry.Cursor) (*timeline.Records[A], state.Value[B]) {
	state.EventTimers(r)
	state.ProcessingTimers(r)
	waiting := timeline.Config{Name: "waiting", Detail: fmt.Sprintf("(wait %v)", s.wait), Note: timeline.Number, NoteName: "EventTime"}
	return timeline.Declare[A](r, cur, waiting, s.waiting...), state.ValueIn[B](r, "latest", s.value...)
}
