package jobcontext

import (
	"context"
	"sync/atomic"
)

type serialCommitsKey struct{}

// WatchSerialCommits returns a context for a call of Commit, in which DeclareSerialCommits sets serial.
func WatchSerialCommits(ctx context.Context, serial *atomic.Bool) context.Context {
	return context.WithValue(ctx, serialCommitsKey{}, serial)
}

// DeclareSerialCommits reports that the committer which has received ctx commits one checkpoint after another, so that
// their times add up. Unlike an optional method, the context also reaches a committer that a program has wrapped.
func DeclareSerialCommits(ctx context.Context) {
	if serial, ok := ctx.Value(serialCommitsKey{}).(*atomic.Bool); ok {
		serial.Store(true)
	}
}
