package stream

import (
	"iter"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/operator/windows"
	"github.com/weirstream/weir/window"
)

// Apply calls a function with all records of a key and window when the window fires. It stores
// every record until its windows are removed, so prefer Aggregate if the result can be computed
// incrementally. Windows, the event times of results, and the options are those of Aggregate, with
// RecordCodec and MigrateRecords instead of MigrateAccumulator.
//
// The function may keep and change records, which is empty only with EmitEmptyWindows. The records are in order of
// arrival, except that merged sessions, and the slices of overlapping time windows with their
// default trigger, follow each other in time order. That also holds if the option Trigger names the
// default, such as window.EventTimeTrigger. emit is valid only during the call. Subtasks call the
// function concurrently, and an error fails the attempt. The records must fit in memory; see ApplySeq.
func Apply[K comparable, In, Out any](s Keyed[K, In], id string, w window.Assigner,
	f func(key K, w window.Span, records []In, emit func(Out)) error, opts ...Option) Stream[Out] {
	return Stream[Out](windows.Apply(begin(id, "apply", opts, s.input()), windowkind.Assigner(w), f))
}

// ApplySeq is Apply with a sequence instead of a slice, so that with the lsm backend a window can be larger
// than memory. The function may range over records any number of times, but only on its own goroutine; after
// the call has returned, the sequence panics. Apply and ApplySeq restore each other's state.
func ApplySeq[K comparable, In, Out any](s Keyed[K, In], id string, w window.Assigner,
	f func(key K, w window.Span, records iter.Seq[In], emit func(Out)) error, opts ...Option) Stream[Out] {
	return Stream[Out](windows.ApplySeq(begin(id, "apply", opts, s.input()), windowkind.Assigner(w), f))
}

// ApplyAll is Apply for a stream without keys. The operator has one subtask, which receives all
// records.
func ApplyAll[In, Out any](s Stream[In], id string, w window.Assigner,
	f func(w window.Span, records []In, emit func(Out)) error, opts ...Option) Stream[Out] {
	var keyed func(NoKey, window.Span, []In, func(Out)) error
	if f != nil {
		keyed = func(_ NoKey, w window.Span, records []In, emit func(Out)) error { return f(w, records, emit) }
	}
	return Stream[Out](windows.Apply(beginAll(id, "apply", opts, withoutKey(s)), windowkind.Assigner(w), keyed))
}
