package funcsource

import "time"

// A queue repeats a message that waits too long, so what waits in the source is bounded in time. Emit accepts its
// records first and waits afterwards. The user's function thus holds no message meanwhile, and receives none during a stop.
// The exception is a stall of the acknowledgments; see ackProgress.

const (
	// pollsAhead is how many polls of records may wait for the job. The engine sizes a poll at up to 25 ms of work.
	pollsAhead = 4
	// minUnread is the number of records that may wait for even the slowest job.
	minUnread = 8
	// ackBacklog is how long the acknowledgments of all accepted deliveries may take, if checkpoints take no time.
	ackBacklog = time.Second
)

// pace holds the measurements of an inbox, whose mutex guards it. The zero value stands for none.
type pace struct {
	// poll is the number of records that the job last asked for.
	poll int
	// ack is the average time from one acknowledgment to the next while some are waiting.
	ack time.Duration
	// call is the average duration of one acknowledgment, and measured is true after the first.
	call     time.Duration
	measured bool
	// checkpoint is how long the last checkpoint has taken from its request to its completion.
	checkpoint time.Duration
}

// acksLag reports whether so many deliveries would wait too long for their acknowledgments. The bound grows with the
// wait for a checkpoint, so that the acknowledgments never run out of work while the source holds back.
func (p *pace) acksLag(deliveries int) bool {
	return deliveries > minUnread && time.Duration(deliveries)*p.ack > ackBacklog+2*p.checkpoint
}

// measureAck adds one successful acknowledgment to the averages, without the time for which Emit may have blocked it.
func (b *inbox) measureAck(began time.Time, concurrent int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	took := min(time.Since(began), time.Since(b.progress.releasedAt))
	p := &b.pace
	if !p.measured {
		p.call, p.measured = took, true
	}
	p.call += (took - p.call) / 8
	p.ack = p.call / time.Duration(concurrent)
}

// awaitDemand waits until the job wants the records that follow the delivery with this end, or until the
// acknowledgments stall. If the inbox ends first, it returns an error unless a checkpoint holds that delivery.
func (b *inbox) awaitDemand(end int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.open.Err() == nil {
		unread := end-b.emitted > int64(max(pollsAhead*b.pace.poll, minUnread))
		stopping := b.receiving.Err() != nil
		if !unread && !stopping && !b.pace.acksLag(b.deliveries) {
			return nil
		}
		switch left, limited := b.untilStall(unread); {
		case !limited:
			b.progressed.Wait()
		case left > 0:
			timer := time.AfterFunc(left, b.wakeEmit)
			b.progressed.Wait()
			timer.Stop()
		default:
			b.progress.release()
			if stopping {
				b.stopEnd = min(b.stopEnd, b.accepted)
			}
			return nil
		}
	}
	if end > b.completed {
		return errEnded
	}
	return nil
}

func (b *inbox) wakeEmit() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.progressed.Broadcast()
}

// StopReceiving implements jobcontext.Queue.
func (b *inbox) StopReceiving() (unread int64) {
	b.stopReceiving()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.progressed.Broadcast() // A stop shortens untilStall.
	return max(min(b.accepted, b.stopEnd)-b.emitted, 0) + b.entering.Load()
}

// leftByStop returns the number of records that were accepted after stopEnd and that no checkpoint holds.
func (b *inbox) leftByStop() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.accepted-max(b.stopEnd, b.completed), 0)
}
