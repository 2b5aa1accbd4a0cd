package coord

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// openTarget opens the directory of a requested savepoint, and sets r.minID.
func (c *Coordinator) openTarget(ctx context.Context, r *Request) error {
	path := r.Path
	switch {
	case path == "":
		return nil // refused by the core
	case c.cfg.OpenDir == nil || c.cfg.Blobs == nil:
		return fmt.Errorf("savepoint to %s: %w", path, ErrOff)
	}
	parent, _ := c.cfg.savepointDir(path, 0)
	blobs, err := c.cfg.OpenDir(parent)
	if err == nil && r.Stop {
		err = tryWrite(ctx, blobs)
	}
	if err != nil {
		return fmt.Errorf("savepoint to %s: %w", path, err)
	}
	if c.cfg.off() && !c.cfg.ExactSavepointPaths {
		r.minID = c.findFreeID(ctx, blobs)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.savepoints[parent] = blobs
	return nil
}

// tryWrite checks that a storage accepts files. A failed stop ends the attempt, so a mistyped or read-only
// directory would cost the job a restart, and without checkpoints its state.
func tryWrite(ctx context.Context, blobs storage.Blobs) error {
	name := "probe-" + rand.Text()
	if err := blobs.PutIfAbsent(ctx, name, []byte(name)); err != nil {
		return fmt.Errorf("a trial write failed, so the job keeps running: %w", err)
	}
	_ = blobs.Delete(ctx, name) // A savepoint needs no permission to delete.
	return nil
}

// findFreeID returns the next id for which a storage has no savepoint of the job.
//
// A job without checkpoints has no ledger, so each of its runs begins with the same id. Publishing detects a used id
// too, but only after the whole state is written: the 20th run would write it 20 times. A failed listing leaves the
// check to that step, because a savepoint needs no permission to list.
func (c *Coordinator) findFreeID(ctx context.Context, blobs storage.Blobs) int64 {
	refuse := func(string, int64) error { return errIDTaken }
	id := max(c.cfg.Attempt.NextID, c.freeID.Load(), 1)
	for errors.Is(blobs.List(ctx, snapshot.SavepointDir(c.cfg.Job, id), refuse), errIDTaken) {
		id++
	}
	c.freeID.Store(id)
	return id
}
