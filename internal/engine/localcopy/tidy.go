package localcopy

import (
	"context"
	"time"
)

// keepTidy deletes unused files, gives space back and logs lasting failures, until ctx ends. It never
// waits for the storage.
func (c *Copy) keepTidy(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var swept int64
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.yieldSpace()
			c.monitor.Check()
		case <-c.untidy:
			c.prune()
			if id, _ := c.lastCompleted(); id > swept {
				swept = id
				c.endFills()
				c.diskFailed(c.folder.sweepOutdated())
			}
		}
	}
}

// lastCompleted returns the fields completed and newest.
func (c *Copy) lastCompleted() (id int64, files items) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.completed, c.newest
}

// prune deletes the files that nothing needs. Every file is needed before it gets its name.
func (c *Copy) prune() {
	for _, name := range c.folder.files() {
		if !c.needs(name) {
			c.diskFailed(removeFile(c.folder.Path(name)))
		}
	}
}

func (c *Copy) needs(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, files := range c.pending {
		if files.has(name) {
			return true
		}
	}
	return c.newest.has(name) || c.unverified.has(name) || c.drafts[name]
}

// yieldSpace deletes files until the reserve is free again, if the disk is about to fill up.
func (c *Copy) yieldSpace() {
	if !c.space().isShort() {
		return
	}
	for _, name := range c.folder.files() {
		full := c.space().admit(0)
		if full == nil {
			return
		}
		c.diskFailed(full)
		c.diskFailed(removeFile(c.folder.Path(name)))
	}
}
