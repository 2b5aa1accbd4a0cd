package coord

// commitPace measures how long the sinks take to commit a checkpoint. Times are in milliseconds.
//
// Many sinks commit one checkpoint at a time, at a cost that hardly depends on its size. If checkpoints were more
// frequent than such commits, the output would fall further behind with each of them. A periodic checkpoint therefore
// begins only when the outstanding commits are expected to end within one interval. With an interval of 1 s and commits
// of 3 s, it begins 2 s after the last commit has begun.
//
// Only commits that have returned set the pace. While a fast sink is stuck, checkpoints thus continue up to
// maxUncommitted, and the other sinks keep publishing.
type commitPace struct {
	// began is when the sinks began to commit the oldest uncommitted checkpoint.
	began int64
	// each is the time per checkpoint of the last commits, or 0 without a pace.
	each int64
	// offUntil is the time before which commits set no pace; see timeoutMargin.
	offUntil int64
}

// timeoutMargin keeps the pace from causing timeouts. A delayed checkpoint is larger, so its commit can take several
// times as long, and barriers and the transactions of other sinks may wait for that commit. With a checkpoint timeout of
// 10 min, a commit of over 75 s therefore turns the pace off for the next 10 min.
const timeoutMargin = 8

// committed notes that the commits of n checkpoints have returned now. timeout is that of a checkpoint.
func (p *commitPace) committed(n int, now, timeout int64) {
	if n == 0 {
		return
	}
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
