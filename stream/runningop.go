package stream

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// This file holds the operator that Reduce, RunningAggregate and RunningTop share.
//
// In streaming mode it emits a key's result after each record. In batch mode it only marks the key
// as pending, and a processing-time timer at time 0 emits the result. Batch mode fires that timer
// at the end of the input. If the job is restored in streaming mode, the timer is due immediately.

// runningFold is the state of a running operator in one subtask. Its methods use the current key.
type runningFold[K comparable, In, Out any] interface {
	// Add folds v into the state, and reports whether the key has a new result.
	Add(v *In) (changed bool, err error)
	// Result stores the key's result in out, and reports whether there is one. If added is true,
	// the call directly follows an Add that has returned true.
	Result(key K, out *Out, added bool) (ok bool, err error)
}

// runningEnv is what a runningFold is created with.
type runningEnv struct {
	registry *state.Registry
	// ttl holds the options for the time to live, if it applies.
	ttl []state.Option
	// skipped is the number of values that the fold has left out and the operator has not reported.
	skipped int64
	// counter and drops report these values. They are nil before the first.
	counter *atomic.Int64
	drops   *health.Drops
}

const runningPendingState = "pending"

// runningPending declares the event time of a result that has not been emitted yet, and its timer.
func runningPending(r *state.Registry) state.Value[int64] {
	state.ProcessingTimers(r)
	return state.ValueIn[int64](r, runningPendingState)
}

// runningNode returns the node of a running operator.
func runningNode(id, kind string, inputs []graph.Edge) *graph.Node {
	return &graph.Node{ID: id, Kind: kind, Role: graph.Operator, Stateful: true, Keyed: true, Inputs: inputs, Options: map[string]string{}}
}

// addRunning adds a running operator to the job.
func addRunning[K comparable, In, Out any](j *Job, set *settings, newFold func(*runningEnv) runningFold[K, In, Out]) Stream[Out] {
	ttl := set.takeTimeToLive()
	declared := state.NewRegistry(set.Node.ID)
	newFold(&runningEnv{registry: declared, ttl: ttl})
	runningPending(declared)
	if err := declared.Err(); err != nil {
		j.failf(set.Site, "%w", err)
	}
	f := operator.NewKeyedFactory(operator.RegistryStates(declared), func(sides operator.Sides) operator.KeyedOperator[K] {
		return &runningOp[K, In, Out]{Outputs: operator.NewOutputs[Out](sides), newFold: newFold, env: runningEnv{ttl: ttl}}
	})
	e := operator.Evolution{Migration: migrateRecords}
	if _, aggregates := set.Options["aggregate"]; aggregates {
		e.Migration = migrateAccumulator
	}
	f.SetEvolution(e)
	f.AcceptSide = runningRefuseSide
	set.Body = f
	return from[Out](j, j.add(set.Node))
}

type runningOp[K comparable, In, Out any] struct {
	operator.Keyed[K]
	operator.Outputs[Out]
	newFold func(*runningEnv) runningFold[K, In, Out]
	env     runningEnv
	fold    runningFold[K, In, Out]
	// pending is declared only if defers is true, so that other jobs do not pay for it.
	pending state.Value[int64]
	defers  bool
	// out receives each result. It is a field so that it is not allocated for each record.
	out Out
}

func (o *runningOp[K, In, Out]) Input() any { return o }

func (o *runningOp[K, In, Out]) Open(c *stage.Context) error {
	r := state.NewRegistry(c.Operator).Bind(&o.Cursor)
	if o.env.registry = r; c.Batch {
		o.env.ttl = nil // A key that expired would lose a result that has not been emitted.
	}
	o.fold = o.newFold(&o.env)
	if o.defers = runningDefers(c); o.defers {
		o.pending = runningPending(r)
	}
	o.Main.CountInto(&c.Metrics.RecordsOut)
	return o.OpenKeyed(c, operator.KeyedConfig[K]{States: operator.RegistryStates(r), OnTimer: o.onTimer})
}

// runningDefers reports whether keys can have results that have not been emitted yet.
func runningDefers(c *stage.Context) bool {
	return c.Batch || c.Restore != nil && slices.ContainsFunc(c.Restore.States, func(s snapshot.State) bool {
		return s.Name == runningPendingState || s.Kind == string(entry.ProcessingTimers)
	})
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (o *runningOp[K, In, Out]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	for i := range b.Vals {
		o.Tick(i)
		o.Seek(i)
		changed, err := o.add(&b.Vals[i])
		if o.env.skipped != 0 {
			o.env.reportSkipped(o.Context, o.Key, b.Times[i])
		}
		switch {
		case err != nil || !changed:
		case o.Context.Batch:
			err = runningPostpone(&o.Cursor, &o.pending, b.Times[i])
		default:
			err = o.emit(b.Keys[i], b.Times[i], true)
		}
		if err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	return o.Main.Err()
}

// add folds a record into the current key. A fold without checks changes no state before its function
// has returned, so its failures can be diverted here.
func (o *runningOp[K, In, Out]) add(v *In) (changed bool, err error) {
	c := o.Context
	if c.Failures.Checks[0] != nil {
		return o.fold.Add(v)
	}
	if !c.Diverts() {
		c.Current.InTry = true
		changed, err = o.fold.Add(v)
		c.Current.InTry = err != nil
		return changed, err
	}
	err = c.Try(func() error {
		added, err := o.fold.Add(v)
		changed = added && err == nil
		return err
	})
	return changed, err
}

// runningPostpone marks the current key as pending, with the greatest event time so far.
func runningPostpone(cursor *entry.Cursor, pending *state.Value[int64], ts int64) error {
	latest, ok, err := pending.Lookup()
	if err != nil || ok && latest >= ts {
		return err
	}
	if !ok {
		cursor.Timers.Set(entry.ProcessingTime, 0)
	}
	return pending.Set(ts)
}

func (o *runningOp[K, In, Out]) emit(key K, ts int64, added bool) error {
	ok, err := o.fold.Result(key, &o.out, added)
	if ok {
		o.Main.Emit(o.out, ts)
	}
	if err == nil && o.defers {
		return o.pending.Clear()
	}
	return err
}

func (o *runningOp[K, In, Out]) onTimer(key K, _ entry.Domain, _ int64) error {
	ts, ok, err := o.pending.Lookup()
	if ok {
		err = o.emit(key, ts, false)
	}
	if err != nil {
		return o.FailKey(err)
	}
	return nil
}

// Advance emits the pending results of an earlier run in batch mode before the first watermark.
func (o *runningOp[K, In, Out]) Advance(wm int64, budget int) (more bool, err error) {
	if o.defers && !o.Context.Batch {
		if more, err = o.ProcessingTime(0, budget); more || err != nil {
			return more, err
		}
	}
	return o.Keyed.Advance(wm, budget)
}

// reportSkipped counts and logs the values that the fold has left out.
func (e *runningEnv) reportSkipped(c *stage.Context, key func() string, ts int64) {
	if e.counter == nil {
		e.counter, e.drops = c.Metrics.Counter("valuesLeftOut"), health.DropsOf(c.Context, health.Skipped)
	}
	if e.drops.NeedsExample() {
		e.drops.SetExample(describeRecord(key(), ts), "the operator leaves out values that are not numbers")
	}
	e.counter.Add(e.skipped)
	e.drops.Add(e.skipped)
	e.skipped = 0
}

func runningRefuseSide(tag string) error {
	return fmt.Errorf("nothing is emitted to tag %q: the operator has no side outputs", tag)
}
