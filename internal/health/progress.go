package health

import (
	"context"
	"sync/atomic"
)

type progressKey struct{}

// WithProgress returns a context whose reports of progress increment steps.
func WithProgress(ctx context.Context, steps *atomic.Int64) context.Context {
	return context.WithValue(ctx, progressKey{}, steps)
}

// Progress reports that the call which has received ctx has finished a part of its work.
func Progress(ctx context.Context) {
	if steps, ok := ctx.Value(progressKey{}).(*atomic.Int64); ok {
		steps.Add(1)
	}
}
