package stream

import (
	"iter"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/internal/operator/windows"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// WindowProcessor is a window function with a context; see ProcessWindow.
type WindowProcessor[K comparable, Result, Out any] interface {
	// ProcessWindow handles one firing of a window of the key ctx.Key(), and emits any number of records. ctx is valid
	// only during the call. Its time, which Emit and EmitTo use, is the event time that Aggregate gives to a result.
	ProcessWindow(ctx *Ctx[K, Out], f window.Firing, result Result) error
}

// ProcessWindow is Aggregate with a function that has a context and state. The function learns whether a result is
// early, on time or late. It can read the watermark, emit to side outputs, report metrics and fail. With AllRecords as
// the aggregator, it receives the window's records, and takes the options of Apply.
//
// The constructor newP and the hooks are those of Process, but the function cannot have timers. Its keyed state belongs
// to the key and outlives the windows, so clear it or give it a state.TTL. The operator uses the state names "windows",
// "records", "triggers", "latest", "empty windows", "latest records" and "emitted results" itself. Keyed state makes a
// tumbling aggregate slower, because its windows are then stored by key instead of by time.
//
// If the aggregator has no result, the function is not called, except for a window of EmitEmptyWindows, for which it
// receives the zero value. An error fails the attempt. Only with AllRecords can FailuresTo divert the records instead.
//
// The operator restores the open windows of an Aggregate with the same id or, with AllRecords, those of an Apply or
// ApplySeq. To replace AggregateAll or ApplyAll, give all records the key NoKey{}.
func ProcessWindow[K comparable, In, Acc, Result, Out any, P WindowProcessor[K, Result, Out]](s Keyed[K, In], id string,
	w window.Assigner, a agg.Aggregator[In, Acc, Result], newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	c := begin(id, "aggregate", opts, s.input())
	c.Require(newP != nil, "its constructor")
	construct := func(r *state.Registry) (function.Instance, func(window.Firing, Result) error) {
		fn := newP(r)
		ctx, instance := bind[K, Out](fn)
		return instance, func(f window.Firing, result Result) error { return fn.ProcessWindow(ctx, f, result) }
	}
	return Stream[Out](windows.Process[K, Out](c, windowkind.Assigner(w), a, construct))
}

// AllRecords takes the place of the aggregator of ProcessWindow. The operator then stores the records, and passes them
// to the function as ApplySeq does: the sequence is valid only during the call, and slices.Collect makes a slice of it.
// Any other use is a build error; use agg.Collect there.
func AllRecords[In any]() agg.Aggregator[In, struct{}, iter.Seq[In]] { return windows.AllRecords[In]{} }
