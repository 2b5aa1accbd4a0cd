package jobcontext

import "context"

type checkpointKey struct{}

// WithCheckpointRequests returns a context for which RequestCheckpoint calls request.
func WithCheckpointRequests(ctx context.Context, request func()) context.Context {
	return context.WithValue(ctx, checkpointKey{}, request)
}

// RequestCheckpoint calls the function that ctx carries, if there is one.
func RequestCheckpoint(ctx context.Context) {
	if request, ok := ctx.Value(checkpointKey{}).(func()); ok {
		request()
	}
}
