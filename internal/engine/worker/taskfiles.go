package worker

import (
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
}

// isAborted reports whether abort was called for a snapshot.
func (f *taskFiles) isAborted(id int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.aborted, id)
}
