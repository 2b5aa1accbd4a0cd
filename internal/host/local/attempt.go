package local

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/state"
)

// errDone ends the tasks of an attempt that has finished or was suspended.
var errDone = errors.New("done")

// attempt is one run of the job between restarts. It joins a master and a worker in
// this process, and runs them until the job ends or something fails.
type attempt struct {
	job   *Job
	opts  Options
	blobs storage.Blobs
	// caughtUp is true once all tasks of a scheduled run have processed the backlog.
	caughtUp atomic.Bool

	master *master.Master
	reader *download.Reader
	// prepare sets the following fields before any task runs.
	worker      *worker.Worker
	coordinator *coord.Coordinator
	wiring      atomic.Pointer[wiring]
	stages      map[string]*graph.Stage
	regions     []*region
	// rewiring is held by a region while it replaces the wiring.
	rewiring sync.Mutex
	// now is the wall clock of the tasks, in milliseconds.
	now func() int64
	// wireCheck is nil without Options.CheckWire.
	wireCheck *wireCheck

	// ctx is the context of everything that runs. It ends some time after parent.
	parent, ctx context.Context
	cancel      context.CancelCauseFunc
	running     sync.WaitGroup

	// progress and liveTasks show what a stop is waiting for.
	progress  storageProgress
	liveTasks activeSet[stage.TaskID]
}

// newAttempt returns an attempt that follows the attempt with the number after, or
// the first attempt of this process if after is 0.
func newAttempt(j *Job, o Options, blobs storage.Blobs, after int64) *attempt {
	a := &attempt{job: j, opts: o, blobs: blobs, now: j.now}
	if j.batch { // processing time does not advance in batch mode
		start := j.now()
		a.now = func() int64 { return start }
	}
	if o.CheckWire {
		a.wireCheck = &wireCheck{j.graph, a.fail}
	}
	a.reader = worker.NewReader(o.lsmConfig(), j.log)
	a.master = master.New(master.Config{
		Graph: j.graph, Plan: o.planOptions(), Checkpoint: o.Checkpoint, Reader: a.reader, ResolvedStarts: j.starts,
		Start:   j.startOptions(o, blobs, after, a.openPath),
		Observe: a.progress.observe, OpenDir: a.openDir, OnEvent: a.coordinatorEvent, Count: j.m.count, Logger: j.log,
		OnFailure: func(err error) { a.cancel(err) },
	})
	return a
}

// startOptions returns the options for the recovery of the attempt that follows the attempt after.
func (j *Job) startOptions(o Options, blobs storage.Blobs, after int64,
	openPath func(string) (storage.Blobs, string, error),
) recovery.StartOptions {
	return recovery.StartOptions{
		Blobs: blobs, RestorePath: o.RestorePath, OpenPath: openPath,
		Claim: o.Claim, Rewind: o.Rewind, Fresh: o.Fresh, Nth: o.Nth, AcceptLoss: o.AcceptLoss,
		After: after, Host: hostname(), PID: os.Getpid(), Process: j.process, Now: wallMillis, Logger: o.Logger,
		ReadThrough: j.localCopy.Load().Reading, Standby: j.standbyOptions(),
	}
}

// number returns the number of the attempt, or 0 if the ledger has not recorded it.
func (a *attempt) number() int64 {
	if recorded := a.master.Attempt(); recorded != nil {
		return recorded.Number
	}
	return 0
}

// openPath opens the snapshot at a path that the user or the ledger names.
func (a *attempt) openPath(path string) (storage.Blobs, string, error) {
	return recovery.OpenPath(a.ctx, a.job.opener)(path)
}

// run runs the attempt, and returns nil if the job has finished or was suspended. starting is
// derived from parent. If it ends before the tasks run, the attempt ends at once.
func (a *attempt) run(parent, starting context.Context) (err error) {
	a.parent = parent
	a.ctx, a.cancel = context.WithCancelCause(context.WithoutCancel(parent))
	defer a.cancel(nil)
	stop := context.AfterFunc(starting, func() { a.cancel(context.Cause(starting)) })
	defer stop()
	defer a.close()
	err = a.master.CheckStart(a.ctx)
	if err == nil {
		err = a.job.probe(a.ctx, a.blobs)
	}
	if err == nil {
		err = a.master.Recover(a.ctx)
	}
	if err == nil {
		err = worker.Guard(a.prepare)
	}
	switch {
	case !stop():
		return context.Cause(starting)
	case err != nil:
		return a.master.Explain(parent, err)
	}
	return a.master.Explain(parent, a.work())
}

// openDir opens the directory below which a savepoint is written.
func (a *attempt) openDir(path string) (storage.Blobs, error) {
	blobs, err := a.job.opener.Open(a.ctx, path)
	if err != nil {
		return nil, err
	}
	return a.progress.observe(blobs), nil
}

// prepare builds the subtasks of all regions and connects them to the master.
func (a *attempt) prepare() (err error) {
	killpoint.Reach("tasks.make")
	w := newWiring(a.master.Plan())
	a.stages = w.stages
	a.makeRegions()
	a.permitRestarts()
	if a.worker, err = worker.New(a.workerConfig()); err != nil {
		return err
	}
	for _, r := range a.regions {
		if err := r.wire(w, a.master.Restored()); err != nil {
			return err
		}
	}
	a.wiring.Store(w)
	sources, replaceable := map[string]master.Source{}, a.replaceableStages()
	for id, f := range w.frontiers {
		sources[id] = master.Source{
			Config: w.task(stage.TaskID{Stage: id}).Contexts[0].Config(), Metrics: w.enumeratorMetrics[id], Frontier: f,
			Replaceable: replaceable[id],
		}
	}
	err = a.master.Connect(a.wireCheck.links(w.links(w.ids), a.stages), sources)
	a.coordinator = a.master.Coordinator()
	return err
}

