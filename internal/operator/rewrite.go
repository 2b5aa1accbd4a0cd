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
	defer k.noteRewrite(time.Now())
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

// noteRewrite follows a rewrite that began at the given time. A job that cannot keep up still erases in time, as it was
// told to, so only a warning can explain why it hardly processes records.
func (k *Keyed) noteRewrite(begin time.Time) {
	if k.rewriteLoad.add(begin, time.Now()) {
		k.Context.Logger.Warn("the operator spends most of its time rewriting its state, and so processes few records; " +
			"raise state.erase-within")
	}
}

// rewriteLoadWindow is long enough that one rewrite on a busy machine does not fill it.
const rewriteLoadWindow = 10 * time.Second

// rewriteLoad measures the share of time that rewrites take.
type rewriteLoad struct {
	// busy is the time of the rewrites since the window began.
	began    time.Time
	busy     time.Duration
	rewrites int
	reported bool
}

// add enters a rewrite. It returns true once, for the first window of which rewrites have taken more than half.
func (l *rewriteLoad) add(begin, end time.Time) (overloaded bool) {
	if l.rewrites == 0 {
		l.began = begin
	}
	l.rewrites++
	l.busy += end.Sub(begin)
	window := end.Sub(l.began)
	// A single rewrite fills its own window, however rare it is.
	if l.rewrites < 2 || window < rewriteLoadWindow {
		return false
	}
	overloaded = l.busy > window/2 && !l.reported
	*l = rewriteLoad{reported: l.reported || overloaded}
	return overloaded
}
