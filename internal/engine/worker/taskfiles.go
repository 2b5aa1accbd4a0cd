package worker

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// taskFiles tracks the snapshot files of one task ID. It lasts for the whole attempt,
// so a subtask that replaces a failed subtask continues with it. It is safe for
// concurrent use.
type taskFiles struct {
	uploads *snapshot.Uploads

	mu sync.Mutex
	// aborted are the IDs of the most recently aborted snapshots.
	aborted []int64
	// running holds the calls of untilAborted that are in progress, with their snapshot IDs.
	running map[*context.CancelCauseFunc]int64
}

// abortedKept bounds taskFiles.aborted. Forgetting an ID costs only work: the files
// are written, and the coordinator deletes them when it gets the Ack.
const abortedKept = 1024

// abort records that no files need to be written for a snapshot.
func (f *taskFiles) abort(id int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.aborted) == abortedKept {
		f.aborted = slices.Delete(f.aborted, 0, 1)
	}
	f.aborted = append(f.aborted, id)
	for cancel, of := range f.running {
		if of == id {
			(*cancel)(abortedError(id))
		}
	}
}

func abortedError(id int64) error { return fmt.Errorf("snapshot %d is no longer in progress", id) }

// untilAborted calls fn with a context that is canceled when the snapshot is aborted.
func (f *taskFiles) untilAborted(ctx context.Context, id int64, fn func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f.mu.Lock()
	if f.running == nil {
		f.running = map[*context.CancelCauseFunc]int64{}
	}
	f.running[&cancel] = id
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.running, &cancel)
	}()
	if f.isAborted(id) {
		return abortedError(id)
	}
	return fn(ctx)
}

// isAborted reports whether abort was called for a snapshot.
func (f *taskFiles) isAborted(id int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.aborted, id)
}
