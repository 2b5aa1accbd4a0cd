package stream

import (
	"slices"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/state"
)

// RunningAggregate aggregates all records of each key, without windows. After every record it calls
// emit with the key and the result so far, and emits the returned value with the event time of the
// record. It emits nothing while the aggregator has no result. All subtasks share emit.
//
// In batch mode it emits only the final result of each key, when the input ends, with the greatest
// event time of the key's records.
//
// The state is one accumulator per key; see MigrateAccumulator. It grows with the number of keys,
// unless you pass TimeToLive.
func RunningAggregate[K comparable, In, Acc, Mid, Out any](s Keyed[K, In], id string, a agg.Aggregator[In, Acc, Mid],
	emit func(key K, result Mid) Out, opts ...Option) Stream[Out] {
	j := s.stream.job
	set := applyOptions(j, runningNode(id, "running-aggregate", keyedEdges(s)), opts)
	if set.lateness != 0 || set.lateTag != "" {
		j.failf(set.Site, "AllowedLateness and LateTo are options of windows; this %s has none", set.Kind)
	}
	if emit == nil {
		j.failf(set.Site, "operator %q: emit is nil", id)
	}
	if a != nil { // The state reports a nil aggregator.
		set.Options["aggregate"] = a.Kind()
		checkAdd(set.Node, a)
	}
	if err := agg.Err(a); err != nil {
		j.failf(set.Site, "operator %q: %w", id, err)
	}
	return addRunning(j, set, func(e *runningEnv) runningFold[K, In, Out] {
		counted := a
		if skips, ok := a.(interface{ Skipped(*Acc) int64 }); ok {
			counted = &runningSkipCounter[In, Acc, Mid]{Aggregator: a, skipped: skips.Skipped, total: &e.skipped}
		}
		return &runningAggregateFold[K, In, Acc, Mid, Out]{
			state.AggregatingIn(e.registry, "accumulator", counted, slices.Concat(set.migrations, e.ttl)...), emit,
		}
	})
}

// runningAggregateFold is the runningFold of RunningAggregate.
type runningAggregateFold[K comparable, In, Acc, Mid, Out any] struct {
	acc  state.Aggregating[In, Acc, Mid]
	emit func(K, Mid) Out
}

func (r *runningAggregateFold[K, In, Acc, Mid, Out]) Add(v *In) (bool, error) {
	return true, r.acc.Add(*v)
}

func (r *runningAggregateFold[K, In, Acc, Mid, Out]) Result(key K, out *Out, _ bool) (bool, error) {
	result, ok, err := r.acc.Get()
	if ok {
		*out = r.emit(key, result)
	}
	return ok, err
}

// runningSkipCounter is an aggregator that adds to total the values that it leaves out.
type runningSkipCounter[In, Acc, Mid any] struct {
	_ accschema.SameBytes
	agg.Aggregator[In, Acc, Mid]
	skipped func(*Acc) int64
	total   *int64
}

func (c *runningSkipCounter[In, Acc, Mid]) Add(acc *Acc, v In) error {
	before := c.skipped(acc)
	if err := c.Aggregator.Add(acc, v); err != nil {
		return err
	}
	*c.total += max(c.skipped(acc)-before, 0)
	return nil
}
