package stream

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// AllowedLateness keeps each event-time window for d after its end. A record that is late by
// less than d makes its windows fire again immediately, with the updated result. The default is 0.
//
// A restore may change d. The windows that had expired stay closed.
//
// Dedupe and the temporal joins accept the option too; see DedupeInEventTime and TemporalJoin.
func AllowedLateness(d time.Duration) Option {
	return option{Name: "AllowedLateness", Owners: "windows, Dedupe and temporal joins", Value: d, Neutral: d == 0}
}

// Trigger sets when the windows of an operator fire, instead of at their end. It applies to all
// windows except count windows. Each window then has its own contents, so a record costs work and
// state in each sliding or cumulative window that covers it. If a window is removed, or the input
// ends, with records that are in none of the window's results, the job logs them as skipped and
// counts them in recordsNeverFired.
func Trigger(t window.Trigger) Option {
	return option{Name: "Trigger", Owners: "window operators", Value: t}
}

// KeepWindowsClosed makes a record late if its event-time windows had expired before a restore.
//
// By default, event time starts again if the job restarts after a drain or the end of its input, so
// that the rest of the last windows counts. An expired window that gets such a record fires again
// without its earlier records. The job then logs a warning, and counts the record in
// recordsInReopenedWindows.
func KeepWindowsClosed() Option {
	return option{Name: "KeepWindowsClosed", Owners: "event-time windows"}
}

// LateTo sends late records to a side output instead of dropping them; read it with SideOutput. It
// is an option of windows, of Match and of Dedupe in event time. A record is late for windows if it
// is too late for all of them. The metric of late records still counts such records.
func LateTo[In any](tag Tag[In]) Option {
	return lateTo(declare.Side{Tag: tag.name, Records: erased.Of[In]()})
}

func lateTo(side declare.Side) Option {
	return option{Name: "LateTo", Owners: "windows, Match and Dedupe", Value: side, Neutral: side.Tag == ""}
}

// MigrateAccumulator lets an Aggregate, AggregateAll or RunningAggregate restore accumulators that
// were stored with another type or by another aggregator. convert turns a stored accumulator into
// one of the current type. The rules of state.Migrate apply.
func MigrateAccumulator[Old, New any](convert func(Old) (New, error)) Option {
	return option{Name: "MigrateAccumulator", Owners: "Aggregate, AggregateAll and RunningAggregate", Value: state.Migrate(convert)}
}

// Aggregate computes an aggregate per key and window. The id identifies the windows in snapshots.
//
// An event-time window fires when the watermark reaches its last millisecond. The operator then
// calls emit with the key, the window and the result, and emits the returned record with that
// millisecond as its event time. A window without records emits nothing; see EmitEmptyWindows.
// A record that is too late for all its windows is dropped and counted; see AllowedLateness and LateTo.
// A record without an event time fails the attempt; see FailuresTo.
//
// Package window describes when the other windows fire; see also Trigger. The result of a
// processing-time window has its last millisecond as its event time. The result of a count window
// or the global window has the event time of the key's last record, if that record has one. Both
// are raised to just after the watermark if they would be late.
//
// Use ProcessWindow if the function needs a context, or emits any other number of records than one.
func Aggregate[K comparable, In, Acc, Mid, Out any](s Keyed[K, In], id string, w window.Assigner,
	a agg.Aggregator[In, Acc, Mid], emit func(key K, w window.Span, result Mid) Out, opts ...Option) Stream[Out] {
	return Stream[Out](windows.Aggregate(begin(id, "aggregate", opts, s.input()), windowkind.Assigner(w), a, emit, nil))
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
	return Stream[Out](windows.Aggregate(beginAll(id, "aggregate", opts, withoutKey(s)), windowkind.Assigner(w), a, keyed, nil))
}

// withoutKey gives all records of a stream the same key.
func withoutKey[T any](s Stream[T]) declare.Input {
	return declare.KeyBy(declare.Stream(s), func(T) NoKey { return NoKey{} })
}

// beginAll is begin for windows without a key.
func beginAll(id, kind string, opts []Option, in declare.Input) *declare.Call {
	c := begin(id, kind, opts, in)
	if c.Parallelism != 0 && c.Parallelism != 1 {
		c.Failf("Parallelism(%d): windows without a key have one subtask; use KeyBy to distribute them", c.Parallelism)
	}
	c.Parallelism = 1
	return c
}
