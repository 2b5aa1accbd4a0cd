package funcsink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
)

// Option is an option of [New] and [WriteAhead]. An invalid option ends the job at its start.
type Option func(*config)

type config struct {
	batchSize            int
	batchDelay           time.Duration
	hasBatchDelay        bool
	retries              int
	firstPause, maxPause time.Duration
	timeout              time.Duration
	deadLetter           func(context.Context, *connector.RecordError) error
	err                  error
}

func newConfig(opts []Option) config {
	c := config{batchSize: 500, batchDelay: time.Second, retries: 10, firstPause: 100 * time.Millisecond, maxPause: 10 * time.Second}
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

// BatchSize sets the largest number of records in a batch. The default is 500. A checkpoint and the
// end of the input also end a batch. With [WriteAhead], so does the record with which its encoding
// reaches 4 MiB.
func BatchSize(n int) Option {
	return func(c *config) {
		c.batchSize = n
		c.require(n >= 1, "funcsink.BatchSize is %d and must be at least 1", n)
	}
}

// BatchDelay sets how long a record may wait for its batch to fill. The default is 1 s, and 0 means
// no limit. The delay has no effect in batch mode. With [WriteAhead], whose batches wait for a
// checkpoint, it has none either, and the job warns.
func BatchDelay(d time.Duration) Option {
	return func(c *config) {
		c.batchDelay = d
		c.hasBatchDelay = true
		c.require(d >= 0, "funcsink.BatchDelay is %v and must not be negative", d)
	}
}

// Retries sets how often a failed call is repeated before the attempt fails. The default is 10,
// which takes about 43 s with the default [Backoff]. The retries delay checkpoints, so they should
// end within the checkpoint timeout.
func Retries(n int) Option {
	return func(c *config) {
		c.retries = n
		c.require(n >= 0, "funcsink.Retries is %d and must not be negative", n)
	}
}

// Backoff sets the pause before the first retry, and the limit up to which the pause doubles. The
// defaults are 100 ms and 10 s. Each pause is up to a fifth longer, at random.
func Backoff(first, limit time.Duration) Option {
	return func(c *config) {
		c.firstPause, c.maxPause = first, limit
		c.require(0 < first && first <= limit, "funcsink.Backoff is (%v, %v); the first pause must be positive and must not exceed the limit", first, limit)
	}
}

// Timeout ends the context of each call after d. A call that then fails is retried. The default is
// 0, which means no limit.
func Timeout(d time.Duration) Option {
	return func(c *config) {
		c.timeout = d
		c.require(d >= 0, "funcsink.Timeout is %v and must not be negative", d)
	}
}

// DeadLetter passes each record that the function rejects to fn, instead of ending the job; see
// [Reject]. With [WriteAhead], fn also receives the records that the codec cannot encode. The job
// counts the records and logs a warning.
//
// fn must return nil only when the record is durable. An error from fn fails the attempt. Calls may
// be concurrent, and a restart may pass a record again.
func DeadLetter(fn func(ctx context.Context, e *connector.RecordError) error) Option {
	return func(c *config) {
		c.deadLetter = fn
		c.require(fn != nil, "the function of funcsink.DeadLetter is nil")
	}
}
