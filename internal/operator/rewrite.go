package operator

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file drives the rewrites by which removed data leaves the files of a subtask; see docs/internals/state.md.

// rewriteChecks is how often in a period a subtask with local files looks for due rewrites without a barrier.
const rewriteChecks = 16

// scheduleRewrites follows the restore of a store. It also makes up for the rewrites that fell due while the job was
// down, because they could exceed the timeout of a checkpoint.
func scheduleRewrites(c *stage.Context, s *store) error {
	var restored []snapshot.Subtask
	progress := func() error { return nil }
	if r := c.Restore; r != nil {
		restored = r.Subtasks
		if r.Progress != nil {
			progress = r.Progress.Step
		}
	}
	if c.RewritePeriod == 0 {
		return nil
	}
	now := c.Now()
	s.ScheduleRewrites(c.RewritePeriod.Milliseconds(), now, restored)
	if !s.IsRewriteDue(now) {
		return nil
	}
	return s.Rewrite(now, progress)
}

// rewriteRegularly serves the local files of a job whose checkpoints are rare or off.
func (k *Keyed) rewriteRegularly() {
	c := k.Context
	if c.Post == nil || c.RewritePeriod == 0 {
		return
	}
	k.rewriteTimer = time.AfterFunc(c.RewritePeriod/rewriteChecks, func() {
		c.Post(func() error {
			defer k.rewriteRegularly()
			return k.rewrite()
		})
	})
}

// rewrite rewrites the files that are due. A failure names no record, because no record has caused it.
func (k *Keyed) rewrite() error {
	c := k.Context
	if c.RewritePeriod == 0 {
		return nil
	}
	now := c.Now()
	spiller, isSpiller := k.placement.op.(Spiller)
	hasFiles := isSpiller && k.placement.byTime && spiller.SpilledRecords() > 0
	isDue := k.main.IsRewriteDue(now)
	if !hasFiles && !isDue {
		return nil
	}
	done := k.beginDiskWork()
	defer done()
	current := c.Current
	c.Current = stage.Current{}
	if hasFiles {
		if err := spiller.RewriteFiles(now, c.RewritePeriod.Milliseconds()); err != nil {
			return k.Fail(err)
		}
		if err := k.FitMemory(); err != nil {
			return err
		}
	}
	if isDue {
		if err := k.main.Rewrite(now, func() error { return context.Cause(c.Context) }); err != nil {
			return k.Fail(err)
		}
	}
	c.Current = current
	return nil
}
