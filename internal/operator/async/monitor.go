package async

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// warnInterval is the shortest time between two warnings of one kind from one subtask.
const warnInterval = 30 * time.Second

const ignoredContext = "the function must return when its context ends"

// monitor counts and logs the retries, failures and abandoned calls of a subtask.
type monitor struct {
	ctx context.Context
	log *slog.Logger
	now func() time.Duration
	// retry is failing while no call succeeds, and stuck while an abandoned call has not returned.
	retry, stuck                *health.Retry
	retries, timeouts, failures *atomic.Int64
	// oldestCall is stage.Metrics.OldestCall, and oldestStart is the same time on the scheduler's clock.
	oldestCall  *atomic.Int64
	oldestStart time.Duration
	// These belong to the stage's goroutine.
	nextStuckWarning, nextFullWarning, nextWaitingWarning time.Duration

	// The health monitor warns only if all calls keep failing, so occasional retries are summarized
	// here. unlogged is the number of retries since the last warning, and cause the last error.
	mu               sync.Mutex
	unlogged         int64
	cause            error
	nextRetryWarning time.Duration
}

func newMonitor(ctx context.Context, c *stage.Context, now func() time.Duration) *monitor {
	return &monitor{
		ctx: ctx, log: c.Logger, now: now, oldestCall: &c.Metrics.OldestCall,
		retry: health.NewRetry(ctx, "calling the asynchronous function"), stuck: health.NewRetry(ctx, "ending calls that have timed out"),
		retries: c.Metrics.Counter("asyncRetries"), timeouts: c.Metrics.Counter("asyncTimeouts"), failures: c.Metrics.Counter("asyncFailures"),
	}
}

// retried reports an attempt that follows a failed attempt. It is safe for concurrent use.
func (m *monitor) retried(cause error) {
	m.retries.Add(1)
	m.mu.Lock()
	m.unlogged++
	m.cause = cause
	now := m.now()
	due := now >= m.nextRetryWarning
	if due {
		m.nextRetryWarning = now + warnInterval
	}
	m.mu.Unlock()
	if due {
		m.flush()
	}
}

// flush logs the retries that no warning has covered.
func (m *monitor) flush() {
	m.mu.Lock()
	n, cause := m.unlogged, m.cause
	m.unlogged = 0
	m.mu.Unlock()
	if n > 0 {
		m.log.Warn("asynchronous calls failed and were retried", "retries", n, "cause", redact.Message(health.Message(m.ctx, fmt.Sprint(cause))))
	}
}

// failed counts a record whose outcome is an error.
func (m *monitor) failed(err error) {
	m.failures.Add(1)
	if errors.Is(err, ErrTimeout) {
		m.timeouts.Add(1)
	}
}

// abandoned reports that n abandoned calls are running. more is true if n has grown.
func (m *monitor) abandoned(n int, more bool) {
	if n == 0 {
		m.stuck.Succeeded()
	}
	if !more {
		return
	}
	m.stuck.Failed("", errors.New("calls have not returned and still count toward stream.AsyncLimit; "+ignoredContext))
	if now := m.now(); now >= m.nextStuckWarning {
		m.nextStuckWarning = now + warnInterval
		m.log.Warn("an asynchronous call has not returned after its timeout; "+ignoredContext, "calls", n)
	}
}

// awaits publishes the start of the call for which the input waits longest. c may be nil.
func (m *monitor) awaits(c *call) {
	switch {
	case c == nil:
		m.oldestCall.Store(0)
	case c.started != m.oldestStart || m.oldestCall.Load() == 0:
		m.oldestStart = c.started
		m.oldestCall.Store(time.Now().Add(c.started - m.now()).UnixMilli())
	}
}

// waiting reports that records wait for a retry. key is that of the oldest record, which has the given age. It is nil
// while it is not known. failsExpired is true if stream.AsyncFailExpired is in effect.
func (m *monitor) waiting(w stage.WaitingRecords, key *string, age time.Duration, failsExpired bool) {
	var message string
	switch now := m.now(); {
	case w.Full && now >= m.nextFullWarning:
		m.nextFullWarning = now + warnInterval
		message = "the subtask takes no input, because as many records wait for a retry as " +
			"stream.AsyncRetryLater allows; a scheduled run cannot end meanwhile; " +
			"repair the service, or stop the job and raise that number"
		if !failsExpired {
			message += "; if calls time out, stream.AsyncFailExpired lets expired records fail without a call"
		}
	case key != nil && age >= health.RetryGrace && now >= m.nextWaitingWarning:
		message = "records wait for a retry"
	default:
		return
	}
	args := []any{"records", w.Records, "keys", w.Keys}
	if key != nil {
		m.nextWaitingWarning = m.now() + warnInterval
		args = append(args, "oldestKey", health.Value(m.ctx, *key))
	}
	m.log.Warn(message, append(args, "waited", age, "cause", w.Cause)...)
}

// await waits for the goroutines of canceled calls. It logs their number while that takes long.
func (m *monitor) await(calls *sync.WaitGroup, left func() int) {
	ctx, cancel := context.WithCancel(context.Background())
	var warner sync.WaitGroup
	warner.Go(func() {
		for d := health.RetryGrace; backoff.Sleep(ctx, d); d = warnInterval {
			m.log.Warn("the subtask cannot end until its canceled calls return; "+ignoredContext, "calls", left())
		}
	})
	calls.Wait()
	cancel()
	warner.Wait()
}
