package local

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/runner/embedded"
)

// DefaultStopTimeout is the default of Options.StopTimeout. With the time to abort,
// it stays below the 30 s after which Kubernetes kills a process by default.
const DefaultStopTimeout = 25 * time.Second

const (
	// abortGrace is how long an aborted attempt may take to end before Run returns
	// without it.
	abortGrace = 2 * time.Second
	// A wait is logged when it has lasted firstWaitReport, and then at the interval for a
	// stop or for a failed attempt.
	firstWaitReport       = 3 * time.Second
	stopReportInterval    = 5 * time.Second
	failureReportInterval = 30 * time.Second
)

// await returns the result of the job's goroutine. While the job is ending it logs
// what the job waits for, and it aborts a stop that has stalled.
func (j *Job) await(ctx context.Context, result <-chan error) error {
	interval := time.Second
	if timeout := j.opts.StopTimeout; timeout > 0 {
		interval = min(interval, max(timeout/5, time.Millisecond))
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var wait *endWait
	for {
		select {
		case err := <-result:
			return err
		case <-ticker.C:
		}
		a, stopping := j.stopRequested(ctx)
		if !stopping && (a == nil || a.ctx.Err() == nil) {
			wait = nil
			continue
		}
		if wait == nil || wait.attempt != a || wait.stopping != stopping {
			wait = newEndWait(a, stopping)
			continue
		}
		// Time is counted in ticks, so that a pause of the whole process is not a stall.
		wait.observe(interval)
		if timeout := j.opts.StopTimeout; stopping && timeout > 0 && wait.stalledFor() >= timeout {
			return j.abortStop(ctx, wait, result)
		}
		j.reportWait(wait)
	}
}

// stopRequested returns the running attempt, nil if there is none, and whether the
// job has been suspended, cancelled, or stopped with a savepoint.
func (j *Job) stopRequested(ctx context.Context) (a *attempt, stopping bool) {
	j.mu.Lock()
	a, stopping = j.current, j.suspended
	j.mu.Unlock()
	return a, stopping || ctx.Err() != nil || a != nil && a.coordinator.Status().Stop.Requested
}

func (j *Job) reportWait(w *endWait) {
	if w.waited < w.nextReport {
		return
	}
	if !w.stopping {
		w.nextReport = w.waited + failureReportInterval
		j.log.Warn("the attempt has ended, but the job cannot continue until its code returns", "for", w.describe(j.health),
			"waited", w.waited, "cause", context.Cause(w.attempt.ctx))
		return
	}
	w.nextReport = w.waited + stopReportInterval
	level := slog.LevelInfo
	if w.stalledFor() >= firstWaitReport {
		level = slog.LevelWarn
	}
	j.log.Log(context.Background(), level, "the stop is waiting", "for", w.describe(j.health),
		"waited", w.waited, "without_progress", w.stalledFor(), "timeout", j.opts.StopTimeout)
}

// abortStop ends the attempt as a failure does, so that no checkpoint is deleted, and
// prevents a restart. It does not wait for code that ignores its context.
func (j *Job) abortStop(ctx context.Context, w *endWait, result <-chan error) error {
	stalled := fmt.Errorf("%w for %v and was aborted: it waited for %s. The last completed checkpoint is kept. "+
		"Remove the cause, or raise execution.stop.timeout if that step needs more time", embedded.ErrStopStalled, j.opts.StopTimeout, w.describe(j.health))
	if ctx.Err() != nil {
		stalled = fmt.Errorf("%w: %w", context.Cause(ctx), stalled)
	}
	j.mu.Lock()
	j.stalled = stalled
	j.mu.Unlock()
	if w.attempt != nil {
		w.attempt.cancel(stalled)
	}
	grace := time.NewTimer(abortGrace)
	defer grace.Stop()
	select {
	case err := <-result:
		if err == nil {
			return nil // the stop completed at the last moment
		}
	case <-grace.C:
		j.log.Error("the job's code ignores the abort and is left running; the job's memory and its lock are held until that code returns or the process ends",
			"for", w.describe(j.health))
	}
	if ctx.Err() != nil {
		j.setPhase(observe.Canceled, stalled)
	} else {
		j.setPhase(observe.Failed, stalled)
	}
	return stalled
}

// stallError returns the error of an aborted stop, nil if no stop was aborted.
func (j *Job) stallError() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.stalled
}
