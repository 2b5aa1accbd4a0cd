package function

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Instance is what a constructor has returned in one subtask, with its typed record loops.
type Instance struct {
	Hooks
	// Call and Key point into the stream.Ctx that the function receives.
	Call *Call
	Key  erased.Ref
	// In has an element for each input.
	In [2]Method
}

// Method calls one method of the function. It sets Call.Time, except in Record.
type Method struct {
	// Record handles one record.
	Record func(v erased.Ref) error
	// Batch is the loop of a keyed input between BeginBatch and EndBatch. It also sets the key.
	Batch func(k *operator.Keyed, rows *stage.Rows) error
}

// Hooks holds the optional methods of a function, which stream.Process documents. A missing hook is nil.
type Hooks struct {
	Initialize, Open          func(*stage.Context) error
	OnTimer                   func(time.Time) error
	Snapshot, EndInput, Close func() error
	// Err describes the methods that have the name of a hook, but would never be called.
	Err error
	// Function is the value that has the methods.
	Function any
}

// BroadcastKind is the kind of the nodes whose second input is a broadcast stream.
const BroadcastKind = "broadcast process"

// spec is the declaration of a function. All subtasks share it.
type spec struct {
	// construct is nil if the constructor is.
	construct        func(*state.Registry) Instance
	keyed, broadcast bool
	// windowed is true if the timers belong to windows, and not to the function.
	windowed bool
	// timerLimit is the value of stream.TimerLimit, or 0 for the default.
	timerLimit int64
}

// Process adds the operator of a function with state, whose results have the type out. It runs the
// constructor once and checks what that declares. given is false if the constructor is nil.
func Process(c *declare.Call, out *erased.Type, given bool, construct func(*state.Registry) Instance) declare.Stream {
	s := &spec{keyed: c.In[0].Keys != nil, broadcast: c.Kind == BroadcastKind}
	c.Require(given, "its constructor")
	if given {
		s.construct = construct
	}
	if s.broadcast {
		c.LoadValuesFirst()
		if !c.In[1].IsBroadcast() {
			c.Failf("the second stream of Connect does not go to all subtasks; wrap it in stream.Broadcast")
		}
	}
	if len(c.In) == 2 {
		c.TakeLoadFirst()
	}
	if !s.keyed {
		c.Unkeyed(out, func() operator.Stateful { return &unkeyedOp{f: function{spec: s}} })
		return c.Add()
	}
	if n, ok := c.Take("TimerLimit"); ok {
		s.timerLimit = n.(int64)
		if s.timerLimit <= 0 {
			c.Failf("TimerLimit(%d): the limit must be positive", n)
		}
	}
	c.Keyed(out, func() operator.Stateful { return &keyedOp{f: function{spec: s}} })
	if slices.Contains(c.Factory.Registry().TimerDomains(), entry.EventTime) {
		c.EventTime = graph.UsesEventTime
	}
	return c.Add()
}

// check returns an error if a function's hooks or states do not suit its node.
func (s *spec) check(h Hooks, r *cell.Registry) error {
	if v := reflect.ValueOf(h.Function); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return errors.New("its constructor returns nil")
	}
	errs := []error{h.Err}
	timers := len(r.TimerDomains()) > 0 && !s.windowed
	if timers && h.OnTimer == nil && h.Err == nil {
		errs = append(errs, fmt.Errorf("timers are declared, but %T has no method OnTimer(*stream.Ctx, time.Time) error", h.Function))
	}
	keyedState := len(r.Fields()) > 0 || len(r.RawStates()) > 0
	if !s.keyed && (timers || keyedState) {
		errs = append(errs, errors.New("keyed state or timers are declared on a stream without keys: apply KeyBy first, or use operator state"))
	}
	if !s.broadcast && r.HasBroadcast() {
		errs = append(errs, errors.New("broadcast state is declared by a function without a broadcast input: use KeyedBroadcastProcess or BroadcastProcess"))
	}
	return errors.Join(errs...)
}

// function is the part that the operators with and without keys share.
type function struct {
	Instance
	spec *spec
	op   *operator.Unkeyed
}

// declare runs the constructor. In a subtask it also restores operator state, and the operator then counts
// as running user code until initialize returns.
func (f *function) declare(op *operator.Unkeyed) (operator.States, error) {
	r := op.Registry
	if f.spec.construct == nil {
		return operator.RegistryStates(r), nil
	}
	stage.SeparateOutputs(op.Main, op.Sides)
	op.EnterUserCode()
	f.op, f.Instance = op, f.spec.construct(r)
	f.Call.Op = op
	f.Call.Out = op.Main
	f.Call.key = f.Key
	states, err := operator.RegistryStates(r), r.Err()
	switch {
	case op.Context == nil:
		err = f.spec.check(f.Hooks, (*cell.Registry)(r))
	case err != nil:
		f.Close = nil // The function is not the one that the job has declared, so no hook runs.
	case f.Err != nil:
		err = op.Fail(f.Err)
	case op.Context.Restore != nil:
		err = (*cell.Registry)(r).RestoreLists(op.Context.Restore.Lists)
	}
	return states, err
}

// initialize calls the hooks Initialize and Open. All state must have been restored.
func (f *function) initialize() error {
	if f.Initialize != nil {
		(*cell.Registry)(f.op.Registry).AllowBroadcast(true)
		if err := f.Initialize(f.op.Context); err != nil {
			return f.op.Fail(err)
		}
		(*cell.Registry)(f.op.Registry).AllowBroadcast(false)
	}
	if f.Open != nil {
		if err := f.Open(f.op.Context); err != nil {
			return f.op.Fail(err)
		}
	}
	f.op.LeaveUserCode()
	return nil
}

// receiveBroadcast passes the records of the broadcast stream to the function.
func (f *function) receiveBroadcast(rows *stage.Rows) error {
	op, call := f.op, f.Call
	op.CountIn(rows.Len())
	op.EnterUserCode()
	(*cell.Registry)(op.Registry).AllowBroadcast(true)
	call.mayVisit = call.keyed != nil
	for i, ts := range rows.Times {
		call.clearKey()
		op.Context.Current.Index, call.Time = i, ts
		if err := op.Context.Try(func() error { return f.In[1].Record(rows.Val(i)) }); err != nil {
			return op.Fail(err)
		}
		if call.keyed != nil {
			call.keyed.EndVisit()
		}
	}
	call.mayVisit = false
	(*cell.Registry)(op.Registry).AllowBroadcast(false)
	op.LeaveUserCode()
	return op.Main.Err()
}

func (f *function) prepareSnapshot() error {
	if f.Snapshot == nil {
		return nil
	}
	return f.op.RunUserCode(f.Snapshot)
}

// snapshotLists encodes the operator state, which runs the user's codecs.
func (f *function) snapshotLists() ([]snapshot.ListState, error) {
	f.op.EnterUserCode()
	lists, err := (*cell.Registry)(f.op.Registry).SnapshotLists()
	f.op.LeaveUserCode()
	return lists, err
}

func (f *function) endInput() error {
	if f.EndInput == nil || f.op.Context.EndedBeforeRestore() {
		return nil
	}
	return f.op.RunUserCode(f.EndInput)
}

func (f *function) close() error {
	if f.Close == nil {
		return nil
	}
	if err := f.Close(); err != nil {
		return f.op.Fail(err)
	}
	return nil
}
