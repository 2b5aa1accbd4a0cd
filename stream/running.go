package stream

import (
	"cmp"
	"reflect"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/operator/running"
	"github.com/weirstream/weir/state"
)

// Reduce keeps one value per key and emits it after every record, with the event time of that
// record. The first record of a key becomes its value. For each further record b, the value a
// becomes f(a, b). All subtasks share f, which may change and return a, but must not change b.
//
// In batch mode Reduce emits only the final value of each key, when the input ends, with the
// greatest event time of the key's records.
//
// T is any type that state.ValueIn can store; see RecordCodec and MigrateRecords. The state grows
// with the number of keys, unless you pass TimeToLive.
func Reduce[K comparable, T any](s Keyed[K, T], id string, f func(a, b T) T, opts ...Option) Stream[T] {
	return Stream[T](running.Reduce(begin(id, "reduce", opts, s.input()), f))
}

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
	return Stream[Out](running.Aggregate(begin(id, "running-aggregate", opts, s.input()), a, emit))
}

// RunningTop keeps the n records with the greatest scores for each key. Whenever a record enters
// that ranking, it calls emit with the key and the ranking, greatest score first, and emits the
// returned value with the event time of the record. emit may keep the slice. All subtasks share
// score and emit. Ties and NaN scores are treated as in agg.Top.
//
// Every record is ranked separately; a record does not replace an earlier record about the same
// item. To rank items that change, such as running totals, use table.Latest and table.GroupBy.
//
// In batch mode the operator emits only the final ranking of each key, when the input ends,
// with the greatest event time of the records that entered it.
//
// T is any type that state.ListIn can store; see RecordCodec and MigrateRecords. The state is n
// records per key, and grows with the number of keys unless you pass TimeToLive. n must be at least
// 1, and may change at a restore. Use another id if the meaning of the score changes.
func RunningTop[K comparable, T any, S cmp.Ordered, Out any](s Keyed[K, T], id string, n int, score func(T) S,
	emit func(key K, top []T) Out, opts ...Option) Stream[Out] {
	var compare func(a, b T) int
	var skip func(T) bool
	if score != nil {
		compare = func(a, b T) int { return cmp.Compare(score(a), score(b)) }
	}
	if k := reflect.TypeFor[S]().Kind(); k == reflect.Float32 || k == reflect.Float64 {
		skip = func(v T) bool { x := score(v); return x != x }
	}
	return Stream[Out](running.Top(begin(id, "running-top", opts, s.input()), n, compare, skip, emit))
}

// RunningTopFunc is like RunningTop, but keeps the n greatest records according to compare, which
// returns a result as cmp.Compare does.
func RunningTopFunc[K comparable, T, Out any](s Keyed[K, T], id string, n int, compare func(a, b T) int,
	emit func(key K, top []T) Out, opts ...Option) Stream[Out] {
	return Stream[Out](running.Top(begin(id, "running-top", opts, s.input()), n, compare, nil, emit))
}

// TimeToLive makes Reduce, RunningAggregate, RunningTop or RunningTopFunc forget a key that has had
// no record for d, which must be at least a millisecond. The key's next record starts from scratch.
// By default a key is never forgotten.
//
// The rules of state.TTL apply. The clock is the wall clock, on which the option has no effect in batch
// mode. With state.InEventTime, a record starts from scratch if it is d or more after all earlier
// records of its key, so a replay gives the same results. opts may also set the cleanup.
func TimeToLive(d time.Duration, opts ...state.TTLOption) Option {
	value := running.TimeToLive{Duration: d, Options: opts}
	return option{Name: "TimeToLive", Owners: "Reduce, RunningAggregate, RunningTop and RunningTopFunc", Value: value}
}
