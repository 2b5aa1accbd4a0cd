package stream

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// This file holds what all operators with a user function share: the checks when the job is
// built, operator state, and the hooks. Each operator adds the record loops of its inputs.

// functionSpec is the declaration of a user function of type P. All subtasks share it.
type functionSpec[P any] struct {
	construct func(*state.Registry) P
	// registry holds what the constructor declared when the job was built.
	registry *state.Registry
	// timerLimit is the value of TimerLimit, or 0 for the default.
	timerLimit int64
}

// declareFunction applies the options to a node, runs the constructor once and checks what
// it declares. Mistakes are recorded in the job.
func declareFunction[K comparable, Out, P any](j *Job, n *graph.Node, construct func(*state.Registry) P, opts []Option) functionSpec[P] {
	n.Role, n.Stateful = graph.Operator, true
	set := applyWithoutWindows(j, n, opts)
	set.takeLoadFirst()
	spec := functionSpec[P]{construct: construct, registry: state.NewRegistry(n.ID)}
	if set.timerLimit != nil {
		spec.timerLimit = *set.timerLimit
	}
	if construct == nil {
		j.failf(n.Site, "operator %q: its constructor is nil", n.ID)
		return spec
	}
	err := checkFunction[K, Out](n, construct(spec.registry), spec.registry)
	if err != nil {
		err = fmt.Errorf("operator %q: %w", n.ID, err)
	}
	if err := errors.Join(spec.registry.Err(), err); err != nil { // The registry names the operator itself.
		j.failf(n.Site, "%w", err)
	}
	if slices.Contains(spec.registry.TimerDomains(), entry.EventTime) {
		n.EventTime = graph.UsesEventTime
	}
	return spec
}

// checkFunction returns an error if a function's hooks or states do not suit its node.
func checkFunction[K comparable, Out any](n *graph.Node, fn any, r *state.Registry) error {
	if v := reflect.ValueOf(fn); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return errors.New("its constructor returns nil")
	}
	h, err := hooksOf[K, Out](fn)
	errs := []error{err}
	timers := len(r.TimerDomains()) > 0
	if timers && h.onTimer == nil && err == nil {
		errs = append(errs, fmt.Errorf("timers are declared, but %T has no method OnTimer(*stream.Ctx, time.Time) error", fn))
	}
	if !n.Keyed && (timers || len(r.Fields()) > 0 || len(r.RawStates()) > 0) {
		errs = append(errs, errors.New("keyed state or timers are declared on a stream without keys: apply KeyBy first, or use operator state"))
	}
	if n.Kind != broadcastKind && r.HasBroadcast() {
		errs = append(errs, errors.New("broadcast state is declared by a function without a broadcast input: use KeyedBroadcastProcess or BroadcastProcess"))
	}
	return errors.Join(errs...)
}

func (s functionSpec[P]) states() operator.States { return operator.RegistryStates(s.registry) }

// function is a user function in one subtask.
type function[K comparable, Out, P any] struct {
	spec     functionSpec[P]
	base     *operator.Base
	registry *state.Registry
	fn       P
	hooks    hooks[K, Out]
	ctx      Ctx[K, Out]
}

func newFunction[K comparable, Out, P any](spec functionSpec[P], sides operator.Sides) function[K, Out, P] {
	return function[K, Out, P]{spec: spec, ctx: Ctx[K, Out]{out: operator.NewOutputs[Out](sides)}}
}

// construct runs the constructor and restores operator state. The operator counts as running
// user code until initialize returns.
func (f *function[K, Out, P]) construct(base *operator.Base, cursor *entry.Cursor, watermark *int64) (err error) {
	c := base.Context
	f.base, f.ctx.op, f.ctx.watermark = base, c, watermark
	f.ctx.out.Main.CountInto(&c.Metrics.RecordsOut)
	base.EnterUserCode()
	f.registry = f.spec.registry.Bind(cursor)
	f.fn = f.spec.construct(f.registry)
	if err := f.registry.Err(); err != nil {
		return err
	}
	if f.hooks, err = hooksOf[K, Out](f.fn); err != nil {
		return base.Fail(err)
	}
	if c.Restore != nil {
		return f.registry.RestoreLists(c.Restore.Lists)
	}
	return nil
}

