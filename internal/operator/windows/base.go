package windows

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// base is the part that paneOp and generalOp share: the way from the contents of a window to its results. Its methods
// concern the current key.
type base struct {
	operator.Keyed
	spec *spec
	// agg is nil if the windows hold records.
	agg *aggregator
	// results takes the results of windows. It is Main, unless the retractor stores them first.
	results *stage.Emitter

	// The following fields are nil without stream.ProcessWindow, stream.LatestBy and stream.Retract, respectively.
	function *function.Window
	// inEventTime is true if function is called for event-time windows.
	inEventTime bool
	latest      *latest
	retractor   *retractor

	// process calls the function. contents is an accumulator, or a lease of records.
	process func(f window.Firing, contents erased.Ref) error
	// emptyAcc is the accumulator of all empty windows, or nil before the first.
	emptyAcc erased.Ref
}

// beginStates must be the first step of DeclareStates.
func (b *base) beginStates(r *state.Registry) {
	b.results = b.Main
	b.Windowed = true
	if b.spec.latest != nil {
		b.latest, b.agg = b.spec.latest.declare(r, b.agg)
	}
	if b.spec.retraction != nil {
		b.retractor = b.spec.retraction.declare(b)
		b.results = b.retractor.results
	}
}

// finishStates must be the last step of DeclareStates. It takes the field of the windows, which is not in r, and the
// domains of their timers.
func (b *base) finishStates(r *state.Registry, windows *entry.Field, timers ...entry.Domain) (operator.States, error) {
	if b.spec.construct == nil || !b.spec.call.Valid() {
		return operator.FieldStates(append([]*entry.Field{windows}, (*cell.Registry)(r).Fields()...), timers...), nil
	}
	// The restore of a function's state checks the snapshot against the registry, so that must have all states.
	(*cell.Registry)(r).Declare(windows, cell.Options{}, func() error { return nil })
	builtIn := (*cell.Registry)(r).Fields()
	b.function = new(function.Window)
	b.inEventTime = b.spec.Windows.Spec().EventTime()
	err := b.function.Declare(&b.Keyed, timers, func() function.Instance { return b.spec.construct(b) })
	states := operator.RegistryStates(r)
	states.BuiltIn = builtIn
	return states, err
}

// Open implements stage.Operator.
func (b *base) Open(c *stage.Context) error {
	if err := b.Keyed.Open(c); err != nil || b.function == nil {
		return err
	}
	return b.function.Open()
}

// PrepareSnapshot implements stage.Operator.
func (b *base) PrepareSnapshot(*stage.Barrier) error {
	if b.function == nil {
		return nil
	}
	return b.function.PrepareSnapshot()
}

// Snapshot implements stage.Operator. Windows restore their own watermark, so their function sees it without
// StoreVisibleWatermark.
func (b *base) Snapshot(barrier *stage.Barrier) (stage.Part, error) {
	if b.function == nil {
		return b.Keyed.Snapshot(barrier)
	}
	lists, err := b.function.SnapshotLists()
	if err != nil {
		return stage.Part{}, err
	}
	part, err := b.Keyed.Snapshot(barrier)
	part.Lists = lists
	return part, err
}

// EndInput implements stage.Operator.
func (b *base) EndInput() error {
	if err := b.Keyed.EndInput(); err != nil || b.function == nil {
		return err
	}
	return b.function.EndInput()
}

// Close implements stage.Operator.
func (b *base) Close() error {
	if b.function == nil {
		return b.Keyed.Close()
	}
	return b.CloseAfter(b.function.Close)
}

// fire emits the result of an aggregate with the event time at, and reports the values that it leaves out. It ignores
// acc if the window is empty.
func (b *base) fire(d *drops, key erased.Ref, f window.Firing, acc erased.Ref, at int64) (err error) {
	a := b.agg
	if f.Empty {
		if b.emptyAcc.IsNil() {
			b.emptyAcc = a.newAccumulator()
		}
		acc = b.emptyAcc
	} else if b.latest != nil {
		if acc, err = b.latest.aggregate(f.Window, acc); err != nil {
			return err
		}
	}
	if a.coder != nil {
		acc = a.coder.Value(*erased.As[[]byte](acc))
	}
	return b.fireDecoded(d, key, f, acc, at)
}

// fireDecoded is the rest of fire, for an accumulator of the aggregator's own type.
func (b *base) fireDecoded(d *drops, key erased.Ref, f window.Firing, acc erased.Ref, at int64) error {
	a := b.agg
	if a.skipped != nil {
		d.leftOut(f.Window, a.skipped(acc))
	}
	if err := b.beginResults(f.Window); err != nil {
		return err
	}
	if b.function == nil {
		a.emit(b.results, key, f.Window, acc, at)
	} else if err := b.callFunction(key, f, acc, at); err != nil {
		return err
	}
	return b.endResults()
}

// callFunction calls the function of stream.ProcessWindow.
func (b *base) callFunction(key erased.Ref, f window.Firing, contents erased.Ref, at int64) error {
	b.function.Begin(key, at, b.results)
	if b.inEventTime { // One timer can fire several windows, depending on the steps of the watermark.
		b.AccessAt(at)
	}
	if err := b.process(f, contents); err != nil {
		return err
	}
	return b.Context.Aborted() // The function may have recovered from a failure of the store.
}

// beginResults must precede the results of a firing, and endResults must follow them.
func (b *base) beginResults(w window.Span) error {
	if b.retractor == nil {
		return nil
	}
	return b.retractor.begin(w)
}

func (b *base) endResults() error {
	if b.retractor == nil {
		return nil
	}
	return b.results.Flush()
}

// ForgetBefore implements general.Host.
func (b *base) ForgetBefore(start int64) error {
	if b.latest != nil {
		if err := b.latest.records.removeBefore(start); err != nil {
			return err
		}
	}
	if b.retractor != nil && b.retractor.sessions { // The result of an empty window has no row, so others expire by time.
		return b.retractor.emitted.removeBefore(start)
	}
	return nil
}
