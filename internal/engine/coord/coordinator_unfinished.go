package coord

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/storage"
)

// storedFile is a file in a storage.
type storedFile struct {
	blobs storage.Blobs
	name  string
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
			d.aborted(NotifyAborted{id, interruptedBy(withoutAdvice(cause))})
		}
	}
}

// deleteFile deletes a file that no snapshot needs. If the attempt ends first, the
// file is left to DiscardUnfinished. It runs on the deleter's goroutine.
func (d *driver) deleteFile(ctx context.Context, f storedFile) error {
	if ctx.Err() == nil {
		if err := f.blobs.Delete(ctx, f.name); err == nil || ctx.Err() == nil {
			return err
		}
	}
	d.undeleted = append(d.undeleted, f)
	return nil
}

// DiscardUnfinished deletes the files of the snapshots that the end of the attempt
// interrupted, as far as tasks have acknowledged them. Call it on the goroutine of
// Run after Run has returned, and again when the last task has ended. It logs the
// files that it does not delete before ctx ends.
func (c *Coordinator) DiscardUnfinished(ctx context.Context) {
	d := c.driver
	files := d.undeleted
	d.ctx, d.undeleted = ctx, nil
	d.deleter.do(func() {
		for _, f := range files {
			if err := d.deleteFile(ctx, f); err != nil {
				d.cfg.Logger.Warn("cannot delete a file of a failed snapshot", "file", f.name, "error", err)
			}
		}
	})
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
