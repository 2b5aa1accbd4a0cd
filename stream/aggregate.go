package stream

import (
	"reflect"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/pane"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// AllowedLateness keeps each event-time window for d after its end. A record that is late by
// less than d makes its windows fire again immediately, with the updated result. The default is 0.
//
// A restore may change d. The windows that had expired stay closed.
//
// Dedupe accepts the option too; see DedupeInEventTime.
func AllowedLateness(d time.Duration) Option {
	return option(func(s *settings) { s.lateness = d })
}

// KeepWindowsClosed makes a record late if its event-time windows had expired before a restore.
//
// By default, event time starts again if the job has a new source, or restarts after a drain or the
// end of its input, so that old records can be backfilled. An expired window that gets such a record
// fires again without its earlier records. The job then logs a warning, and counts the record in
// recordsInReopenedWindows.
func KeepWindowsClosed() Option {
	return specificOption{name: "KeepWindowsClosed", owners: "event-time windows"}
}

// LateTo sends late records to a side output instead of dropping them; read it with SideOutput. It
// is an option of windows, of Match and of Dedupe in event time. A record is late for windows if it
// is too late for all of them. The metric of late records still counts such records.
func LateTo[In any](tag Tag[In]) Option {
	return option(func(s *settings) {
		s.lateTag, s.lateType, s.lateSide = tag.name, reflect.TypeFor[In](), operator.NewSide[In]
	})
}

// MigrateAccumulator lets an Aggregate, AggregateAll or RunningAggregate restore accumulators that
// were stored with another type or by another aggregator. convert turns a stored accumulator into
// one of the current type. The rules of state.Migrate apply.
func MigrateAccumulator[Old, New any](convert func(Old) (New, error)) Option {
	return option(func(s *settings) { s.migrations = append(s.migrations, state.Migrate(convert)) })
}

// Aggregate computes an aggregate per key and window. The id identifies the windows in snapshots.
//
// An event-time window fires when the watermark reaches its last millisecond. The operator then
// calls emit with the key, the window and the result, and emits the returned record with that
// millisecond as its event time. A window without records emits nothing. A record that is too late
// for all its windows is dropped and counted; see AllowedLateness and LateTo. A record without an
// event time fails the attempt; see FailuresTo.
//
// Package window describes when the other windows fire; see also Trigger. The result of a
// processing-time window has its last millisecond as its event time. The result of a count window
// or the global window has the event time of the key's last record, if that record has one. Both
// are raised to just after the watermark if they would be late.
func Aggregate[K comparable, In, Acc, Mid, Out any](s Keyed[K, In], id string, w window.Assigner,
	a agg.Aggregator[In, Acc, Mid], emit func(key K, w window.Span, result Mid) Out, opts ...Option) Stream[Out] {
	j, records := s.stream.job, reflect.TypeFor[In]()
	d := declareWindows(j, id, "aggregate", keyedEdges(s), w, opts, records)
	d.require(emit != nil, "emit")
	spec := &aggregateSpec[K, In, Acc, Mid, Out]{
		windows: w, agg: a, emit: emit, lateness: d.Lateness, lateTag: d.set.lateTag, migrations: d.set.migrations,
	}
	if d.require(a != nil, "the aggregator"); a != nil {
		d.check(agg.Err(a))
		checkAdd(d.set.Node, a)
		d.Kind, d.Accumulator, d.Convert, d.Incremental = a.Kind(), reflect.TypeFor[Acc](), spec.convert, true
		d.Schema = accschema.Text(a)
		d.set.Options["aggregate"] = d.Kind
	}
	d.check(state.CheckMigrations[Acc](spec.migrations...))
	if !d.usesPanes() {
		return from[Out](j, d.add(newWindowFactory[K](d, spec.bind), records))
	}
	_, states, err := spec.newPanes()
	d.check(err)
	spec.aggregateBeforeShuffle(d.set.Inputs)
	f := operator.NewKeyedFactory(states, func(sides operator.Sides) operator.KeyedOperator[K] {
		return &aggregateOp[K, In, Acc, Mid, Out]{Outputs: operator.NewOutputs[Out](sides), spec: spec}
	})
	return from[Out](j, d.add(f, records))
}

// AggregateAll is Aggregate for a stream without keys. The operator has one subtask, which receives
// all records, unless they are aggregated before the shuffle; see [agg.Aggregator]. Otherwise aggregate
// a large stream by key first.
func AggregateAll[In, Acc, Mid, Out any](s Stream[In], id string, w window.Assigner,
	a agg.Aggregator[In, Acc, Mid], emit func(w window.Span, result Mid) Out, opts ...Option) Stream[Out] {
	var keyed func(NoKey, window.Span, Mid) Out
	if emit != nil {
		keyed = func(_ NoKey, w window.Span, result Mid) Out { return emit(w, result) }
	}
	out := Aggregate(windowsWithoutKey(s), id, w, a, keyed, opts...)
	limitWindowsToOneSubtask(s.job, out.inputs[0].node)
	return out
}

// windowsWithoutKey gives all records of a stream the same key.
func windowsWithoutKey[T any](s Stream[T]) Keyed[NoKey, T] {
	return Keyed[NoKey, T]{stream: s, key: func(T) NoKey { return NoKey{} }}
}

func limitWindowsToOneSubtask(j *Job, n *graph.Node) {
	if n.Parallelism != 0 && n.Parallelism != 1 {
		j.failf(n.Site, "operator %q: Parallelism(%d): windows without a key have one subtask; use KeyBy to distribute them", n.ID, n.Parallelism)
	}
	n.Parallelism = 1
}

// aggregateSpec is the declaration of an Aggregate. All subtasks share it.
type aggregateSpec[K comparable, In, Acc, Mid, Out any] struct {
	windows  window.Assigner
	agg      agg.Aggregator[In, Acc, Mid]
	emit     func(K, window.Span, Mid) Out
	lateness time.Duration
	lateTag  string
	// migrations are options of state.Migrate.
	migrations []state.Option
}

// convert returns the conversion of stored accumulators; see pane.Config.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) convert(stored codec.Format, kind string) (int, entry.Conversion, error) {
	if stored.ID == "bytes" && reflect.TypeFor[Acc]() == reflect.TypeFor[[]byte]() {
		conv, err := accschema.MigrateOrConvert(s.agg, kind, stored.Schema, func() (entry.Conversion, error) {
			_, conv, err := state.Accumulator(stored, false, s.agg.Init, s.migrations...)
			return conv, err
		})
		return 0, conv, err
	}
	return state.Accumulator(stored, kind == s.agg.Kind(), s.agg.Init, s.migrations...)
}

// newPanes returns the store of window slices, and the states of an operator that uses it.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) newPanes() (*pane.Store[Acc], operator.States, error) {
	p, err := pane.New(pane.Config[Acc]{
		Name: "windows", Windows: s.windows, Lateness: s.lateness,
		Kind: s.agg.Kind(), Schema: accschema.Text(s.agg), Init: s.agg.Init, Merge: s.agg.Merge, Convert: s.convert,
	})
	if err != nil {
		return nil, operator.States{}, err
	}
	return p, operator.FieldStates([]*entry.Field{p.Field()}, entry.EventTime), nil
}
