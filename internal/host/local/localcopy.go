package local

import (
	"context"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/storage"
)

// openCopy opens the local copy of the checkpoints in blobs, if the job has a directory for it.
func (j *Job) openCopy(ctx context.Context, blobs storage.Blobs) {
	cfg := localcopy.Config{Dir: j.graph.LocalCopyDir, Job: j.graph.Job, Blobs: blobs, Logger: j.log}
	j.localCopy.Store(localcopy.Open(ctx, cfg))
}

// closeCopy closes the local copy. The job must have its final phase.
func (j *Job) closeCopy() {
	j.mu.Lock()
	finished := j.phase == observe.Finished
	j.mu.Unlock()
	j.localCopy.Load().Close(finished)
}

// standbyLag returns nil unless the job is a standby with a local copy.
func (j *Job) standbyLag() *localcopy.Lag {
	c := j.localCopy.Load()
	if c == nil || !j.waiting.Load() {
		return nil
	}
	return new(c.Lag())
}
