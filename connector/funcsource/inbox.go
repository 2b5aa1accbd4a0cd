package funcsource

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/connector"
)

// A delivery is the records of one call of Send or Emit.
type delivery struct {
	// end is the number of records that the inbox has accepted, up to and including these.
	end int64
	// records is their number, and room is what they hold of the inbox's room.
	records int
	room    int64
	// checkpoint is the first snapshot that follows them, or 0.
	checkpoint int64
	// requestedAt is when that checkpoint was requested, or zero.
	requestedAt time.Time
	ack         func(context.Context) error
}

// inbox follows the deliveries of one reader from their acceptance to their acknowledgment. The records themselves
// are in a [queue]. An inbox ends with its reader, because a restart forgets the records since the last checkpoint.
type inbox struct {
	ctx   connector.ReaderContext
	limit int
	room  *semaphore.Weighted
	// open ends when the reader has been closed, and nothing more will be acknowledged.
	open   context.Context
	cancel context.CancelCauseFunc
	// receiving ends with open, or when the job begins to stop.
	receiving     context.Context
	stopReceiving context.CancelFunc
	// entering counts the calls of accept that have found no room.
	entering atomic.Int64

	mu sync.Mutex
	// progressed wakes awaitDemand.
	progressed sync.Cond
	pace       pace
	progress   ackProgress
	// stopEnd is accepted at the time when Emit first returned during a stop, or math.MaxInt64. The stop does not wait
	// for later records, which may keep coming.
	stopEnd int64
	// overfull is true once a stop has accepted a delivery without room. Emit then waits even during a stall.
	overfull bool
	// waiting is in the order of acceptance. Its first marked deliveries have a checkpoint, and those ids ascend.
	waiting []delivery
	marked  int
	// accepted, emitted and completed count records. Records are emitted in the order of acceptance, and are completed
	// once a completed checkpoint holds their delivery.
	accepted, emitted, completed int64
	// deliveries and records count what is accepted and not yet acknowledged.
	deliveries, records int
	// requestedAt is zero unless a checkpoint was requested since the last snapshot. The request stands until a later
	// checkpoint completes, so it covers all deliveries up to the next snapshot, even if that snapshot fails.
	requestedAt time.Time
	// snapshotted is emitted at the last snapshot.
	snapshotted int64
	// unread fires when the job has not read a waiting record for unreadTime, and then begins the problem stalled.
	unread  *time.Timer
	stalled *connector.Retry
	// err is the first failure of the user's functions.
	err error
}

func newInbox(ctx connector.ReaderContext, limit int) *inbox {
	b := &inbox{ctx: ctx, limit: limit, stopEnd: math.MaxInt64, room: semaphore.NewWeighted(int64(limit))}
	b.open, b.cancel = context.WithCancelCause(context.WithoutCancel(ctx.Context()))
	b.receiving, b.stopReceiving = context.WithCancel(b.open)
	b.progressed.L = &b.mu
	b.stalled = connector.NewRetry(ctx.Context(), "passing records to the job")
	b.unread = time.AfterFunc(unreadTime, b.reportUnread)
	return b
}

// finish ends open with errEnded.
func (b *inbox) finish() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cancel(errEnded)
	b.progressed.Broadcast()
}

const unreadTime = 10 * time.Second

var errUnread = errors.New("the job is not reading the source, so no record is confirmed: look for back-pressure, a rate limit, " +
	"an initial load, or watermark alignment with a source that lacks an idle timeout")

func (b *inbox) reportUnread() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.emitted < b.accepted {
		b.stalled.Failed("", errUnread)
	}
}

// watchUnread is called with the mutex held when the first record begins to wait, and when the job has read some.
func (b *inbox) watchUnread() {
	b.stalled.Succeeded()
	b.unread.Reset(unreadTime)
}

// stopWatching is called once open has ended.
func (b *inbox) stopWatching() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unread.Stop()
}

func (b *inbox) setGauges() {
	b.ctx.SetGauge("pendingRecords", "", b.accepted-b.emitted)
	b.ctx.SetGauge("unacknowledgedRecords", "", int64(b.records))
}

