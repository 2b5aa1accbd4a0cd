package funcsource

import "time"

// A queue repeats a message that waits too long, so what waits in the source is bounded in time. Emit accepts its
// records first and waits afterwards. The user's function thus holds no message meanwhile, and receives none during a stop.

const (
	// pollsAhead is how many polls of records may wait for the job. The engine sizes a poll at about 25 ms of work.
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
	// checkpoint is how long the last checkpoint has taken from its request to its completion.
	checkpoint time.Duration
}

// acksLag reports whether so many deliveries would wait too long for their acknowledgments. The bound grows with the
// wait for a checkpoint, so that the acknowledgments never run out of work while the source holds back.
func (p *pace) acksLag(deliveries int) bool {
	return deliveries > minUnread && time.Duration(deliveries)*p.ack > ackBacklog+2*p.checkpoint
}

// measureAck adds one successful acknowledgment to the average.
func (b *inbox) measureAck(d time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pace.ack == 0 {
		b.pace.ack = d
	}
	b.pace.ack += (d - b.pace.ack) / 8
}

// awaitDemand waits until the job wants the records that follow the delivery with this end. If the inbox ends first,
// it returns an error unless a checkpoint holds that delivery.
func (b *inbox) awaitDemand(end int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.open.Err() == nil {
		full := end-b.emitted > int64(max(pollsAhead*b.pace.poll, minUnread)) || b.pace.acksLag(b.deliveries)
		if !full && b.receiving.Err() == nil {
			return nil
		}
		b.progressed.Wait()
	}
	if end > b.completed {
		return errEnded
	}
	return nil
}

// StopReceiving implements jobcontext.Queue.
func (b *inbox) StopReceiving() (unread bool) {
	b.stopReceiving()
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.emitted < b.accepted || b.entering.Load() > 0
}
