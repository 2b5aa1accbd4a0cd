package local

import (
	"context"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/standby"
	"github.com/weirstream/weir/internal/storage"
)

// beginStandby reports that the job waits for the process holder, and begins to check and copy its checkpoints in
// blobs. held describes that process too.
func (j *Job) beginStandby(ctx context.Context, blobs storage.Blobs, holder, dir string, held error) {
	j.log.Info("standing by: the job starts here when the process that runs it has ended", "holder", holder, "dir", dir)
	check := standby.NewCheck(standby.Config{
		Blobs: blobs, Job: j.graph.Job, Interval: j.opts.Checkpoint.Interval, Logger: j.log,
		Preview: func(ctx context.Context) (*recovery.Outlook, error) { return j.preview(ctx, blobs) },
	})
	j.check.Store(check) // This precedes the phase, so that no probe finds a standby without a verdict.
	j.turn = standby.Turn{Check: check, Copy: j.localCopy.Load(), Logger: j.log}
	j.localCopy.Load().Follow(ctx, j.opts.Checkpoint.Interval)
	ctx, j.endCheck = context.WithCancel(ctx)
	j.checking.Go(func() { check.Run(ctx) })
	j.setPhase(observe.StandingBy, nil)
	j.event(Event{Kind: StandingBy, Err: held})
}

// preview predicts the recovery of the first attempt.
func (j *Job) preview(ctx context.Context, blobs storage.Blobs) (*recovery.Outlook, error) {
	start := j.startOptions(j.opts, blobs, 0, recovery.OpenPath(ctx, j.opener))
	return master.New(master.Config{Graph: j.graph, Plan: j.opts.planOptions(), Start: start}).Preview(ctx)
}

// standbyOptions returns recovery.StartOptions.Standby.
func (j *Job) standbyOptions() *recovery.Standby {
	if !j.opts.Standby {
		return nil
	}
	check := j.check.Load()
	return &recovery.Standby{Waited: check != nil, Since: check.FirstAttempt()}
}

// endStandby reports that the wait is over.
func (j *Job) endStandby() {
	j.log.Info("the process that ran the job has ended: starting")
	j.setPhase(observe.Starting, nil)
	j.event(Event{Kind: TakingOver})
}

// stopWatchingLeader ends the goroutines of beginStandby, if there are any.
func (j *Job) stopWatchingLeader() {
	if j.endCheck != nil {
		j.endCheck()
	}
	j.localCopy.Load().StopFollowing()
	j.checking.Wait()
}
