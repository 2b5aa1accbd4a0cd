package coord

import (
	"context"

	"github.com/weirstream/weir/internal/engine/recovery"
)

// deleteShared deletes shared files that no snapshot needs any more.
func (d *driver) deleteShared(names []string) {
	if len(names) == 0 {
		return
	}
	ctx := d.ctx
	d.deleter.do(func() { d.deleteSharedNow(ctx, names) })
}

// deleteSharedNow runs on the deleter's goroutine. Files that it fails to delete are left to the
// next attempt's sweep.
func (d *driver) deleteSharedNow(ctx context.Context, names []string) {
	d.deleteUnneeded(ctx, filesIn(d.cfg.Blobs, names))
}

// sweepShared deletes the shared files that crashed processes left: files that an attempt below
// before wrote and that no snapshot refers to.
func (d *driver) sweepShared(ctx context.Context, l recovery.Listing, before int64) error {
	names, err := d.cfg.Attempt.AbandonedFiles(ctx, d.cfg.Blobs, d.cfg.Job, l, before)
	if len(names) > 0 {
		d.deleteSharedNow(ctx, names)
	}
	return err
}
