package coord

import (
	"fmt"
	"slices"
)

// The values of Config.CommitPace.
const (
	// PaceAuto follows all commits that do not call DeclareSharedCommit. A committer of unknown kind counts
	// too: if it takes 3 s for each checkpoint, one per second would soon leave more commits than a stop can wait for.
	PaceAuto  = "auto"
	PaceNever = "never"
)

// SinkCommitted reports that a sink which sets a pace has committed the checkpoints up to ID, in a call of Took ms. It
// precedes their CommittedUpTo, unless the sink had nothing to commit.
type SinkCommitted struct {
	Sink     string
	ID, Took int64
}

func (e SinkCommitted) String() string {
	return fmt.Sprintf("sink %s committed up to %d in %d ms", e.Sink, e.ID, e.Took)
}

// SinkPrepared reports that a sink which sets a pace has committables of the checkpoint ID. It may be repeated.
type SinkPrepared struct {
	Sink string
	ID   int64
}

func (e SinkPrepared) String() string { return fmt.Sprintf("sink %s prepared %d", e.Sink, e.ID) }

func (c *Core) onSinkPrepared(e SinkPrepared) {
	p := c.paces[e.Sink]
	if !slices.Contains(p.output, e.ID) {
		p.output = append(p.output, e.ID)
	}
	c.paces[e.Sink] = p
}

func (c *Core) onSinkCommitted(e SinkCommitted) {
	p := c.paces[e.Sink]
	checkpoints := c.uncommittedAfter(p.done) - c.uncommittedAfter(e.ID)
	p.began = c.now - e.Took
	p.committed(max(checkpoints, 1), c.now, c.opt.Timeout)
	p.outputCommitted(e, c.now, c.opt.Timeout)
	p.done = e.ID
	c.paces[e.Sink] = p
}

// beginCommits notes that the idle sinks begin to commit. Call it before a checkpoint is added to c.uncommitted.
func (c *Core) beginCommits() {
	for sink, p := range c.paces {
		if c.uncommittedAfter(p.done) == 0 {
			p.began = c.now
			c.paces[sink] = p
		}
	}
}

// pacedAt returns the earliest time that the paces allow for a periodic checkpoint.
func (c *Core) pacedAt() (at int64) {
	for _, p := range c.paces {
		at = max(at, p.end(c.uncommittedAfter(p.done))-c.opt.Interval)
	}
	return at
}

// maxUnpacedCommits is the number of outstanding commits at which the pace also delays a Wanted. A sender thus does
// not wait for one or two slow commits, but five senders a second cannot queue 16 commits of 2 s before a stop.
const maxUnpacedCommits = 3

// pacedWantedAt returns the earliest time that the paces allow for the checkpoint of a Wanted. That is when fewer than
// maxUnpacedCommits commits are expected to be outstanding, or when all are expected to end within one interval.
func (c *Core) pacedWantedAt() (at int64) {
	for _, p := range c.paces {
		if n := len(p.output); n >= maxUnpacedCommits {
			at = max(at, min(p.outputEnd(n-maxUnpacedCommits+1), p.outputEnd(n)-c.opt.Interval))
		}
	}
	return at
}

func (c *Core) uncommittedAfter(id int64) (n int) {
	for _, other := range c.uncommitted {
		if other > id {
			n++
		}
	}
	return n
}

// commitPace measures how long a sink takes to commit a checkpoint. Times are in milliseconds.
//
// The sink commits one checkpoint at a time, at a cost that hardly depends on its size. If checkpoints were more
// frequent than such commits, the output would fall further behind with each of them. A periodic checkpoint therefore
// begins only when the outstanding commits are expected to end within one interval. With an interval of 1 s and commits
// of 3 s, it begins 2 s after the last commit has begun.
//
// Only commits that have returned set the pace. While a fast sink is stuck, checkpoints thus continue up to
// maxUncommitted, and the other sinks keep publishing.
type commitPace struct {
	// done is the checkpoint up to which the sink has committed.
	done int64
	// began is when the sink began to commit its oldest uncommitted checkpoint.
	began int64
	// each is the time per checkpoint of the last commits, or 0 without a pace.
	each int64
	// offUntil is the time before which commits set no pace; see timeoutMargin.
	offUntil int64

	// output has the uncommitted checkpoints in which the sink has committables, and eachOutput is like each for
	// those. A Wanted follows only these two, because many requests cause no output, and their commits take no time.
	output     []int64
	eachOutput int64
}

// timeoutMargin keeps the pace from causing timeouts. A delayed checkpoint is larger, so its commit can take several
// times as long, and barriers and the transactions of other sinks may wait for that commit. With a checkpoint timeout of
// 10 min, a commit of over 75 s therefore turns the pace off for the next 10 min.
const timeoutMargin = 8

// committed notes that the commits of n checkpoints have returned now. timeout is that of a checkpoint.
func (p *commitPace) committed(n int, now, timeout int64) {
	p.each = (now - p.began) / int64(n)
	p.began = now
	if p.each > timeout/timeoutMargin {
		p.offUntil = now + timeout
	}
	if now < p.offUntil {
		p.each = 0
	}
}

// end returns when the commits of n uncommitted checkpoints are expected to end.
func (p *commitPace) end(n int) int64 { return p.began + int64(n)*p.each }

// outputCommitted updates output and eachOutput. Call it after committed. A commit without output changes neither.
func (p *commitPace) outputCommitted(e SinkCommitted, now, timeout int64) {
	before := len(p.output)
	p.output = slices.DeleteFunc(p.output, func(id int64) bool { return id <= e.ID })
	if n := before - len(p.output); n > 0 {
		p.eachOutput = e.Took / int64(n)
	}
	if now < p.offUntil || p.eachOutput > timeout/timeoutMargin {
		p.eachOutput = 0
	}
}

// outputEnd returns when the commits of the first n checkpoints of output are expected to end.
func (p *commitPace) outputEnd(n int) int64 { return p.began + int64(n)*p.eachOutput }
