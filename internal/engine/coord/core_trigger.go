package coord

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// listingPause is the time in ms for which periodic checkpoints rely on one listing of the shared files. The listing
// only finds files that someone else has deleted, and delays the commit by a request. At an interval of 100 ms, nine
// of ten checkpoints save that request, and a deleted file is still written again within about a second.
const listingPause = 1000

// trigger sends the barriers that are due.
func (c *Core) trigger() {
	switch {
	case !c.started || c.cancel != notCanceled || len(c.down) > 0:
		return
	case c.stop != nil:
		c.triggerStop()
		return
	case c.draining != nil:
		return
	}
	if c.followUpWanted() && c.now >= c.retryAt {
		c.send(&pending{kind: snapshot.Checkpoint})
	}
	if len(c.queue) > 0 && c.slotFree() {
		c.send(&pending{kind: snapshot.Checkpoint, tokens: c.queue})
		c.queue = nil
	}
	if at, ok := c.periodicAt(); ok && c.now >= at {
		c.send(&pending{kind: snapshot.Checkpoint, skipsListing: c.now < c.listingDue})
		c.due = c.now + c.opt.Interval
	}
	if at, ok := c.earlyAt(); ok && c.now >= at {
		c.send(&pending{kind: snapshot.Checkpoint, early: true})
	}
}

// send triggers p under the next id.
func (c *Core) send(p *pending) {
	p.id, p.triggered = c.next, c.now
	c.next++
	p.waiting = map[stage.TaskID]bool{}
	for t := range c.tasks {
		p.waiting[t] = true
	}
	c.pending = append(c.pending, p)
	if !p.skipsListing && p.kind != snapshot.Savepoint {
		c.listingDue = c.now + listingPause
	}
	c.do(Trigger{Path: p.path, Early: p.early, Barrier: &stage.Barrier{
		ID: p.id, Kind: p.kind, Native: p.native, Stop: p.stop, AtLeastOnce: c.opt.AtLeastOnce, Triggered: c.now,
		SharedFilesExist: p.skipsListing,
	}})
}

// slotFree reports whether MaxConcurrent permits another checkpoint.
func (c *Core) slotFree() bool {
	n := 0
	for _, p := range c.pending {
		if p.kind != snapshot.Savepoint {
			n++
		}
	}
	return n < c.opt.MaxConcurrent
}

// periodicAt returns the time of the next periodic checkpoint, which a Wanted brings forward. ok is
// false if periodic checkpoints are disabled or are waiting for something other than time.
func (c *Core) periodicAt() (at int64, ok bool) {
	if c.opt.Interval == 0 || !c.slotFree() || len(c.uncommitted) >= maxUncommitted {
		return 0, false
	}
	at = max(c.due, c.pacedAt())
	if c.wantedAwaitsTrigger() {
		at = min(at, max(c.wantedAt, c.pacedWantedAt()))
	}
	return max(at, c.pauseUntil), true
}

// wantedAwaitsTrigger reports whether no completed or pending checkpoint satisfies the last Wanted.
func (c *Core) wantedAwaitsTrigger() bool {
	return c.wanted > c.latest && !slices.ContainsFunc(c.pending, c.isWanted)
}

// isWanted reports whether the completion of p would satisfy the last Wanted.
func (c *Core) isWanted(p *pending) bool { return p.id >= c.wanted && !p.plainSavepoint() }

// followUpWanted reports whether a savepoint needs a later checkpoint to commit its committables,
// and no such checkpoint is in progress.
func (c *Core) followUpWanted() bool {
	var newest int64
	for _, p := range c.unmarked {
		if !p.marking {
			newest = p.id
		}
	}
	isLater := func(id int64) bool { return id > newest }
	isLaterCheckpoint := func(p *pending) bool { return p.id > newest && p.kind != snapshot.Savepoint }
	return newest > 0 && !slices.ContainsFunc(c.uncommitted, isLater) &&
		!slices.ContainsFunc(c.pending, isLaterCheckpoint)
}

// expire fails the snapshots whose time is up.
func (c *Core) expire() {
	for _, p := range slices.Clone(c.pending) {
		// A snapshot that all tasks have acknowledged may be in its Publish, which has a timeout of its own.
		if len(p.waiting) == 0 || c.now < c.deadline(p) || c.ended {
			continue
		}
		reason := fmt.Errorf("%w after %d ms: no acknowledgement from %s", ErrTimeout, c.now-p.triggered, c.missing(p))
		if hang := c.hang(); hang != nil {
			reason = fmt.Errorf("%w; %w", reason, hang)
		}
		if c.opt.RepeatsRows && c.latest == 0 && !p.stop {
			c.abort(p, fmt.Errorf("%w; the job continues, because its first checkpoint waits for the tables that the restore computes", reason), true)
		} else {
			c.failed(p, reason, true)
		}
	}
}

