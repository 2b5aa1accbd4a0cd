package worker

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

// A snapshot may refer only to the files of a completed checkpoint. A final snapshot does not wait for its turn as
// other checkpoints do, so it would upload all new tables of a checkpoint in progress again, and a standby would
// download them twice. After a compaction, that can be hundreds of megabytes.
const (
	// minAwaitedBytes is the least that a subtask must have uploaded for a checkpoint to make a wait for it worthwhile.
	// Uploading 1 MiB again takes less time than the requests that complete the checkpoint.
	minAwaitedBytes = 1 << 20
	// maxUploadPause is the time without an uploaded byte after which the wait ends, so that a stalled request does not
	// prevent a stop. It covers the completion of a checkpoint, which takes about 0.3 s at 50 ms per request.
	maxUploadPause = 2 * time.Second
	// uploadPoll is the time between two checks, and so the most that the wait adds to the completion.
	uploadPoll = 10 * time.Millisecond
)

// awaitEarlierUploads waits until the large uploads of a subtask for checkpoints before id have completed or are
// aborted. It returns sooner if id is aborted, if ctx ends, or if the uploads of this process make no progress.
func (w *Worker) awaitEarlierUploads(ctx context.Context, files *taskFiles, id int64) {
	var uploaded int64
	progressed := time.Now()
	for files.uploadedBefore(id) >= minAwaitedBytes && !files.isAborted(id) {
		if now := w.uploadedBefore(id); now != uploaded {
			uploaded, progressed = now, time.Now()
		}
		if time.Since(progressed) >= maxUploadPause || !backoff.Sleep(ctx, uploadPoll) {
			return
		}
	}
}

// uploadedBefore returns the sum of taskFiles.uploadedBefore over all subtasks.
func (w *Worker) uploadedBefore(id int64) (bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, files := range w.files {
		bytes += files.uploadedBefore(id)
	}
	return bytes
}

// uploadedBefore returns the bytes that the subtask has uploaded so far for the checkpoints in progress before id.
func (f *taskFiles) uploadedBefore(id int64) (bytes int64) {
	for earlier, n := range f.uploads.Uncompleted() {
		if earlier < id && !f.isAborted(earlier) {
			bytes += n
		}
	}
	return bytes
}
