package stage

import (
	"context"
	"errors"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/health"
)

// WithoutContent returns an error as the job may show it. Each error of a task, a snapshot or a committer passes through
// it on the way to the host, which logs the error and serves it.
func WithoutContent(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	_, ofOperator := errors.AsType[*RecordError](err)
	_, ofSink := errors.AsType[*connector.RecordError](err)
	_, ofCodec := errors.AsType[*codec.DecodeError](err)
	marked := err
	if ofOperator || ofSink || ofCodec {
		marked = redact.AboutRecord(err)
	}
	if clean := health.Error(ctx, marked); clean.Error() != err.Error() {
		return clean
	}
	return err
}

// ShowKey returns a key as a message of the job may show it.
func (c *Context) ShowKey(key any) string { return health.Value(c.Context, printable.Value(key)) }