func (a *attempt) workerConfig() worker.Config {
	o, recorded := a.opts, a.master.Attempt()
	c := worker.Config{
		Job: a.job.graph.Job, Lineage: recorded.Lineage, Attempt: recorded.Number, Plan: a.master.Plan(),
		Checkpoint: o.Checkpoint,
		Batch:      a.job.batch, Now: a.now, Pool: a.job.pool, Logger: a.job.log, OperatorLogger: o.Logger,
		Blobs: a.progress.observe(a.blobs), FirstCheckpoint: recorded.NextID, PublishFrom: recorded.Reprocess.PublishFrom,
		OnDiskWork: func() func() { return a.progress.assume(o.Checkpoint.Timeout) }, OnCaughtUp: a.suspendWhenCaughtUp(),
	}
	c.LSM, c.Reader = o.lsmConfig(), a.reader
	c.LocalCopy = a.job.localCopy.Load()
	return c
}

// close begins to remove the local state, and closes the committers.
func (a *attempt) close() {
	defer a.master.Close()
	defer a.reader.Release()
	if a.worker != nil {
		a.job.removing.Go(a.worker.Close)
	}
}

// work runs the tasks, the enumerators and the coordinator until the job ends or the attempt fails.
// It returns after all of them have ended.
func (a *attempt) work() error {
	a.job.begin(a) // first, because a caller that sees a task's output may request a snapshot
	killpoint.Reach("tasks.start")
	a.reportStart()
	for _, r := range a.regions {
		a.spawn(r.Run)
	}
	killpoint.Reach("tasks.started")
	a.master.StartEnumerators(a.spawn)
	if a.job.lease == nil {
		a.spawn(a.watchFence)
	}
	canceled := make(chan struct{})
	stop := context.AfterFunc(a.parent, func() {
		defer close(canceled)
		a.cancelGracefully()
	})
	err := a.coordinator.Run(a.ctx)
	a.cancel(errDone)
	if !stop() {
		<-canceled
	}
	a.discardUnfinished() // a blocked task must not delay deleting the files of the others
	a.running.Wait()
	a.discardUnfinished()
	cause := context.Cause(a.ctx)
	if err != nil {
		return cause // the first error, which may be a task's
	}
	if !errors.Is(cause, errDone) {
		a.job.log.Warn("a component failed after the job had already ended", "attempt", a.number(), "error", cause)
	}
	return a.reportOutcome(a.coordinator.Status().Outcome)
}

// reportStart records and announces that the attempt runs. It must precede the start of the regions: observers take
// Started to mean that no region is down, and a region can fail on its first record.
func (a *attempt) reportStart() {
	recorded := a.master.Attempt()
	a.job.m.recordRestore(recorded)
	a.job.recorder.AttemptRuns(a.number(), observe.RestoredPath(recorded))
	var from int64
	if recorded.Restored != nil {
		from = recorded.Restored.ID
	}
	a.job.event(Event{Kind: Started, Attempt: a.number(), Checkpoint: from})
	a.job.log.Debug("running", "attempt", a.number())
}

// discardTimeout bounds one call of discardUnfinished, which delays a restart.
const discardTimeout = 10 * time.Second

// discardUnfinished deletes the files of the snapshots that the end of the attempt
// has interrupted.
func (a *attempt) discardUnfinished() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(a.ctx), discardTimeout)
	defer cancel()
	a.coordinator.DiscardUnfinished(ctx)
}

// reportOutcome emits the event for the way in which the job ended. For a canceled job it returns
// the cause instead.
func (a *attempt) reportOutcome(o recovery.Outcome) error {
	kind := Finished
	switch o {
	case recovery.Canceled:
		return context.Cause(a.parent)
	case recovery.Stopped:
		kind = Suspended
		a.job.markStopped()
		if h := a.master.Handover(); h != nil {
			a.job.recorder.Stopped(h)
			a.job.log.Info("the job has stopped", "published", h.Message)
		} else {
			a.warnOfFailedRegions()
		}
	}
	a.job.event(Event{Kind: kind, Attempt: a.number()})
	return nil
}

// cancelGrace is how long a canceled job may take to commit the output of completed checkpoints.
// The next attempt commits whatever remains.
const cancelGrace = 10 * time.Second

// cancelGracefully cancels the coordinator when the caller's context has ended, and ends the
// attempt if it is still running after cancelGrace.
func (a *attempt) cancelGracefully() {
	a.coordinator.Cancel()
	if !backoff.Sleep(a.ctx, cancelGrace) {
		return
	}
	a.cancel(context.Cause(a.parent))
}

// spawn runs a component on a new goroutine. An error of the component ends the attempt.
func (a *attempt) spawn(run func(context.Context) error) {
	a.running.Go(func() { supervise(a.ctx, run, a.fail) })
}

// supervise calls run and passes its error to fail. It passes errGoexit if run exits the goroutine.
func supervise(ctx context.Context, run func(context.Context) error, fail func(error)) {
	err := errGoexit
	defer func() {
		if err != nil {
			fail(err)
		}
	}()
	err = run(ctx)
}

// fail ends the attempt. Only the first error is kept. Incompatible state is fatal, because the
// next attempt would restore the same state.
func (a *attempt) fail(err error) {
	if errors.Is(err, state.ErrIncompatible) {
		err = recovery.AsFatal(err)
	}
	a.cancel(err)
}

// errGoexit is the error of a component whose code called runtime.Goexit, as testing.T.FailNow
// does.
var errGoexit = errors.New("code of the job ended its goroutine (runtime.Goexit)")
