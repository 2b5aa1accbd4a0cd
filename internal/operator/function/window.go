package function

import (
	"errors"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Window runs the hooks and keeps the context of a function that a window operator calls.
type Window struct{ f function }

var errWindowTimers = errors.New("a window function cannot have timers or the method OnTimer; " +
	"use stream.Trigger or stream.EmitEmptyWindows, or follow the windows with stream.Process")

// Declare runs the constructor in the operator's DeclareStates, and declares the timers of the windows.
func (w *Window) Declare(op *operator.Keyed, timers []entry.Domain, construct func() Instance) error {
	w.f.spec = &spec{keyed: true, windowed: true}
	w.f.spec.construct = func(r *state.Registry) Instance {
		cells := (*cell.Registry)(r)
		builtIn := len(cells.Fields())
		instance := construct()
		instance.Call.keyed, instance.Call.windowed = op, true
		instance.Call.ownFields = cells.Fields()[builtIn:]
		if len(cells.TimerDomains()) > 0 || instance.OnTimer != nil {
			instance.Err = errors.Join(instance.Err, errWindowTimers)
		}
		for _, domain := range timers {
			cells.DeclareTimers(domain)
		}
		return instance
	}
	_, err := w.f.declare(&op.Unkeyed)
	return err
}

// Open calls the hooks Initialize and Open. All state must have been restored.
func (w *Window) Open() error { return w.f.initialize() }

// Begin prepares the context for a call that emits to out with the event time at.
func (w *Window) Begin(key erased.Ref, at int64, out *stage.Emitter) {
	call := w.f.Call
	call.setKey(key)
	call.Time, call.Out = at, out
}

// PrepareSnapshot calls the hook Snapshot.
func (w *Window) PrepareSnapshot() error { return w.f.prepareSnapshot() }

// SnapshotLists encodes the operator state.
func (w *Window) SnapshotLists() ([]snapshot.ListState, error) { return w.f.snapshotLists() }

// EndInput calls that hook. Its records belong to no window, so they go directly to the main output.
func (w *Window) EndInput() error {
	w.f.Call.Out = w.f.op.Main
	return w.f.endInput()
}

// Close calls that hook.
func (w *Window) Close() error { return w.f.close() }
