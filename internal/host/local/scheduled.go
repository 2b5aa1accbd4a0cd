package local

import (
	"fmt"
	"github.com/weirstream/weir/runner/embedded"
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

// reportInterruption is called when the job has ended without an error. It returns the error of a run that must not
// count as a success.
func (j *Job) reportInterruption() error {
	j.mu.Lock()
	interrupted := j.stopped && !j.caughtUp.Load()
	j.mu.Unlock()
	if !interrupted || !j.graph.FailsIfInterrupted {
		return nil
	}
	goal := "the end of its input"
	if j.graph.ScheduledRun {
		goal = "it had caught up with its input"
	}
	return fmt.Errorf("%w before %s, so its output is incomplete; run the same command again", embedded.ErrInterrupted, goal)
}
