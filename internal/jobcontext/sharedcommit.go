package jobcontext

import (
	"context"
	"sync/atomic"
)

type sharedCommitKey struct{}

// WatchSharedCommit returns a context for one call of Commit, in which DeclareSharedCommit sets shared.
func WatchSharedCommit(ctx context.Context, shared *atomic.Bool) context.Context {
	return context.WithValue(ctx, sharedCommitKey{}, shared)
}

// DeclareSharedCommit reports that the call of Commit which has received ctx would take no longer with further
// checkpoints. Unlike an optional method, the context also reaches a committer that a program has wrapped.
func DeclareSharedCommit(ctx context.Context) {
	if shared, ok := ctx.Value(sharedCommitKey{}).(*atomic.Bool); ok {
		shared.Store(true)
	}
}
