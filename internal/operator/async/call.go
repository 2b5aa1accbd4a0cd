package async

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
)

// ErrTimeout is wrapped by the error of a record whose attempts have exceeded Config.Timeout.
var ErrTimeout = errors.New("the call timed out")

// Record is an input record together with the place for its result.
type Record interface {
	// Invoke calls the user's function and keeps the result. It runs on the record's goroutine.
	Invoke(ctx context.Context) error
}

// Outcome is how the attempts for a record have ended.
type Outcome struct {
	// Err is nil if the record holds a result.
	Err      error
	Attempts int
}

// call is a record in the queue.
type call struct {
	record Record
	// started and deadline are the scheduler's times of the start and of the timeout. They are set before the goroutine
	// starts.
	started, deadline time.Duration

	// Only the stage's goroutine uses these fields.
	segment *segment
	key     Key
	// successor is the next call that waits for this call.
	successor *call
	// queued and running are the elements of Queue.calls and Queue.running.
	queued, running *list.Element
	// finished is true once the queue has seen the outcome, which no longer changes.
	finished bool
	// waiting is nil unless the record is the first of its key's backlog. The call then has no segment, and is not in
	// Queue.calls.
	waiting *waitingRecord
	// With Config.Later, postponed is true if the record must wait for another call. The key is free once the function
	// has returned and the queue has handled the outcome.
	postponed, returned, handled bool
	// With Config.Later, cause is the error of the call itself. The outcome also times out if the record's time is over.
	cause error

	mu       sync.Mutex
	resolved bool
	outcome  Outcome
	// permanent is true if Config.Retryable has refused the error of the outcome.
	permanent bool
}

// abandonAt returns when the queue stops waiting for the goroutine.
func (c *call) abandonAt() time.Duration { return later(c.deadline, abandonAfter) }

// begin counts an attempt and returns its number. It returns false if the record is resolved.
func (c *call) begin() (attempt int, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resolved {
		return 0, false
	}
	c.outcome.Attempts++
	return c.outcome.Attempts, true
}

// resolve sets the outcome and reports whether the record had none.
func (c *call) resolve(err error, permanent bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resolved {
		return false
	}
	c.resolved, c.outcome.Err, c.permanent = true, err, permanent
	return true
}

// ended is the report of a call that has ended.
type ended struct {
	call *call
	// crash describes a panic or a call of runtime.Goexit, also one after the timeout.
	crash error
}

// run resolves a record on its goroutine. ctx ends at the timeout, or with the subtask.
func (q *Queue) run(ctx context.Context, c *call) {
	report := ended{call: c, crash: errGoexit}
	defer func() {
		if p := recover(); p != nil {
			report.crash = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
		q.report(report)
	}()
	err := q.attempts(ctx, c)
	if !q.closing() {
		c.resolve(err, q.config.Later != nil && q.isPermanent(err))
	}
	report.crash = nil
}

// isPermanent reports whether Config.Retryable refuses an error other than a timeout.
func (q *Queue) isPermanent(err error) bool {
	return err != nil && q.config.Retryable != nil && !errors.Is(err, ErrTimeout) && !q.config.Retryable(err)
}

var errGoexit = errors.New("the function called runtime.Goexit")

// attempts calls the function until it succeeds, fails permanently or runs out of time.
func (q *Queue) attempts(ctx context.Context, c *call) error {
	var last error
	for delay := q.config.Delay; !q.expired(ctx, c); delay += min(delay, q.config.MaxDelay-delay) {
		attempt, ok := c.begin()
		if !ok {
			break
		}
		if attempt > 1 {
			q.monitor.retried(last)
		}
		err := c.record.Invoke(ctx)
		if q.expired(ctx, c) {
			// The error of an earlier attempt says more than the context's own error.
			if err != nil && (last == nil || !errors.Is(err, context.DeadlineExceeded)) {
				last = err
			}
			break
		}
		if err == nil {
			q.monitor.retry.Succeeded()
			return nil
		}
		if attempt >= q.config.Attempts || q.config.Retryable != nil && !q.config.Retryable(err) {
			return err
		}
		last = err
		q.monitor.retry.Failed("", redact.AboutRecord(err))
		if Sleep(ctx, delay) != nil {
			break
		}
	}
	return q.timeoutError(last)
}

// expired reports whether the time for a record is over. It also reads the clock, because network
// code can see the deadline of ctx pass before ctx ends.
func (q *Queue) expired(ctx context.Context, c *call) bool {
	return ctx.Err() != nil || q.clock.now() >= c.deadline
}

// timeoutError returns the error of a record that has timed out. last may be nil.
func (q *Queue) timeoutError(last error) error {
	if last == nil {
		return fmt.Errorf("%w after %v", ErrTimeout, q.config.Timeout)
	}
	return fmt.Errorf("%w after %v; last error: %w", ErrTimeout, q.config.Timeout, last)
}
