package coord

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// publishNext publishes the oldest snapshot that all tasks have acknowledged. It publishes one snapshot at a time,
// because the checkpoints that _metadata names for deletion depend on the outcome of the previous Publish.
func (c *Core) publishNext() {
	if c.publishing != nil {
		return
	}
	i := slices.IndexFunc(c.pending, func(p *pending) bool { return len(p.waiting) == 0 })
	if i < 0 {
		return
	}
	p := c.pending[i]
	// A commit that returns during the Publish is still listed in this _metadata, so the completion must not use the
	// later value.
	p.reusable = c.committed
	if p.kind != snapshot.Savepoint {
		p.deletes = c.deletable()
	}
	c.publishing = p
	c.do(Publish{p.id, p.deletes})
}

// deletable returns the checkpoints to delete when the next checkpoint completes: the orphans, and
// the checkpoints beyond the retained number or age whose commits are resolved.
func (c *Core) deletable() []int64 {
	ids := slices.Clone(c.orphans)
	resolved := func(id int64) bool { return len(c.uncommitted) == 0 || id < c.uncommitted[0] }
	excess := len(c.completed) + 1 - c.opt.Retained
	for i, id := range c.completed {
		if c.isTooOld(id) {
			excess = max(excess, i+1)
		}
	}
	for i := 0; i < excess && resolved(c.completed[i]); i++ {
		ids = append(ids, c.completed[i])
	}
	slices.Sort(ids)
	return ids
}

// isTooOld reports whether a completed checkpoint would keep removed data for too long.
func (c *Core) isTooOld(id int64) bool {
	triggered, known := c.triggered[id]
	return known && c.opt.RetainedAge > 0 && c.now-triggered >= c.opt.RetainedAge
}

func (c *Core) onPublished(e Published) {
	p := c.publishing
	if p == nil || p.id != e.ID {
		return
	}
	c.publishing = nil
	switch e.Outcome {
	case PublishedFenced:
		c.fail(e.Err)
	case PublishedFailed:
		// Only the response may have been lost, so recovery may restore p. Its files must stay until a later checkpoint
		// has completed.
		if p.kind != snapshot.Savepoint {
			c.orphans = append(c.orphans, p.id)
			c.subsume(p.id) // older checkpoints must not delete files or reuse transactions that p may list
		}
		c.failed(p, e.Err, false)
	case PublishedTaken:
		c.retryWithNextID(p)
	default:
		c.published(p, e.Committables)
	}
}

// retryWithNextID aborts a snapshot whose id another attempt has used, and triggers it again under
// the next id if the job's state permits.
func (c *Core) retryWithNextID(p *pending) {
	tokens := p.tokens
	p.tokens = nil
	c.abort(p, errIDTaken, true)
	switch {
	case p.stop || p.kind == snapshot.Final:
		c.retryAt = c.now // triggerStop sends the barrier again.
	case !c.isEnding() && len(c.down) == 0:
		c.send(&pending{kind: p.kind, native: p.native, early: p.early, path: p.path, tokens: tokens})
	default:
		c.reply(tokens, 0, errIDTaken)
	}
}

func (c *Core) published(p *pending, committables int) {
	c.remove(p)
	c.pauseUntil = c.now + c.opt.MinPause
	if !p.plainSavepoint() {
		c.subsume(p.id)
	}
	switch s := c.stop; {
	case s != nil && s.snapshot == p:
		// The commits wait for the record; see stopping.
		s.phase = stopRecording
		c.do(Append{Kind: recovery.StoppingRecord, ID: p.id})
	case p.kind == snapshot.Savepoint:
		// Recovery does not resume from this savepoint. If it committed its output, a crash would restore the checkpoint
		// before it and repeat that output. The next checkpoint commits instead; see followUpWanted.
		c.unmarked = append(c.unmarked, p)
		slices.SortFunc(c.unmarked, func(a, b *pending) int { return int(a.id - b.id) })
		if committables == 0 {
			p.marking = true
			c.do(Mark{p.id})
		}
	default:
		c.complete(p)
	}
}

