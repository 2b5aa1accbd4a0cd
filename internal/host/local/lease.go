package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/lease"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// fenceCheckEvery is how often a process that has lost the lease reads the ledger.
	fenceCheckEvery = 2 * time.Second
	// fenceCheckLimit is the deadline of a read of the attempt's ledger, which delays its checkpoints.
	fenceCheckLimit = 30 * time.Second
)

// jobLease takes the place of the directory's lock on a storage at a URL. Only the goroutine of
// Job.run calls await, seize and release.
type jobLease struct {
	job   *Job
	blobs storage.Blobs
	lease *lease.Lease
	// ctx has the job's values but does not end with the job's context, because a canceled job keeps
	// the lease while it commits.
	ctx    context.Context
	cancel context.CancelFunc
	// held is nil until the lease is taken. It is closed when the goroutine of hold has ended.
	held chan struct{}
}

func newJobLease(ctx context.Context, j *Job, blobs storage.Blobs) *jobLease {
	l := &jobLease{job: j, blobs: blobs, lease: lease.New(lease.Config{
		Blobs: blobs, Job: j.graph.Job, Process: j.process, Host: hostname(), PID: os.Getpid(), Logger: j.log,
	})}
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return l
}

// await waits until the lease is free, and takes it. It returns errSuspended if the job is suspended
// first.
func (l *jobLease) await(ctx context.Context) error {
	j := l.job
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := j.onInterrupt(func() { cancel(errSuspended) }); err != nil {
		return err
	}
	j.setPhase(observe.Starting, nil)
	// A job with periodic checkpoints begins a new one within this time.
	var silence time.Duration
	if c := j.opts.Checkpoint; c.Interval > 0 {
		silence = c.Interval + c.Timeout
	}
	waited := false
	err := l.lease.Await(ctx, silence, &j.turn, func(holder string) {
		waited = true
		j.beginStandby(ctx, l.blobs, holder, j.opts.Checkpoint.Dir,
			fmt.Errorf("job %q is in use by another process (%s)", j.graph.Job, holder))
	})
	if err != nil {
		return err
	}
	l.hold()
	if waited {
		j.endStandby()
	}
	return nil
}

// seize takes the lease from any other process, unless this process has already taken it.
func (l *jobLease) seize(ctx context.Context) error {
	if l.held != nil {
		return nil
	}
	if err := l.lease.Seize(ctx); err != nil {
		return err
	}
	l.hold()
	return nil
}

// hold starts the goroutine that keeps the lease until release is called, whatever the attempts do.
func (l *jobLease) hold() {
	l.held = make(chan struct{})
	go func() {
		defer close(l.held)
		// The ledger alone ends a process. Two processes may take the lease and claim the job in opposite
		// orders, and a process may take the lease and never claim the job.
		var suspected, fenced bool
		lost := l.lease.Hold(l.ctx, func() {
			// A holder that is fenced keeps the standbys waiting. A job without a standby saves the read,
			// and learns of a newer claim at its next checkpoint.
			switch {
			case fenced || !l.job.opts.Standby:
			case suspected:
				suspected, fenced = false, l.endIfFenced(nil)
			default:
				// The claim may be from a successor that has just taken the lease. Hold then returns before
				// the next call, with an error that names the successor.
				suspected = errors.Is(l.checkLedger(), recovery.ErrFenced)
			}
		})
		if lost == nil || fenced {
			return
		}
		l.job.log.Warn("this process ends as soon as the other process has claimed the job", "reason", lost)
		for !l.endIfFenced(lost) {
			if !backoff.Sleep(l.ctx, fenceCheckEvery) {
				return
			}
		}
	}()
}

// endIfFenced ends the job if the ledger has a newer claim, and reports whether it has done so. lost is
// the error of Hold, or nil. A failed read counts as no claim, because the next checkpoint reads the
// ledger too and reports the failure.
func (l *jobLease) endIfFenced(lost error) bool {
	err := l.checkLedger()
	if !errors.Is(err, recovery.ErrFenced) {
		return false
	}
	if lost != nil && l.job.opts.Standby {
		err = fmt.Errorf("%w: %w, because this process was paused or could not reach the storage, or because that process was started without --standby; "+
			"start this process again to make it the standby", recovery.ErrFenced, lost)
	}
	l.job.fence(err)
	return true
}

// checkLedger returns recovery.ErrFenced if the job must end. It leaves an attempt that is starting
// alone: that attempt reads the ledger itself, and its claim may be about to fence the other process.
func (l *jobLease) checkLedger() error {
	a, restarting := l.job.attemptOrRestart()
	if a == nil && (!restarting || !l.job.opts.Standby) {
		return nil
	}
	// Superseded does not take the lock of the attempt's ledger, so it delays no checkpoint.
	if superseded, err := l.lease.Superseded(l.ctx); !superseded {
		return err
	}
	if a != nil {
		return a.stillNewest(l.ctx)
	}
	if _, restarting = l.job.attemptOrRestart(); restarting {
		return recovery.ErrFenced
	}
	return nil
}

// attemptOrRestart returns the running attempt or nil, and whether the job is waiting to restart.
func (j *Job) attemptOrRestart() (running *attempt, restarting bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.current, j.phase == observe.Restarting
}

// release stops keeping the lease, and lets a standby start at once.
func (l *jobLease) release() {
	l.cancel()
	if l.held == nil {
		return
	}
	<-l.held
	if err := l.lease.Release(context.WithoutCancel(l.ctx)); err != nil {
		l.job.log.Warn("could not release the lease: a standby starts only when the lease has expired", "error", err)
	}
}

// fence ends the job with err and prevents a restart. The attempt ends as after a failure, because a
// cancellation could delete checkpoints that the other process needs.
func (j *Job) fence(err error) {
	j.mu.Lock()
	j.fenced = err
	a, endStart := j.current, j.endStart
	j.mu.Unlock()
	switch {
	case a != nil:
		a.fail(err)
	case endStart != nil:
		endStart()
	}
}

// fenceError returns the error that was passed to fence, or nil.
func (j *Job) fenceError() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.fenced
}
