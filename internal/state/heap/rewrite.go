package heap

import (
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The files of a chain and of a tier keep values that were cleared or overwritten, or that have expired. Only further
// changes would replace those files, so a store also rewrites each key group once in a period. A rewrite removes the
// expired state, replaces the rows in the tier (tier_rewrite.go), and makes the next snapshot write a new base
// (delta_base.go).

// ScheduleRewrites makes Rewrite cover each key group once in period milliseconds. restored are the subtasks of the
// snapshot that the store was restored from, if any. It does nothing for a store whose snapshots share no files.
func (c *core) ScheduleRewrites(period, now int64, restored []snapshot.Subtask) {
	if period <= 0 || c.chain == nil && c.cache == nil {
		return
	}
	c.rewrites = newRewriteSchedule(period, restoredTimes(c.groups, restored, now))
	if c.chain != nil {
		c.chain.setRestoredTimes(c.rewrites.times)
	}
}

// IsRewriteDue reports whether Rewrite has work at now.
func (c *core) IsRewriteDue(now int64) bool {
	_, due := c.rewrites.due(now)
	return due
}

// Rewrite ends the current batch and rewrites the key groups that are due at now. It calls progress after each step,
// and stops at its error. The caller must call Rewrite several times in each period, best right before Freeze.
func (c *core) Rewrite(now int64, progress func() error) error {
	c.Release()
	for {
		first, due := c.rewrites.due(now)
		if !due {
			return nil
		}
		steps := c.rewriteSteps()
		if steps == 0 {
			return nil
		}
		n := len(c.tables)
		end := min(first+(n+steps-1)/steps, n)
		if err := c.rewriteGroups(first, end); err != nil {
			return err
		}
		c.rewrites.record(first, end, now)
		if err := progress(); err != nil {
			return err
		}
	}
}

// rewriteSteps returns the number of steps in which all key groups are rewritten, or 0 if the rewrite must wait.
func (c *core) rewriteSteps() int {
	if c.cache != nil {
		if steps, usesTier := c.cache.rewriteSteps(); usesTier {
			return steps
		}
	}
	// Each step adds a file to the chain.
	return int(min(max(c.liveBytes()/chainSmallBytes, 1), chainParts))
}

// liveBytes estimates the size of the state in memory.
func (c *core) liveBytes() int64 { return int64(c.Len())*int64(c.size) + int64(c.arena.Live()) }

// rewriteGroups rewrites the key groups with the indexes in [first, end).
func (c *core) rewriteGroups(first, end int) error {
	c.readTime()
	s := &sweep{thorough: true}
	for _, f := range c.fields {
		if f.TTL && f.Expire != nil {
			s.fields = append(s.fields, f)
			s.mask |= f.Bit
		}
	}
	for g := first; g < end && s.mask != 0; g++ {
		if t := &c.tables[g]; t.used > 0 {
			s.next = location{g, 0}
			c.sweepRun(s, t, t.size)
		}
	}
	if c.cache == nil {
		return nil
	}
	return c.cache.rewrite(keygroup.Range{First: c.groups.First + first, Last: c.groups.First + end - 1}, s.mask)
}

// Rewritten returns the value of snapshot.Subtask.Rewritten for a snapshot that is stored in a chain or as a tier's files.
func (f *Frozen) Rewritten() []snapshot.Rewritten { return f.rewriteTimes.stored(f.core.groups) }

// RewriteTimes returns the time of the last rewrite of each key group, or nil. The caller must not change it.
func (f *Frozen) RewriteTimes() []int64 { return f.rewriteTimes }
