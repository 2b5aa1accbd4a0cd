package stream

import (
	"iter"
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Apply calls a function with all records of a key and window when the window fires. It stores
// every record until its windows are removed, so prefer Aggregate if the result can be computed
// incrementally. Windows, the event times of results, and the options are those of Aggregate, with
// RecordCodec and MigrateRecords instead of MigrateAccumulator.
//
// The function may keep and change records, which is never empty. The records are in order of
// arrival, except that merged sessions, and the slices of overlapping time windows without a
// trigger, follow each other in time order. emit is valid only during the call. Subtasks call the
// function concurrently, and an error fails the attempt. The records must fit in memory; see ApplySeq.
func Apply[K comparable, In, Out any](s Keyed[K, In], id string, w window.Assigner,
	f func(key K, w window.Span, records []In, emit func(Out)) error, opts ...Option) Stream[Out] {
	return applyWindows(s, id, w, f != nil, opts, func(key K, in storedWindow[In], out *windowResults[Out]) error {
		all, err := in.all()
		if err != nil {
			return err
		}
		return in.context.TryGroup(stage.Stored{Value: &all, EventTime: out.at}, func() error {
			return f(key, in.span, all, out.emit)
		}, in.divert)
	})
}

// ApplySeq is Apply with a sequence instead of a slice, so that with the lsm backend a window can be larger
// than memory. The function may range over records any number of times, but only on its own goroutine; after
// the call has returned, the sequence panics. Apply and ApplySeq restore each other's state.
func ApplySeq[K comparable, In, Out any](s Keyed[K, In], id string, w window.Assigner,
	f func(key K, w window.Span, records iter.Seq[In], emit func(Out)) error, opts ...Option) Stream[Out] {
	return applyWindows(s, id, w, f != nil, opts, func(key K, in storedWindow[In], out *windowResults[Out]) error {
		defer in.close()
		return in.context.TryGroup(stage.Stored{Value: &in.span, EventTime: out.at}, func() error {
			return f(key, in.span, in.sequence, out.emit)
		}, in.divert)
	})
}

// applyWindows implements Apply and ApplySeq. hasFunction is false if the user's function is nil.
func applyWindows[K comparable, In, Out any](s Keyed[K, In], id string, w window.Assigner, hasFunction bool, opts []Option,
	fire func(K, storedWindow[In], *windowResults[Out]) error) Stream[Out] {
	j, in := s.stream.job, reflect.TypeFor[In]()
	d := declareWindows(j, id, "apply", keyedEdges(s), w, opts, in)
	d.require(hasFunction, "the function")
	d.holdRecords(reflect.TypeFor[windowing.Run]())
	stored := d.set.recordOptions(in)
	checkStorable[In](d.set, 0)
	bind := func(h *windowHost, r *state.Registry) {
		out := newWindowResults[Out](h)
		records := windowing.NewRecords[In](r, "records", h.engine.Table, 0, stored)
		input := newWindowInput[K](h, records.Add)
		h.inputs = []windowReceiver{input}
		h.contents = bufferedWindows{windowing.Buffers{records.Buffer}, &out.at, func(w window.Span, i, j int) error {
			return fire(input.op.key, storedWindow[In]{input.op.Context, records, w, i, j}, out)
		}}
	}
	return from[Out](j, d.add(newWindowFactory[K](d, bind), in))
}

// ApplyAll is Apply for a stream without keys. The operator has one subtask, which receives all
// records.
func ApplyAll[In, Out any](s Stream[In], id string, w window.Assigner,
	f func(w window.Span, records []In, emit func(Out)) error, opts ...Option) Stream[Out] {
	var keyed func(NoKey, window.Span, []In, func(Out)) error
	if f != nil {
		keyed = func(_ NoKey, w window.Span, records []In, emit func(Out)) error { return f(w, records, emit) }
	}
	out := Apply(windowsWithoutKey(s), id, w, keyed, opts...)
	limitWindowsToOneSubtask(s.job, out.inputs[0].node)
	return out
}

// storedWindow is the records of one input in a window that fires: those of the rows from i to j-1.
type storedWindow[T any] struct {
	context *stage.Context
	// records is nil after close.
	records *windowing.Records[T]
	span    window.Span
	i, j    int
}

func (w *storedWindow[T]) all() ([]T, error) { return w.records.Get(w.i, w.j) }
func (w *storedWindow[T]) len() int          { return w.records.Buffer.Count(w.i, w.j) }
func (w *storedWindow[T]) close()            { w.records = nil }

// each calls fn with each record until fn or the task fails.
func (w *storedWindow[T]) each(fn func(*T) error) (err error) {
	w.records.Each(w.i, w.j, func(v *T) bool {
		if err = fn(v); err == nil {
			err = w.context.Aborted()
		}
		return err == nil
	})
	return err
}

// sequence is an iter.Seq for the user's function.
func (w *storedWindow[T]) sequence(yield func(T) bool) {
	requireFiring(w.records != nil)
	w.records.Each(w.i, w.j, func(v *T) bool {
		more := yield(*v)
		requireFiring(!more || w.records != nil) // iter.Pull can suspend the sequence.
		return more
	})
}

func requireFiring(ok bool) {
	if !ok {
		panic("stream: the records of a window are read after its function has returned; keep them with slices.Collect")
	}
}

// divert diverts all records. It decodes them again, because the failed function may have changed them.
func (w *storedWindow[T]) divert(failure stage.BadRecord) error {
	return w.each(func(v *T) error {
		failure.Value, failure.Partner = new(*v), nil
		return w.context.Divert(failure)
	})
}

// bufferedWindows is the windowing.Contents of an operator that stores records.
type bufferedWindows struct {
	windowing.Buffers
	// at receives the event time of the results before fire is called.
	at   *int64
	fire func(w window.Span, i, j int) error
}

// Emit implements windowing.Contents.
func (b bufferedWindows) Emit(w window.Span, i, j int, at int64) error {
	*b.at = at
	return b.fire(w, i, j)
}

// windowResults emits the results of a window function with the event time at.
type windowResults[Out any] struct {
	main *stage.Emitter[Out]
	at   int64
	emit func(Out)
}

func newWindowResults[Out any](h *windowHost) *windowResults[Out] {
	r := &windowResults[Out]{main: newWindowOutputs[Out](h)}
	r.emit = func(v Out) { r.main.Emit(v, r.at) }
	return r
}
