package running

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// fold is the state of a running operator in one subtask. Its functions use the current key.
type fold struct {
	// add folds a record into the state, and reports whether the key has a new result.
	add func(v erased.Ref) (changed bool, err error)
	// emit emits the key's result, if there is one. If added is true, the call directly follows an add that
	// has returned true.
	emit func(key erased.Ref, at int64, added bool) error
}

// env is what a fold is created with.
type env struct {
	registry *state.Registry
	out      *stage.Emitter
	// options are those of the state, including the time to live if it applies.
	options []state.Option
	// skipped is the number of values that the fold has left out and the operator has not reported.
	skipped int64
	// latest is the variable for the value after the last add, if the fold has called useLatest. latestIsStored is true
	// if it has the value of the current key before an add. recent is nil if that is never so.
	latest         erased.Ref
	latestIsStored bool
	recent         *recentValues
}

const pendingState = "pending"

// add adds a running operator to the job. migration is as in operator.Evolution, and stored holds the
// options of the state.
func add(c *declare.Call, out *erased.Type, migration string, stored []state.Option, newFold func(*env) fold) declare.Stream {
	ttl := takeTimeToLive(c)
	c.Total = ttl == nil
	c.Keyed(out, func() operator.Stateful { return &runningOp{newFold: newFold, stored: stored, ttl: ttl} })
	c.ForgetOnRequest()
	c.Factory.SetEvolution(operator.Evolution{Migration: migration})
	c.Factory.CloseSides("the operator has no side outputs")
	return c.Add()
}

type runningOp struct {
	operator.Keyed
	newFold     func(*env) fold
	stored, ttl []state.Option
	env         env
	fold        fold
	// pending is the event time of a result that has not been emitted yet. It is declared only if defers is
	// true, so that other jobs do not pay for it.
	pending state.Value[int64]
	defers  bool
	// notNumbers reports the values that are left out. It is nil before the first.
	notNumbers *stage.Tally
	_          stage.Padding
}

func (o *runningOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.defers = true
	if o.Context != nil {
		// The states depend on the run, so they are not compared with those that the job has declared.
		r = (*state.Registry)(cell.NewRegistry(o.Context.Operator).Bind(&o.Cursor))
		o.defers = defers(o.Context)
		// On the wall clock, a key that expired would lose a result that has not been emitted. In event time, only a
		// watermark removes a key, and batch mode has none.
		if o.Context.Batch && !cell.Collect(o.ttl).TTL.EventTime {
			o.ttl = nil
		}
	}
	o.env = env{registry: r, out: o.Main, options: slices.Concat(o.stored, o.ttl)}
	o.fold = o.newFold(&o.env)
	if o.defers {
		state.ProcessingTimers(r)
		o.pending = state.ValueIn[int64](r, pendingState)
	}
	o.In[0].Receive, o.OnTimer = o.receive, o.onTimer
	return operator.RegistryStates(r), nil
}

// defers reports whether keys can have results that have not been emitted yet.
func defers(c *stage.Context) bool {
	return c.Batch || c.Restore != nil && slices.ContainsFunc(c.Restore.States, func(s snapshot.State) bool {
		return s.Name == pendingState || s.Kind == string(entry.ProcessingTimers)
	})
}

func (o *runningOp) receive(rows *stage.Rows) error {
	if err := o.BeginBatch(rows, rows.Times); err != nil {
		return err
	}
	recent := o.env.recent
	for i, ts := range rows.Times {
		o.Tick(i)
		o.Seek(i)
		if recent != nil {
			o.env.latest, o.env.latestIsStored = recent.find(&o.Keyed, rows.Hashes[i])
		}
		changed, err := o.add(rows.Val(i))
		if recent != nil && changed && err == nil {
			recent.keep(&o.Keyed, rows.Hashes[i])
		}
		if o.env.skipped != 0 {
			o.reportSkipped(ts)
		}
		switch {
		case err != nil || !changed:
		case o.Context.Batch:
			err = o.postpone(ts)
		default:
			err = o.emit(rows.Key(i), ts, true)
		}
		if err != nil {
			return o.FailKey(err)
		}
	}
	if recent != nil {
		recent.clear()
	}
	o.EndBatch()
	return o.Main.Err()
}

// add folds a record into the current key. A fold without checks changes no state before its function
// has returned, so its failures can be diverted here.
func (o *runningOp) add(v erased.Ref) (changed bool, err error) {
	c := o.Context
	if c.Failures.Checks[0].Run != nil {
		return o.fold.add(v)
	}
	if !c.Diverts() {
		c.Current.InTry = true
		changed, err = o.fold.add(v)
		c.Current.InTry = err != nil
		return changed, err
	}
	err = c.Try(func() error {
		added, err := o.fold.add(v)
		changed = added && err == nil
		return err
	})
	return changed, err
}

// postpone marks the current key as pending, with the greatest event time so far.
func (o *runningOp) postpone(ts int64) error {
	latest, ok, err := o.pending.Lookup()
	if err != nil || ok && latest >= ts {
		return err
	}
	if !ok {
		o.SetTimer(entry.ProcessingTime, 0)
	}
	return o.pending.Set(ts)
}

func (o *runningOp) emit(key erased.Ref, ts int64, added bool) error {
	err := o.fold.emit(key, ts, added)
	if err == nil && o.defers {
		return o.pending.Clear()
	}
	return err
}

func (o *runningOp) onTimer(key erased.Ref, _ entry.Domain, _ int64) error {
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
func (o *runningOp) Advance(wm int64, budget int) (more bool, err error) {
	if o.defers && !o.Context.Batch {
		if more, err = o.ProcessingTime(0, budget); more || err != nil {
			return more, err
		}
	}
	return o.Keyed.Advance(wm, budget)
}

// reportSkipped counts and logs the values that the fold has left out.
func (o *runningOp) reportSkipped(ts int64) {
	if o.notNumbers == nil {
		o.notNumbers = o.Context.Tally(health.NotANumber)
	}
	o.notNumbers.Add(o.env.skipped, func() (string, string) {
		return operator.DescribeRecord(o.Context, o.CurrentKey(), ts), "the operator leaves out values that are not numbers"
	})
	o.env.skipped = 0
}
