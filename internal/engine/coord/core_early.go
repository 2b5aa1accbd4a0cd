package coord

// This file is the Core's handling of an early checkpoint, which stores the start position of a source. The job worked
// without that checkpoint, so it must not make the job fail: it waits until all tasks are open, because a slow Open
// would otherwise reach the checkpoint timeout sooner, and its failure is not counted. It does not move the periodic
// checkpoints either, because it has no output to commit. Nor must it bind a job whose first deployment has named a
// wrong input, so its metadata records whether the job has any other snapshot; see snapshot.Metadata.OnlyEarly.

import "slices"

// earlyAt returns the time of an early checkpoint. ok is false if none is needed, or if it must wait for an event.
func (c *Core) earlyAt() (at int64, ok bool) {
	if c.early <= c.latest || c.openings.open < int64(len(c.tasks)) || slices.ContainsFunc(c.pending, c.coversEarly) {
		return 0, false
	}
	if _, ok := c.periodicAt(); !ok {
		return 0, false
	}
	return max(c.earlyRetryAt, c.pauseUntil, c.pacedWantedAt()), true
}

// coversEarly reports whether the completion of p would satisfy the last Wanted with Early.
func (c *Core) coversEarly(p *pending) bool { return p.id >= c.early && !p.plainSavepoint() }
