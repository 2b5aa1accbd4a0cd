package worker

import (
	"context"
	"runtime"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	// largeRestore is the size in bytes from which a restore streams its files, so that its memory no longer
	// depends on their size.
	largeRestore = 2 << 20
	// minLargeRestores is the number of such restores that may wait for a remote storage on a machine with few CPUs.
	minLargeRestores = 8
	// openFileBytes estimates the memory of a file apart from its content: its index, its request and a goroutine.
	openFileBytes = 32 << 10
)

// restoreLimit bounds the memory with which the subtasks of a process read their keyed state. It admits one large
// restore for each CPU, or correspondingly more small restores.
type restoreLimit struct{ bytes *semaphore.Weighted }

func newRestoreLimit() restoreLimit {
	return restoreLimit{semaphore.NewWeighted(largeRestore * int64(max(runtime.GOMAXPROCS(0), minLargeRestores)))}
}

// do calls read once the limit has room for the files. read must not wait for another subtask.
func (l restoreLimit) do(ctx context.Context, files []snapshot.File, read func() error) error {
	var weight int64
	for _, f := range files {
		weight += openFileBytes + min(max(f.Size, 0), largeRestore)
	}
	weight = min(weight, largeRestore)
	if err := l.bytes.Acquire(ctx, weight); err != nil {
		return context.Cause(ctx)
	}
	defer l.bytes.Release(weight)
	return read()
}
