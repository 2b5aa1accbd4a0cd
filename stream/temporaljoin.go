package stream

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// TemporalJoin joins each record of the first stream with the version of its key that is valid at
// the record's event time. The records of the second stream are the versions:
//
//	stream.TemporalJoin(stream.Connect(ordersByCurrency, ratesByCurrency), "convert", 24*time.Hour, convert)
//
// A version is valid from its event time until that of the key's next version, but for no longer
// than retention: a version at t is valid at t + retention - 1 ms at the latest. Of versions with
// the same time, the last to arrive counts. retention is a positive number of whole milliseconds, or
// KeepForever. If a restore changes it, the new value applies to the versions that are still stored.
// The id identifies the state in snapshots.
//
// A record waits until the watermark reaches its time. The operator then calls join, and emits the
// result with the record's time. A record without a valid version gives no result and is counted in
// recordsUnmatched. A record or a version without an event time fails the job.
//
// A record whose time is before the watermark is late: it is dropped and counted. A record exactly
// at the watermark is joined immediately; its result is late for a window whose last millisecond is
// the watermark. A version at or before the watermark is counted as late and sent to LateSecondTo,
// because earlier results may lack it. It is not dropped, and applies to the results that follow.
//
// The options are DeleteWhen, LateFirstTo, LateSecondTo, RecordCodec and MigrateRecords.
func TemporalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, retention time.Duration,
	join func(a A, version B) Out, opts ...Option) Stream[Out] {
	return addTemporalJoin(c, id, false, retention, innerJoinFunction(join), opts)
}

// LeftTemporalJoin is TemporalJoin, but calls join with nil for a record without a valid version.
// join may keep the pointer.
func LeftTemporalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, retention time.Duration,
	join func(a A, version *B) Out, opts ...Option) Stream[Out] {
	return addTemporalJoin(c, id, true, retention, leftJoinFunction(join), opts)
}

// temporalSpec is the declaration of a temporal join. All subtasks share it.
type temporalSpec struct {
	left      bool
	retention lookupSpan
	// records holds the state options of each input, and lateTags its tag for late records or "".
	records  [2][]state.Option
	lateTags [2]string
	registry *state.Registry
}

func addTemporalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, left bool,
	retention time.Duration, join joinFunction[A, B, Out], opts []Option) Stream[Out] {
	j, n := c.first.stream.job, joinNode(id, "temporal-join", keyedEdges(c.first), keyedEdges(c.second))
	set := applyWithLateOutput(j, n, opts)
	checkJoinFunction(j, n, join == nil)
	a, b := reflect.TypeFor[A](), reflect.TypeFor[B]()
	spec, isDeletion := newTemporalSpec(j, set, left, retention, a, b), lookupDeletions[B](j, set)
	checkStorable[A](set, 0)
	checkStorable[B](set, 1)
	declareTemporalStates[A, B](spec, spec.registry, nil)
	if err := spec.registry.Err(); err != nil {
		j.failf(n.Site, "%w", err)
	}
	f := operator.NewKeyedFactory(operator.RegistryStates(spec.registry), func(sides operator.Sides) operator.KeyedOperator[K] {
		op := &temporalJoinOp[K, A, B, Out]{spec: spec, join: join(), isDeletion: isDeletion}
		op.Outputs = operator.NewOutputs[Out](sides)
		return op
	})
	spec.lateTags = set.declareLateInputs(j, f, a, b)
	f.SetEvolution(spec.evolution())
	n.Body = f
	return from[Out](j, j.add(n))
}

// newTemporalSpec checks the arguments of a temporal join and describes them in its node.
func newTemporalSpec(j *Job, set *settings, left bool, retention time.Duration, first, second reflect.Type) *temporalSpec {
	n := set.Node
	s := &temporalSpec{
		left: left, retention: newLookupSpan(j, n, "the retention", retention, time.Millisecond),
		records: [2][]state.Option{set.recordOptions(first), set.recordOptions(second)}, registry: state.NewRegistry(n.ID),
	}
	requireJoinEventTime(j, n)
	n.Options = map[string]string{"join": lookupKind(left), "retention": s.retention.String()}
	return s
}

func declareTemporalStates[A, B any](s *temporalSpec, r *state.Registry, cur *entry.Cursor) (*timeline.Records[A], *timeline.Records[B]) {
	state.EventTimers(r)
	versions := timeline.Config{Name: "versions", Detail: fmt.Sprintf("(retention %v)", s.retention), Changed: s.changedFrom, Note: timeline.Flag, NoteName: "Deleted"}
	return timeline.Declare[A](r, cur, timeline.Config{Name: "records", Waits: true}, s.records[0]...), timeline.Declare[B](r, cur, versions, s.records[1]...)
}
