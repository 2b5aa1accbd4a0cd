package jobcontext

import "context"

type dryRunKey struct{}

// WithDryRun returns the context of a dry run.
func WithDryRun(ctx context.Context) context.Context {
	return context.WithValue(ctx, dryRunKey{}, true)
}

// DryRun reports whether ctx is derived from WithDryRun.
func DryRun(ctx context.Context) bool { return ctx.Value(dryRunKey{}) != nil }
