package jobcontext

import "context"

// Load is the status of a source's initial load when an attempt begins.
type Load uint8

const (
	// LoadNotAwaited means that no operator waits for the load.
	LoadNotAwaited Load = iota
	// LoadPending means that an operator waits for the load.
	LoadPending
	// LoadRestored means that an operator needs the load, and that the snapshot holds all of it.
	LoadRestored
)

type loadKey struct{}

// WithLoad returns the context of an enumerator.
func WithLoad(ctx context.Context, l Load) context.Context {
	return context.WithValue(ctx, loadKey{}, l)
}

// LoadFrom returns the value of WithLoad, or LoadNotAwaited outside a job.
func LoadFrom(ctx context.Context) Load {
	l, _ := ctx.Value(loadKey{}).(Load)
	return l
}
