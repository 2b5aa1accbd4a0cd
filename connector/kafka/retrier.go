package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

// slowRequest is how long a request may be without an answer before it counts as
// failing. The client library retries internally for much longer, without a report.
const slowRequest = 3 * time.Second

// retrier sends the requests of one retry loop and reports their failures to the job.
type retrier struct {
	config *client
	report *connector.Retry
}

// newRetrier returns the retrier of an operation. Call end when the loop is over.
func (c *client) newRetrier(ctx context.Context, operation string) retrier {
	return retrier{c, connector.NewRetry(ctx, operation)}
}

// end clears the report. If the loop has failed, its error names the cause.
func (r retrier) end() { r.report.Succeeded() }

// try sends a request. It repeats the request while a broker refuses the login or the
// handshake, and returns that error only when the refusals are permanent (see
// refusalSeries). The caller decides about all other errors.
func (r retrier) try(ctx context.Context, request func(context.Context) error) error {
	var refused refusalSeries
	for {
		err := r.send(ctx, request)
		repeat := handshakeRemedy(err) != "" && !refused.add(r.config.refusalGrace())
		if err != nil && ctx.Err() == nil && (repeat || !isPermanentTxnError(err)) {
			r.failed(err)
		}
		if !repeat {
			return err
		}
		if !backoff.Sleep(ctx, retryPause) {
			return ctx.Err()
		}
	}
}

func (r retrier) send(ctx context.Context, request func(context.Context) error) error {
	reported := make(chan struct{})
	timer := time.AfterFunc(slowRequest, func() {
		defer close(reported)
		r.failed(fmt.Errorf("no answer within %v", slowRequest))
	})
	err := request(ctx)
	if !timer.Stop() {
		<-reported
	}
	return err
}

func (r retrier) failed(err error) {
	if text, ok := r.config.connLog.recent(requestTimeout, err); ok {
		err = fmt.Errorf("%w (%s)", err, text)
	}
	r.report.Failed(r.config.addresses(), err)
}

// await repeats a request until it succeeds, fails permanently or the StartTimeout is over.
func (c *client) await(ctx context.Context, operation string, request func(context.Context) error) error {
	r := c.newRetrier(ctx, operation)
	defer r.end()
	return retry(ctx, c, func(ctx context.Context) error { return r.try(ctx, request) })
}
