package coord

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/state/snapshot"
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
func (d *driver) sweepShared(ctx context.Context, l listing, before int64) error {
	if len(l.shared) == 0 || d.shares.keepEarlier {
		return nil
	}
	// Use a separate ledger reader, because a slow Publish may hold the lock of the attempt's
	// reader.
	ledger := newLedger(d.cfg.Blobs, d.cfg.Job)
	ledger.tuning = d.cfg.Attempt.ledger.tuning
	if err := ledger.load(ctx); err != nil {
		return err
	}
	h, left := ledger.history(), map[string]bool{}
	for _, name := range l.shared {
		lineage, attempt, ok := snapshot.SharedWriter(name)
		// Files written by the attempts of another ledger may still be in use.
		if ok && attempt < before && h.lineageOf(attempt) == lineage && !d.shares.knows(name) {
			left[name] = true
		}
	}
	if len(left) == 0 {
		return nil
	}
	dirs := l.others
	for id, files := range l.checkpoints {
		if has(files, snapshot.MetadataName) {
			dirs = append(dirs, snapshot.CheckpointDir(d.cfg.Job, id))
		}
	}
	err := loadEach(ctx, d.cfg.Blobs, dirs, func(dir string, m *snapshot.Metadata, err error) error {
		if missing(err) {
			return nil // deleted after the listing
		}
		if err != nil {
			return fmt.Errorf("cannot determine which shared files a snapshot refers to: %w", err)
		}
		for _, name := range m.SharedFiles(dir) {
			delete(left, name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	killpoint.Reach("shared.sweep")
	if err := ledger.stillNewest(ctx, d.cfg.Attempt.Number); err != nil {
		return err
	}
	d.deleteSharedNow(ctx, sortedKeys(left))
	return nil
}
