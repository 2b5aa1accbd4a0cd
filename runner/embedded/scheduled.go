package embedded

import "sync/atomic"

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
			a.coordinator.Suspend()
		}
	}
}