// initialize calls the hooks Initialize and Open. All state must have been restored.
func (f *function[K, Out, P]) initialize() error {
	rt := &Runtime{op: f.base.Context, restored: f.base.Context.Restore != nil}
	if f.hooks.initialize != nil {
		f.registry.AllowBroadcast(true)
		if err := f.hooks.initialize.Initialize(rt); err != nil {
			return f.base.Fail(err)
		}
		f.registry.AllowBroadcast(false)
	}
	if f.hooks.open != nil {
		if err := f.hooks.open.Open(rt); err != nil {
			return f.base.Fail(err)
		}
	}
	f.base.LeaveUserCode()
	return nil
}

func (f *function[K, Out, P]) Connect(tag string, to any) error { return f.ctx.out.Connect(tag, to) }
func (f *function[K, Out, P]) Flush() error                     { return f.ctx.out.Flush() }

func (f *function[K, Out, P]) PrepareSnapshot(*stage.Barrier) error {
	if f.hooks.snapshot == nil {
		return nil
	}
	return f.base.RunUserCode(f.hooks.snapshot.Snapshot)
}

// Snapshot encodes the operator state, which runs the user's codecs.
func (f *function[K, Out, P]) Snapshot(*stage.Barrier) (stage.Part, error) {
	f.base.EnterUserCode()
	lists, err := f.registry.SnapshotLists()
	f.base.LeaveUserCode()
	return stage.Part{Lists: lists}, err
}

func (f *function[K, Out, P]) EndInput() error {
	if f.hooks.endInput == nil || f.base.Context.EndedBeforeRestore() {
		return nil
	}
	return f.base.RunUserCode(func() error { return f.hooks.endInput.EndInput(&f.ctx) })
}

func (f *function[K, Out, P]) Close() error {
	if f.hooks.close == nil {
		return nil
	}
	if err := f.hooks.close.Close(); err != nil {
		return f.base.Fail(err)
	}
	return nil
}

// unkeyedFunction is an operator that runs a user function on a stream without keys.
type unkeyedFunction[Out, P any] struct {
	operator.Unkeyed
	function[NoKey, Out, P]
}

func (o *unkeyedFunction[Out, P]) Open(c *stage.Context) error {
	if err := o.Unkeyed.Open(c); err != nil {
		return err
	}
	if err := o.construct(&o.Base, new(entry.Cursor), &o.Watermark); err != nil {
		return err
	}
	return o.initialize()
}

// keyedFunction is an operator that runs a user function on keyed streams.
type keyedFunction[K comparable, Out, P any] struct {
	operator.Keyed[K]
	function[K, Out, P]
}

func (o *keyedFunction[K, Out, P]) Open(c *stage.Context) error {
	if err := o.Keyed.Open(c); err != nil {
		return err
	}
	if err := o.construct(&o.Base, &o.Cursor, &o.Watermark); err != nil {
		return err
	}
	config := operator.KeyedConfig[K]{States: operator.RegistryStates(o.registry), OnTimer: o.onTimer, TimerLimit: o.spec.timerLimit}
	if err := o.OpenKeyed(c, config); err != nil {
		return err
	}
	return o.initialize()
}

func (o *keyedFunction[K, Out, P]) onTimer(key K, domain entry.Domain, at int64) error {
	o.ctx.key, o.ctx.time, o.ctx.domain = key, at, EventTime
	if domain == entry.ProcessingTime {
		o.ctx.domain = ProcessingTime
	}
	if err := o.Context.Try(func() error { return o.hooks.onTimer.OnTimer(&o.ctx, time.UnixMilli(at).UTC()) }); err != nil {
		return o.FailKey(err)
	}
	return nil
}

func (o *keyedFunction[K, Out, P]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	unkeyed, err := o.function.Snapshot(b)
	if err != nil {
		return stage.Part{}, err
	}
	part, err := o.Keyed.Snapshot(b)
	part.Lists = unkeyed.Lists
	return part, err
}

func (o *keyedFunction[K, Out, P]) EndInput() error {
	if err := o.Keyed.EndInput(); err != nil {
		return err
	}
	return o.function.EndInput()
}

func (o *keyedFunction[K, Out, P]) Close() error { return o.CloseAfter(o.function.Close) }
