package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

const (
	// RequestTimeout bounds one request. A request that times out is sent again.
	RequestTimeout = 15 * time.Second
	// RetryPause is the pause between two tries of a request.
	RetryPause = 250 * time.Millisecond
	// topicGrace is how long a new topic may take to become known to all brokers.
	topicGrace = 5 * time.Second
)

// SlowRequest is how long a request may be without an answer before it counts as
// failing. The client library retries internally for much longer, without a report.
const SlowRequest = 3 * time.Second

// Retrier sends the requests of one retry loop and reports their failures to the job.
type Retrier struct {
	config *Config
	report *connector.Retry
}

// NewRetrier returns the retrier of an operation. Call End when the loop is over.
func (c *Config) NewRetrier(ctx context.Context, operation string) Retrier {
	return Retrier{c, connector.NewRetry(ctx, operation)}
}

// End clears the report. If the loop has failed, its error names the cause.
func (r Retrier) End() { r.report.Succeeded() }

// Try sends a request. It repeats the request while a broker refuses the login or the
// handshake, and returns that error only when the refusals are permanent (see
// refusalSeries). The caller decides about all other errors.
func (r Retrier) Try(ctx context.Context, request func(context.Context) error) error {
	var refused refusalSeries
	for {
		err := r.Send(ctx, request)
		repeat := HandshakeRemedy(err) != "" && !refused.add(r.config.RefusalGrace())
		if err != nil && ctx.Err() == nil && (repeat || !IsPermanentTxnError(err)) {
			r.Failed(err)
		}
		if !repeat {
			return err
		}
		if !backoff.Sleep(ctx, RetryPause) {
			return ctx.Err()
		}
	}
}

// Send sends a request once, and reports a failure if the answer is slow.
func (r Retrier) Send(ctx context.Context, request func(context.Context) error) error {
	reported := make(chan struct{})
	timer := time.AfterFunc(SlowRequest, func() {
		defer close(reported)
		r.Failed(fmt.Errorf("no answer within %v", SlowRequest))
	})
	err := request(ctx)
	if !timer.Stop() {
		<-reported
	}
	return err
}

// Failed reports a failure, with the last problem of the connections.
func (r Retrier) Failed(err error) {
	if text, ok := r.config.ConnLog.recent(RequestTimeout, err); ok {
		err = fmt.Errorf("%w (%s)", err, text)
	}
	r.report.Failed(r.config.Addresses(), err)
}

// Await repeats a request until it succeeds, fails permanently or the StartTimeout is over.
func (c *Config) Await(ctx context.Context, operation string, request func(context.Context) error) error {
	r := c.NewRetrier(ctx, operation)
	defer r.End()
	return retry(ctx, c, func(ctx context.Context) error { return r.Try(ctx, request) })
}

// retry calls try until it succeeds, fails permanently, or the StartTimeout expires.
func retry(ctx context.Context, c *Config, try func(context.Context) error) error {
	began := time.Now()
	bounded, cancel := c.WithStartTimeout(ctx)
	defer cancel()
	var last error
	for {
		err := try(bounded)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if missing := (*MissingTopicError)(nil); errors.As(err, &missing) {
			if time.Since(began) >= min(topicGrace, c.StartTimeout) {
				return err
			}
		} else if errors.Is(err, connector.ErrFatal) {
			return err
		} else if IsPermanent(err) {
			return c.Refused(err)
		}
		if bounded.Err() == nil || last == nil {
			last = err
		}
		if !backoff.Sleep(bounded, RetryPause) {
			return c.Unreachable(c.StartTimeout, last)
		}
	}
}
