package embedded

import (
	"errors"
	"sync/atomic"
)

// suspendWhenCaughtUp returns the function that each task of a scheduled run calls once, when it has processed the
// backlog. The last call suspends the attempt. Unlike after Job.Suspend, a failure during that stop is a failure of the job.
func (a *attempt) suspendWhenCaughtUp() func() {
	var behind atomic.Int64
	for _, s := range a.master.Plan().Stages {
		behind.Add(int64(s.Parallelism))
	}
	return func() {
		if behind.Add(-1) == 0 {
			a.job.log.Info("the job has caught up with its input, and stops with a final snapshot")
			a.caughtUp.Store(true)
			a.coordinator.Suspend()
		}
	}
}

var errInterrupted = errors.New("the run was stopped before it had caught up with its input, " +
	"so its output is incomplete; run the same command again")

// reportInterruption is called when the job has ended without an error. It returns the error of a scheduled run that
// must not count as a success.
func (j *Job) reportInterruption() error {
	j.mu.Lock()
	interrupted := j.stopped && !j.caughtUp.Load()
	j.mu.Unlock()
	switch {
	case interrupted && j.graph.FailsIfInterrupted:
		return errInterrupted
	case interrupted && j.graph.ScheduledRun:
		j.log.Warn(errInterrupted.Error() + ", and set execution.fail-if-interrupted to let a scheduler do that")
	}
	return nil
}
