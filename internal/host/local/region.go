package local

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/host/exchange"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/state"
)

// region is a part of the job that exchanges no records with the rest, like Flink's pipelined
// region. A failed region can restart from the newest checkpoint while the other regions and the
// enumerators keep running.
type region struct {
	coord.Region
	attempt *attempt
	// restartsAlone is true if the region may restart within the attempt. It is set before the
	// region runs.
	restartsAlone bool

	// regionRun is the current run. It is replaced only while no goroutine of the region's subtasks
	// is running.
	*regionRun
	running sync.WaitGroup
}

// regionRun is one run of a region, from its start or restart to its end.
type regionRun struct {
	region *region
	ctx    context.Context
	cancel context.CancelCauseFunc
	failed sync.Once
	// failure is the first error that does not merely repeat the end of the attempt, or nil.
	failure atomic.Pointer[error]
}

// makeRegions divides the subtasks of the plan into regions.
func (a *attempt) makeRegions() {
	for i, tasks := range a.master.Plan().Regions() {
		r := &region{Region: coord.Region{ID: i}, attempt: a}
		for _, t := range tasks {
			r.Tasks = append(r.Tasks, stage.TaskID{Stage: t.Stage.ID, Subtask: t.Subtask})
		}
		a.regions = append(a.regions, r)
		r.renew()
	}
}

// replaceableStages returns the IDs of the stages that have a subtask in a region that restarts alone.
func (a *attempt) replaceableStages() map[string]bool {
	stages := map[string]bool{}
	for _, r := range a.regions {
		for _, t := range r.Tasks {
			stages[t.Stage] = stages[t.Stage] || r.restartsAlone
		}
	}
	return stages
}

// wire builds the subtasks of the region's current run and puts them into out.
func (r *region) wire(out *wiring, from *worker.Restored) error {
	ctx := r.ctx
	producers := map[stage.TaskID]*exchange.Producer{}
	return wirer{
		worker: r.attempt.worker, from: from, reporter: reporter{r.attempt, r.regionRun}, paced: true, check: r.attempt.wireCheck,
		newQueue: func(producer, consumer *worker.SubtaskConfig, width int) queue {
			if producers[producer.ID] == nil {
				producers[producer.ID] = &exchange.Producer{Waker: producer.Waker}
				producer.Room = producers[producer.ID]
			}
			return exchange.New(producers[producer.ID], consumer.Intake, width, ctx.Done())
		},
	}.wire(ctx, r.Tasks, out)
}

// permitRestarts marks the regions that may restart within the attempt. A region with a committer
// may not, because its transactions belong to the attempt. In a scheduled run no region may, because
// the attempt counts the tasks that have caught up.
func (a *attempt) permitRestarts() {
	if _, never := a.opts.Restart.(checkpoint.None); never || a.opts.Failover != FailoverRegion || len(a.regions) == 1 || a.job.graph.ScheduledRun {
		return
	}
	for _, r := range a.regions {
		r.restartsAlone = true
		for _, t := range r.Tasks {
			for _, n := range a.stages[t.Stage].Nodes {
				r.restartsAlone = r.restartsAlone && !a.master.HasCommitter(n.ID)
			}
		}
	}
}

// renew begins a new run of the region.
func (r *region) renew() {
	r.regionRun = &regionRun{region: r}
	r.ctx, r.cancel = context.WithCancelCause(r.attempt.ctx)
}

// fail ends the run, or the whole attempt if the region cannot restart on its own. Only the first
// error is kept.
func (l *regionRun) fail(err error) {
	if !errors.Is(err, errDone) && !errors.Is(err, context.Canceled) {
		l.failure.CompareAndSwap(nil, &err)
	}
	l.failed.Do(func() {
		a := l.region.attempt
		diskFailed := errors.Is(err, heap.ErrTier) // Only a new attempt gets a new local directory.
		if !l.region.restartsAlone || diskFailed || a.ctx.Err() != nil || recovery.Fatal(err) || errors.Is(err, state.ErrIncompatible) || a.master.LimitsFailures() {
			a.fail(err)
			return
		}
		a.coordinator.RegionFailed(l.region.Region, err)
		l.cancel(err)
	})
}

// warnOfFailedRegions logs the failures that a stop without a snapshot has overtaken. Such a stop waits for no task, so
// it succeeds while a failed task still closes its operators. Call it after the regions have ended.
func (a *attempt) warnOfFailedRegions() {
	for _, r := range a.regions {
		if failure := r.failure.Load(); failure != nil {
			a.job.log.Warn("a part of the job failed before or during the stop", "error", *failure)
		}
	}
}

// Run runs the tasks of the region until the attempt ends, and restarts them after failures as the
// restart strategy allows.
func (r *region) Run(ctx context.Context) error {
	for {
		began := time.Now()
		err := r.work()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := r.restart(ctx, began, err); err != nil {
			return err
		}
	}
}

// work runs the region's subtasks once, waits for them and for their snapshot writers, and returns
// the cause of their end.
func (r *region) work() error {
	w := r.attempt.wiring.Load()
	for _, t := range r.Tasks {
		task := w.task(t)
		r.running.Go(func() {
			defer r.attempt.liveTasks.add(t)()
			supervise(r.ctx, task.Run, r.fail)
		})
	}
	r.running.Wait()
	for _, t := range r.Tasks {
		w.task(t).WaitForSnapshots()
	}
	return context.Cause(r.ctx)
}

// restart replaces the failed subtasks with subtasks restored from the newest checkpoint. An error
// ends the attempt.
func (r *region) restart(ctx context.Context, began time.Time, failure error) error {
	a := r.attempt
	a.job.recorder.RegionFailed(redact.Error(failure))
	a.job.event(Event{Kind: RegionFailed, Attempt: a.number(), Err: failure})
	id, err := a.coordinator.RegionStopped(ctx, r.Region)
	if err != nil {
		return err // the attempt fails instead, so the restart strategy counts the failure once
	}
	delay, ok := a.job.restartAfter(began)
	if !ok {
		return failure
	}
	a.job.log.Warn("a region of the job failed, restarting it", "region", r.ID, "tasks", len(r.Tasks), "delay", delay, "error", failure)
	if !backoff.Sleep(ctx, delay) {
		return context.Cause(ctx)
	}
	from, err := a.master.RestoredAt(ctx, id)
	if err != nil {
		return fmt.Errorf("restart of a region that failed with %w: %w", failure, err)
	}
	if err := r.replace(ctx, from, id); err != nil {
		return err
	}
	a.job.restarted()
	a.job.recorder.RegionRestarted()
	a.job.event(Event{Kind: RegionRestarted, Attempt: a.number(), Checkpoint: id})
	a.coordinator.RegionRestarted(r.Region)
	return nil
}

// replace builds new subtasks from checkpoint id, and installs them in the master and in
// the attempt's wiring.
func (r *region) replace(ctx context.Context, from *worker.Restored, id int64) error {
	a := r.attempt
	a.rewiring.Lock()
	defer a.rewiring.Unlock()
	r.renew()
	next := a.wiring.Load().clone()
	if err := r.wire(next, from); err != nil {
		return err
	}
	if err := a.master.Replace(ctx, a.wireCheck.links(next.links(r.Tasks), a.stages), from, id); err != nil {
		return err
	}
	a.wiring.Store(next)
	return nil
}