func (c *Core) missing(p *pending) string {
	var names []string
	for t := range p.waiting {
		names = append(names, taskName(t))
	}
	slices.Sort(names)
	if len(names) > 3 {
		return fmt.Sprintf("%s and %d more", names[0], len(names)-1)
	}
	return fmt.Sprint(names)
}

// failed aborts a failed snapshot, and fails the attempt if that exceeds the tolerated failures.
// discard must be false if the snapshot's _metadata may exist.
func (c *Core) failed(p *pending, reason error, discard bool) {
	if p.early {
		if c.coversEarly(p) {
			c.early = 0
		}
		c.abort(p, fmt.Errorf("%w; the job continues, but a crash before its next checkpoint would resolve "+
			"the start position again", reason), discard)
		return
	}
	c.abort(p, reason, discard)
	if p.plainSavepoint() || c.cancel != notCanceled {
		return
	}
	c.failures++
	c.retryAt = c.now + retryPause
	switch tolerable := c.opt.TolerableFailures; {
	case p.stop && c.opt.Off:
		c.fail(recovery.WithAdvice(fmt.Errorf("savepoint %d failed: %w", p.id, reason),
			"the job has no checkpoints to resume from: start it from an earlier savepoint with -s, or from scratch"))
	case p.stop && p.kind == snapshot.Savepoint:
		// The sources have stopped at the barrier, so only a restart lets the job continue.
		c.fail(recovery.WithAdvice(fmt.Errorf("savepoint %d failed: %w", p.id, reason), "the job was not stopped: it restarts from its last checkpoint if its restart strategy permits"))
	case p.stop && c.stop.failed():
		c.fail(fmt.Errorf("the final snapshot failed %d times: %w", suspendTries, reason))
	case tolerable >= 0 && c.failures > tolerable:
		c.fail(c.tooManyFailures(p, reason))
	}
}

// abort removes a pending snapshot, notifies the tasks and answers its requests with reason.
func (c *Core) abort(p *pending, reason error, discard bool) {
	c.remove(p)
	if discard {
		c.do(Discard{p.id})
	}
	c.do(NotifyAborted{p.id, reason})
	if c.isWanted(p) && !errors.Is(reason, ErrSubsumed) {
		c.wantedAt = c.now + retryPause
	}
	if c.coversEarly(p) && c.early > c.latest {
		c.earlyRetryAt = c.now + retryPause
	}
	c.reply(p.tokens, 0, fmt.Errorf("%s %d: %w", p.kind, p.id, reason))
	if s := c.stop; s != nil && s.snapshot == p {
		s.snapshot, s.phase = nil, stopWanted
	}
}

// setTimer requests a Tick for the next timeout, retry or periodic checkpoint.
func (c *Core) setTimer() {
	var at int64
	earliest := func(t int64) {
		if at == 0 || t < at {
			at = t
		}
	}
	for _, p := range c.pending {
		if len(p.waiting) > 0 {
			earliest(c.deadline(p))
		}
	}
	if c.started && c.cancel == notCanceled && len(c.down) == 0 {
		if s := c.stop; s != nil {
			if s.phase == stopWanted {
				earliest(c.retryAt)
			}
		} else if c.draining == nil {
			if t, ok := c.periodicAt(); ok {
				earliest(t)
			}
			if t, ok := c.earlyAt(); ok {
				earliest(t)
			}
			if c.followUpWanted() {
				earliest(c.retryAt)
			}
		}
	}
	if t, ok := c.abandonAt(); ok {
		earliest(t)
	}
	if at != c.timer {
		c.timer = at
		c.do(SetTimer{at})
	}
}

// tooManyFailures is the error of an attempt whose checkpoints have failed more often
// than it tolerates. It recommends tolerating more only where that can help.
func (c *Core) tooManyFailures(p *pending, reason error) error {
	err := fmt.Errorf("%s %d failed: %w", p.kind, p.id, reason)
	counts := fmt.Sprintf(" (failures in a row: %d, tolerated: %d", c.failures, c.opt.TolerableFailures)
	switch {
	case recovery.Fatal(reason) || errors.Is(reason, recovery.ErrLedgerGone):
		return err
	case errors.Is(reason, errRestoreHangs):
		return recovery.WithSuffix(err,
			counts+"). Check the storage, the local disk, and the codecs and migrations of the state. "+
				"If one read or call takes this long, raise execution.checkpointing.timeout")
	case errors.Is(reason, errOpenHangs):
		return recovery.WithSuffix(err, counts+"). Check what the function or connector waits for. "+
			"If it needs this long, raise execution.checkpointing.timeout")
	case errors.Is(reason, ErrTimeout):
		return recovery.WithSuffix(err, counts+"). A barrier waits behind the records before it, so look for back-pressure first: "+
			"speed up the busiest operator or raise its parallelism. If writing the state takes this long, raise execution.checkpointing.timeout")
	}
	return recovery.WithSuffix(err, counts+"; execution.checkpointing.tolerable-failed-checkpoints raises the limit)")
}
