package stream

import (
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
// function concurrently, and an error fails the attempt.
func Apply[K comparable, In, Out any](s Keyed[K, In], id string, w window.Assigner,
	f func(key K, w window.Span, records []In, emit func(Out)) error, opts ...Option) Stream[Out] {
	j, in := s.stream.job, reflect.TypeFor[In]()
	d := declareWindows(j, id, "apply", keyedEdges(s), w, opts, in)
	d.require(f != nil, "the function")
	d.holdRecords(reflect.TypeFor[windowing.Run]())
	stored := d.set.recordOptions(in)
	checkStorable[In](d.set, 0)
	bind := func(h *windowHost, r *state.Registry) {
		out := newWindowResults[Out](h)
		records := windowing.NewRecords[In](r, "records", h.engine.Table, 0, stored)
		input := newWindowInput[K](h, records.Add)
		h.inputs = []windowReceiver{input}
		h.contents = bufferedWindows{windowing.Buffers{records.Buffer}, &out.at, func(w window.Span, i, j int) error {
			all, err := records.Get(i, j)
			if err != nil {
				return err
			}
			c := input.op.Context
			return c.TryGroup(stage.Stored{Value: &all, EventTime: out.at}, func() error {
				return f(input.op.key, w, all, out.emit)
			}, func(failure stage.BadRecord) error { return divertWindow(c, records, i, j, failure) })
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
