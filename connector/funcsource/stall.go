package funcsource

import (
	"math/bits"
	"time"
)

// The caller of Emit may hold what an acknowledgment needs, such as the only connection to a database. The source sees
// only that the acknowledgments stall, and then lets Emit return.

const (
	// Acknowledgments stall if none ends for stallFactor times the usual duration of a call, within minStall and maxStall.
	// That is 500 ms for calls of 5 ms, so that jitter lets in no messages, and 4 s for calls of 1 s. maxStall leaves
	// the call half of its timeout.
	stallFactor = 4
	minStall    = 500 * time.Millisecond
	maxStall    = ackTimeout / 2
	// firstStall applies until a call has been measured. The first call may have to connect.
	firstStall = 2 * time.Second
	// stopStall replaces maxStall during a stop, so that two stalls leave a third of endTimeout.
	stopStall = endTimeout / 3
	// unreadStall replaces minStall while Emit waits for the job to read, which needs no acknowledgment. Otherwise the 3 s
	// of retries for an expired receipt would let in 10,000 messages, which a job of 20 ms per record reads in 200 s.
	unreadStall = 5 * time.Second
	// A stall lets Emit return firstReleases times, and that number doubles after each releaseStep. One slow call of 1 s thus
	// lets in 128 messages and not 10,000, and a caller that holds a connection for 1,000 rows frees it after 3 s more.
	firstReleases = 128
	releaseStep   = time.Second
)

// ackProgress detects stalled acknowledgments. The inbox's mutex guards it.
type ackProgress struct {
	// due counts the acknowledgments that completed checkpoints have allowed, and ended those that have succeeded or
	// have used up their retries.
	due, ended int64
	// since is when the last one ended, or when one became due while none was left.
	since time.Time
	// releases counts how often Emit has returned since then because of a stall.
	releases uint
	// releasedAt is when Emit first returned because of the last stall, and dueAtStall is due at that time.
	releasedAt time.Time
	dueAtStall int64
	// Emit does not wait for acknowledgments until ended reaches exemptUntil.
	exemptUntil int64
}

// release notes that Emit returns because of a stall. After two stalls among the same acknowledgments, each of them
// probably needs Emit's caller. The rest are exempt, because 100 of them would otherwise take 100 stalls, or 50 s.
func (p *ackProgress) release() {
	p.releases++
	if p.releasedAt.After(p.since) || p.exempt() {
		return
	}
	if p.ended < p.dueAtStall {
		p.exemptUntil = p.due
	}
	p.releasedAt, p.dueAtStall = time.Now(), p.due
}

func (p *ackProgress) exempt() bool { return p.ended < p.exemptUntil }

// noteAcksDue notes that a checkpoint has allowed n more acknowledgments.
func (b *inbox) noteAcksDue(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.progress.ended == b.progress.due {
		b.progress.since = time.Now()
		b.progressed.Broadcast()
	}
	b.progress.due += int64(n)
}

func (b *inbox) noteAckEnded() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.progress.ended++
	b.progress.releases = 0
	b.progress.since = time.Now()
}

// untilStall returns how much longer Emit may wait if no acknowledgment ends. unread is true if it waits for the job to
// read. limited is false if it may wait indefinitely. The caller holds the mutex.
func (b *inbox) untilStall(unread bool) (left time.Duration, limited bool) {
	if b.progress.ended == b.progress.due || b.overfull {
		return 0, false
	}
	limit := firstStall
	if b.pace.measured {
		limit = min(max(stallFactor*b.pace.call, minStall), maxStall)
	}
	stopping := b.receiving.Err() != nil
	switch {
	case unread && !stopping:
		limit = max(limit, unreadStall)
	case b.progress.exempt():
		limit = 0
	case stopping:
		limit = min(limit, stopStall)
	}
	limit += releaseStep * time.Duration(bits.Len(b.progress.releases/firstReleases))
	return limit - time.Since(b.progress.since), true
}
