package coord

import (
	"context"
	"fmt"
	"path"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// storedFile is a file in a storage.
type storedFile struct {
	blobs storage.Blobs
	name  string
}

func filesIn(blobs storage.Blobs, names []string) (files []storedFile) {
	for _, name := range names {
		files = append(files, storedFile{blobs, name})
	}
	return files
}

// interruptedBy is the error of a snapshot whose attempt ended with cause.
func interruptedBy(cause error) error { return fmt.Errorf("%w: %w", ErrInterrupted, cause) }

// abortUnfinished reports the snapshots that were in progress when the attempt
// failed, and queues their files for DiscardUnfinished. It leaves a snapshot alone
// whose _metadata may have been written: the next start may restore it.
func (d *driver) abortUnfinished(cause error) {
	for _, id := range sortedKeys(d.barriers) {
		if !d.barriers[id].dead && d.published[id] == nil {
			d.discard(id)
			d.aborted(NotifyAborted{id, interruptedBy(recovery.WithoutAdvice(cause))})
		}
	}
}

// deleteUnneeded deletes files that no snapshot needs, and logs each failure. If the
// attempt ends first, the files are left to DiscardUnfinished. It runs on the deleter's goroutine.
func (d *driver) deleteUnneeded(ctx context.Context, files []storedFile) {
	_ = concurrent.InOrder(ctx, concurrent.Window[storedFile]{Items: storage.Concurrency(d.cfg.Blobs)}, files,
		func(ctx context.Context, f storedFile) (interrupted bool, err error) {
			if path.Dir(f.name) == snapshot.SharedDir(d.cfg.Job) {
				killpoint.Reach("shared.delete")
			}
			if err = ctx.Err(); err == nil {
				err = f.blobs.Delete(ctx, f.name)
			}
			return err != nil && ctx.Err() != nil, err
		},
		func(f storedFile, interrupted bool, err error) error {
			if interrupted {
				d.undeleted = append(d.undeleted, f)
			} else if err != nil {
				d.cfg.Logger.Warn("cannot delete a file that no snapshot needs", "file", f.name, "error", err)
			}
			return nil
		})
}

// DiscardUnfinished deletes the files of the snapshots that the end of the attempt
// interrupted, as far as tasks have acknowledged them. Call it on the goroutine of
// Run after Run has returned, and again when the last task has ended. It logs the
// files that it does not delete before ctx ends.
func (c *Coordinator) DiscardUnfinished(ctx context.Context) {
	d := c.driver
	files := d.undeleted
	d.ctx, d.undeleted = ctx, nil
	d.deleter.do(func() { d.deleteUnneeded(ctx, files) })
	for a, ok := c.nextAck(); ok; a, ok = c.nextAck() {
		d.ack(a)
	}
	d.deleter.wait()
	if left := d.undeleted; len(left) > 0 {
		d.cfg.Logger.Warn("files of an interrupted snapshot were not deleted in time; in the checkpoint directory the job deletes them after its next checkpoint",
			"files", len(left), "first", left[0].name, "in", left[0].blobs.String(), "error", context.Cause(ctx))
	}
	d.undeleted = nil
}