// accept waits for room, and calls store to put the n records of a delivery into the queue. It returns the
// delivery's end. After an error nothing was stored.
func (b *inbox) accept(ctx context.Context, n int, ack func(context.Context) error, store func()) (end int64, _ error) {
	defer b.ctx.Wake()
	room := int64(min(max(n, 1), b.limit))
	if !b.room.TryAcquire(room) {
		b.entering.Add(1)
		defer b.entering.Add(-1)
		wait, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(b.receiving, cancel)()
		switch {
		case b.room.Acquire(wait, room) == nil:
		case ctx.Err() != nil:
			return 0, cmp.Or(context.Cause(b.open), context.Cause(ctx))
		default: // The job is stopping. The records are in memory anyway, and no others will follow them.
			room = 0
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := context.Cause(b.open); err != nil {
		return 0, err
	}
	store()
	b.overfull = b.overfull || room == 0
	if b.accepted == b.emitted {
		b.watchUnread()
	}
	b.accepted += int64(n)
	b.deliveries, b.records = b.deliveries+1, b.records+n
	b.waiting = append(b.waiting, delivery{end: b.accepted, records: n, room: room, ack: ack})
	b.setGauges()
	return b.accepted, nil
}

// take calls move to emit at most limit records from the queue, and requests a checkpoint if one is due.
func (b *inbox) take(limit int, move func(n int)) (connector.Status, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil {
		return connector.Nothing, b.err
	}
	n := min(int(b.accepted-b.emitted), limit)
	move(n)
	b.emitted, b.pace.poll = b.emitted+int64(n), limit
	if n > 0 {
		b.watchUnread()
		b.progressed.Broadcast()
	}
	// A part of a delivery counts too, because a rate limit may wait for a checkpoint before it admits the rest.
	if b.requestedAt.IsZero() && (b.emitted > b.snapshotted || b.nextIsEmitted()) {
		b.requestedAt = time.Now()
		b.ctx.SendEvent(checkpointRequest{})
	}
	b.setGauges()
	switch {
	case n > 0 && b.emitted < b.accepted:
		return connector.More, nil
	case b.deliveries > 0: // The next record may be waiting for an acknowledgment, so the source is not idle.
		return connector.Held, nil
	}
	return connector.Nothing, nil
}

// hasUnread reports whether records wait for a poll or for room.
func (b *inbox) hasUnread() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.emitted < b.accepted || b.entering.Load() > 0
}

// nextIsEmitted reports whether all records of the first delivery without a checkpoint have been emitted.
func (b *inbox) nextIsEmitted() bool {
	return b.marked < len(b.waiting) && b.waiting[b.marked].end <= b.emitted
}

// mark assigns a snapshot to the deliveries that precede it.
func (b *inbox) mark(checkpoint int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for ; b.nextIsEmitted(); b.marked++ {
		d := &b.waiting[b.marked]
		d.checkpoint, d.requestedAt = checkpoint, b.requestedAt
	}
	b.requestedAt, b.snapshotted = time.Time{}, b.emitted
}

// complete removes the deliveries that a completed checkpoint holds. The caller must acknowledge and release each.
func (b *inbox) complete(checkpoint int64) []delivery {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for n < b.marked && b.waiting[n].checkpoint <= checkpoint {
		n++
	}
	if n > 0 {
		b.completed = b.waiting[n-1].end
		if at := b.waiting[0].requestedAt; !at.IsZero() {
			b.pace.checkpoint = time.Since(at)
		}
	}
	safe := slices.Clone(b.waiting[:n])
	b.waiting, b.marked = slices.Delete(b.waiting, 0, n), b.marked-n
	return safe
}

// release frees the room of an acknowledged delivery. It returns the number of deliveries that remain.
func (b *inbox) release(d delivery) (others int) {
	defer b.ctx.Wake()
	defer b.room.Release(d.room)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deliveries, b.records = b.deliveries-1, b.records-d.records
	if !b.pace.acksLag(b.deliveries) {
		b.progressed.Broadcast()
	}
	return b.deliveries
}

// fail makes the next poll fail the attempt.
func (b *inbox) fail(err error) {
	b.mu.Lock()
	b.err = cmp.Or(b.err, err)
	b.mu.Unlock()
	b.ctx.Wake()
}

// hasEmitted reports whether the job has seen the delivery with this end. The answer is final once open has ended.
func (b *inbox) hasEmitted(end int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return end <= b.emitted
}
