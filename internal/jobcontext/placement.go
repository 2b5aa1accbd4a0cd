package jobcontext

import "context"

type separateKey struct{}

// WithSeparateProcesses returns the context of a subtask that is the only one of its stage in this process.
func WithSeparateProcesses(ctx context.Context) context.Context {
	return context.WithValue(ctx, separateKey{}, true)
}

// SeparateProcesses reports whether ctx is derived from WithSeparateProcesses.
func SeparateProcesses(ctx context.Context) bool { return ctx.Value(separateKey{}) != nil }