// complete makes a published checkpoint the newest completed checkpoint: it notifies the tasks, and
// starts commits and deletions.
func (c *Core) complete(p *pending) {
	c.failures, c.latest = 0, p.id
	gone := func(id int64) bool { return slices.Contains(p.deletes, id) }
	c.completed = slices.DeleteFunc(c.completed, gone)
	for _, id := range p.deletes {
		delete(c.triggered, id)
	}
	c.orphans = slices.DeleteFunc(c.orphans, gone)
	if p.kind != snapshot.Savepoint {
		c.completed = append(c.completed, p.id)
		c.triggered[p.id] = p.triggered
	}
	c.beginCommits()
	c.uncommitted = append(c.uncommitted, p.id)
	oldest := p.id
	if len(c.completed) > 0 {
		oldest = c.completed[0]
	}
	c.do(NotifyComplete{p.id, oldest})
	if p.reusable > c.reusable {
		c.reusable = p.reusable
		c.do(NotifyCommitted{p.reusable})
	}
	c.do(Commit{p.id})
	if len(p.deletes) > 0 {
		c.do(Delete{p.deletes})
	}
	if !c.swept {
		c.swept = true
		c.do(Sweep{})
	}
	c.reply(p.tokens, p.id, nil)
}

// subsume aborts the pending checkpoints older than id. Recovery prefers the larger id, and that checkpoint lists
// their committables too. A savepoint continues, because a user waits for its files.
func (c *Core) subsume(id int64) {
	for _, p := range slices.Clone(c.pending) {
		if p.id < id && p.kind != snapshot.Savepoint {
			c.abort(p, ErrSubsumed, true)
		}
	}
}

func (c *Core) onCommitted(e CommittedUpTo) {
	c.committed = max(c.committed, e.ID)
	c.uncommitted = slices.DeleteFunc(c.uncommitted, func(id int64) bool { return id <= e.ID })
	for _, p := range c.unmarked {
		if p.id < c.committed && !p.marking {
			p.marking = true
			c.do(Mark{p.id})
		}
	}
	if s := c.stop; s != nil && s.phase == stopCommitting && c.committed >= s.snapshot.id {
		s.phase = stopMarking
		c.do(Mark{s.snapshot.id})
	}
}

func (c *Core) onMarked(e Marked) {
	if s := c.stop; s != nil && s.phase == stopMarking && s.snapshot.id == e.ID {
		if e.Err != nil {
			c.fail(e.Err)
			return
		}
		s.phase = stopRecorded
		c.do(Append{Kind: recovery.StoppedRecord, ID: e.ID, Outcome: s.outcome})
		return
	}
	for _, p := range c.unmarked {
		if p.id != e.ID {
			continue
		}
		var err error
		if e.Err != nil {
			err = &recovery.UncommittedError{ID: p.id, Path: p.path, Err: e.Err}
		}
		c.reply(p.tokens, p.id, err)
		c.unmarked = slices.DeleteFunc(c.unmarked, func(q *pending) bool { return q == p })
		return
	}
}

func (c *Core) onRecorded(e Recorded) {
	if c.cancel == cancelRecording {
		c.canceled(e.Err)
		return
	}
	s := c.stop
	switch {
	case s == nil:
	case e.Err != nil:
		c.fail(fmt.Errorf("write the %s record: %w", e.Kind, e.Err))
	case s.phase == stopRecording:
		s.phase = stopCommitting
		c.complete(s.snapshot)
	case s.phase == stopRecorded:
		c.reply(s.tokens, s.snapshot.id, nil)
		s.tokens = nil
		if s.outcome == recovery.Finished && c.opt.Retention == checkpoint.DeleteAtEnd {
			c.deleteAll()
		}
		c.finish(s.outcome)
	}
}
