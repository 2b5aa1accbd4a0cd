package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

const (
	// slowRequest is how long a request may be without an answer before it is reported.
	slowRequest = time.Second
	// retryPause is the time between two tries of a request.
	retryPause = 250 * time.Millisecond
)

// caller is the subtask for which a request is sent. The zero value stands for a codec
// that is not bound to a job.
type caller struct{ ctx context.Context }

func (c caller) context() context.Context {
	if c.ctx == nil {
		return context.Background()
	}
	return c.ctx
}

// call sends a request and limits it to requestTimeout. For a subtask it repeats the
// request within that time while the registry is unavailable, and reports failures and
// slow answers to the job. Other callers get the first error, since nothing would show
// their retries.
func (r *Registry) call(by caller, operation string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(by.context(), requestTimeout)
	defer cancel()
	if by.ctx == nil {
		return request(ctx)
	}
	report := connector.NewRetry(by.ctx, operation)
	defer report.Succeeded() // After the last try, the error carries the cause.
	var last error
	for {
		err := r.send(ctx, report, request)
		if !errors.Is(err, codec.ErrUnavailable) || errors.Is(err, connector.ErrFatal) {
			return err
		}
		if last == nil || ctx.Err() == nil { // The timeout must not hide the cause.
			last = err
		}
		report.Failed(r.urls(), last)
		select {
		case <-ctx.Done():
			return last
		case <-time.After(retryPause):
		}
	}
}

func (r *Registry) send(ctx context.Context, report *connector.Retry, request func(context.Context) error) error {
	reported := make(chan struct{})
	timer := time.AfterFunc(slowRequest, func() {
		defer close(reported)
		report.Failed(r.urls(), fmt.Errorf("no answer within %v", slowRequest))
	})
	defer func() {
		if !timer.Stop() {
			<-reported
		}
	}()
	return request(ctx)
}

// boundCodec is an avroCodec for one subtask. It shares the schemas of that codec. Embedding that codec would add four
// wrappers of each of its methods to every job, for each type.
type boundCodec[T any] struct {
	codec *avroCodec[T]
	by    caller
	guard *typeGuard
}

// WithContext implements codec.ContextBinder.
func (c *avroCodec[T]) WithContext(ctx context.Context) codec.Codec[T] {
	return &boundCodec[T]{c, caller{ctx}, c.names.guard(caller{ctx})}
}

func (c *boundCodec[T]) Decode(src []byte) (T, error) { return c.codec.decode(c.by, c.guard, src) }

func (c *boundCodec[T]) Append(dst []byte, v T) ([]byte, error) { return c.codec.encode(c.by, dst, v) }

// The other methods are those of avroCodec.

func (c *boundCodec[T]) Format() codec.Format           { return c.codec.Format() }
func (c *boundCodec[T]) UnreadColumn(src []byte) string { return c.codec.UnreadColumn(src) }
func (c *boundCodec[T]) MarksDeletion(src []byte) bool  { return c.codec.MarksDeletion(src) }
func (c *boundCodec[T]) WithContext(ctx context.Context) codec.Codec[T] {
	return c.codec.WithContext(ctx)
}
