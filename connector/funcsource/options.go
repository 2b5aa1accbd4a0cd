package funcsource

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// Option is an option of [New] and [Receive]. An invalid option ends the job at its start.
type Option func(*config)

type config struct {
	maxPending int
	// concurrentAcks and maxDeliveries are 0 if the option is absent.
	concurrentAcks, maxDeliveries int
	redeliveryDelay               time.Duration
	hasRedeliveryDelay            bool
	// receiveOnly names an option that New does not take, or is empty.
	receiveOnly string
	err         error
}

func newConfig(opts []Option) config {
	c := config{maxPending: 10_000}
	for _, o := range opts {
		o(&c)
	}
	return c
}

// require records a fatal error unless ok is true.
func (c *config) require(ok bool, format string, args ...any) {
	if !ok {
		c.err = errors.Join(c.err, connector.Fatal(fmt.Errorf(format, args...)))
	}
}

// MaxPending sets how many records the source may have accepted and not yet acknowledged. Further calls of Send
// or [Emit] wait in turn, and a larger batch waits until it is alone. The default is 10,000. The limit bounds the
// source's memory, and also its rate, to n records per checkpoint.
func MaxPending(n int) Option {
	return func(c *config) {
		c.maxPending = n
		c.require(n >= 1, "funcsource.MaxPending is %d and must be at least 1", n)
	}
}

// ConcurrentAcks sets how many acknowledgments of [Receive] may run at once. The default is 1, which calls them in
// the order of the records, except for the last try of a failed one; see [Emit]. Raise it if each acknowledgment waits
// for a remote server.
func ConcurrentAcks(n int) Option {
	return func(c *config) {
		c.concurrentAcks, c.receiveOnly = n, "ConcurrentAcks"
		c.require(n >= 1, "funcsource.ConcurrentAcks is %d and must be at least 1", n)
	}
}

// RedeliveryDelay states the longest time that the queue of [Receive] takes to repeat a message that is not
// acknowledged, such as the visibility timeout of SQS. It is 0 for a queue that repeats such messages in order and
// before all newer ones. d must not be negative. Without the option, repeated messages may be late,
// so a job with event time is refused.
//
// After each start except the job's first, the source's watermark stays at its restored value for d. It then stays until
// no record that would be late has been read for 2 s, or for d if the job has a backlog. That extension ends after twice
// d or a minute of reading, whichever is more. Records are processed meanwhile; only windows, joins and event timers wait.
// They also wait after a clean stop, because the queue may have handed out messages that never reached [Emit].
//
// stream.AssignEventTime waits too, unless a shuffle precedes it. Its extension ends once the job has had no backlog for
// 2 s, or after d.
func RedeliveryDelay(d time.Duration) Option {
	return func(c *config) {
		c.redeliveryDelay = d
		c.hasRedeliveryDelay = true
		c.receiveOnly = "RedeliveryDelay"
		c.require(d >= 0, "funcsource.RedeliveryDelay is %v and must not be negative", d)
	}
}

// MaxDeliveries states how often the queue of [Receive] delivers a message before it gives up on it, such as the
// maxReceiveCount of SQS. n must be at least 2. Each interruption of the job uses up a delivery of the messages in
// flight, whether it is a failure, a killed process or a stop. A failure therefore ends the job if it is interruption
// n-1 in quick succession, whatever the cause and the restart strategy. That leaves one delivery for the corrected job,
// unless a supervisor starts the faulty job again. By default only the restart strategy applies.
//
// Earlier interruptions are forgotten after a run of five minutes plus twice the [RedeliveryDelay], or of an hour
// without that option.
func MaxDeliveries(n int) Option {
	return func(c *config) {
		c.maxDeliveries, c.receiveOnly = n, "MaxDeliveries"
		c.require(n >= 2, "funcsource.MaxDeliveries is %d and must be at least 2, because the queue must repeat messages after a failure", n)
	}
}

// failureLimit returns the effect of MaxDeliveries.
func (c *config) failureLimit() *jobcontext.FailureLimit {
	limit := &jobcontext.FailureLimit{Runs: c.maxDeliveries - 1, ResetAfter: time.Hour}
	if c.hasRedeliveryDelay {
		limit.ResetAfter = 5*time.Minute + 2*c.redeliveryDelay
	}
	limit.Reason = fmt.Sprintf("its queue gives up on a message after %d deliveries (funcsource.MaxDeliveries), and each failure or stop uses one "+
		"for good messages too: correct the cause or set the bad record aside before you start the job again", c.maxDeliveries)
	return limit
}
