package coord

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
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
	// Serial is true if the sink's commits are known to add up; see isSerial.
	Serial bool
}

func (e SinkPrepared) String() string {
	if e.Serial {
		return fmt.Sprintf("serial sink %s prepared %d", e.Sink, e.ID)
	}
	return fmt.Sprintf("sink %s prepared %d", e.Sink, e.ID)
}

// isSerial reports whether committables in a format, which may be nil, are known to be committed one checkpoint after
// the other. That holds for the packages twophase and writeahead, and for the calls of a file sink that do not call
// DeclareSharedCommit. Unlike the committer's type, the format also shows through a user's wrapper.
func isSerial(f *codec.Format) bool {
	if f == nil {
		return false
	}
	kind, _, _ := strings.Cut(f.ID, "+") // The format of a transaction's handle follows.
	return kind == "weir.twophase" || kind == "weir.writeahead" || kind == "weir.filesink"
}

func (c *Core) onSinkPrepared(e SinkPrepared) {
	p := c.paces[e.Sink]
	if !slices.Contains(p.output, e.ID) {
		p.output = append(p.output, e.ID)
	}
	p.serial = e.Serial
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

// maxUnprovenWait is the longest time in ms for which a Wanted waits for a sink whose commits may not add up. If that
// sink commits all waiting checkpoints at the cost of one, the wait shortens no stop, and a sender behind a commit of
// 20 s would miss a usual deadline of 10 s. Commits of a few seconds still set their full pace.
const maxUnprovenWait = 5000

// pacedWantedAt returns the earliest time that the paces allow for the checkpoint of a Wanted. That is when fewer than
// maxUnpacedCommits commits are expected to be outstanding, or when all are expected to end within one interval.
func (c *Core) pacedWantedAt() (at int64) {
	for _, p := range c.paces {
		n := len(p.output)
		if n < maxUnpacedCommits {
			continue
		}
		allowed := min(p.outputEnd(n-maxUnpacedCommits+1), p.outputEnd(n)-c.opt.Interval)
		if !p.serial && !p.cost.addsUp {
			allowed = min(allowed, c.wantedSince+maxUnprovenWait)
		}
		at = max(at, allowed)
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

	// serial is SinkPrepared.Serial, and cost measures the same for other sinks.
	serial bool
	cost   commitCost
}

// commitCost finds out whether the commits of a sink add up, by comparing calls with different numbers of checkpoints.
type commitCost struct {
	// fewest is the lowest number of checkpoints with output that a call has had, or 0. The last such call took
	// tookFewest ms.
	fewest, tookFewest int64
	// addsUp is the result of the last larger call. A call that an outage has prolonged thus counts only until the next.
	addsUp bool
}

// observe notes that a call has committed the output of n checkpoints in took ms.
func (c *commitCost) observe(n, took int64) {
	if c.fewest == 0 || n <= c.fewest {
		c.fewest, c.tookFewest = n, took
		return
	}
	// The limit is halfway between the two kinds. If one checkpoint takes 2 s, three add up if they take over 4 s.
	ifShared := c.tookFewest
	ifSerial := c.tookFewest * n / c.fewest
	c.addsUp = took > (ifShared+ifSerial)/2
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

// outputCommitted updates output, eachOutput and cost. Call it after committed. A commit without output changes none.
func (p *commitPace) outputCommitted(e SinkCommitted, now, timeout int64) {
	before := len(p.output)
	p.output = slices.DeleteFunc(p.output, func(id int64) bool { return id <= e.ID })
	if n := before - len(p.output); n > 0 {
		p.eachOutput = e.Took / int64(n)
		p.cost.observe(int64(n), e.Took)
	}
	if now < p.offUntil || p.eachOutput > timeout/timeoutMargin {
		p.eachOutput = 0
	}
}

// outputEnd returns when the commits of the first n checkpoints of output are expected to end.
func (p *commitPace) outputEnd(n int) int64 { return p.began + int64(n)*p.eachOutput }
