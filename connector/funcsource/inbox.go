package funcsource

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/connector"
)

// A delivery is the records of one call of Send or Emit.
type delivery struct {
	// end is the number of records that the inbox has accepted, up to and including these.
	end int64
	// records is their number.
	records int
	// checkpoint is the first snapshot that follows them, or 0.
	checkpoint int64
	ack        func(context.Context) error
}

// inbox follows the deliveries of one reader from their acceptance to their acknowledgment. The records themselves
// are in a [queue]. An inbox ends with its reader, because a restart forgets the records since the last checkpoint.
type inbox struct {
	ctx   connector.ReaderContext
	limit int
	room  *semaphore.Weighted
	// open ends when the reader has been closed, and nothing more will be acknowledged.
	open   context.Context
	finish context.CancelCauseFunc

	mu sync.Mutex
	// waiting is in the order of acceptance. Its first marked deliveries have a checkpoint, and those ids ascend.
	waiting []delivery
	marked  int
	// accepted and emitted count records. Records are emitted in the order of acceptance.
	accepted, emitted int64
	// deliveries and records count what is accepted and not yet acknowledged.
	deliveries, records int
	// requested is true if a checkpoint was requested since the last snapshot. The request stands until a later
	// checkpoint completes, so it covers all deliveries up to the next snapshot, even if that snapshot fails.
	requested bool
	// snapshotted is emitted at the last snapshot.
	snapshotted int64
	// unread fires when the job has not read a waiting record for unreadTime, and then begins the problem stalled.
	unread  *time.Timer
	stalled *connector.Retry
	// err is the first failure of the user's functions.
	err error
}

func newInbox(ctx connector.ReaderContext, limit int) *inbox {
	b := &inbox{ctx: ctx, limit: limit, room: semaphore.NewWeighted(int64(limit))}
	b.open, b.finish = context.WithCancelCause(context.WithoutCancel(ctx.Context()))
	b.stalled = connector.NewRetry(ctx.Context(), "passing records to the job")
	b.unread = time.AfterFunc(unreadTime, b.reportUnread)
	return b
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

// weight returns the room that a delivery of n records takes.
func (b *inbox) weight(n int) int64 { return int64(min(max(n, 1), b.limit)) }

// accept waits for room, and calls store to put the n records of a delivery into the queue. It returns the
// delivery's end. After an error nothing was stored.
func (b *inbox) accept(ctx context.Context, n int, ack func(context.Context) error, store func()) (end int64, _ error) {
	if !b.room.TryAcquire(b.weight(n)) {
		wait, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(b.open, cancel)()
		if b.room.Acquire(wait, b.weight(n)) != nil {
			return 0, cmp.Or(context.Cause(b.open), context.Cause(ctx))
		}
	}
	defer b.ctx.Wake()
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := context.Cause(b.open); err != nil {
		return 0, err
	}
	if store(); b.accepted == b.emitted {
		b.watchUnread()
	}
	b.accepted += int64(n)
	b.deliveries, b.records = b.deliveries+1, b.records+n
	b.waiting = append(b.waiting, delivery{end: b.accepted, records: n, ack: ack})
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
	if b.emitted += int64(n); n > 0 {
		b.watchUnread()
	}
	// A part of a delivery counts too, because a rate limit may wait for a checkpoint before it admits the rest.
	if !b.requested && (b.emitted > b.snapshotted || b.nextIsEmitted()) {
		b.requested = true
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

// nextIsEmitted reports whether all records of the first delivery without a checkpoint have been emitted.
func (b *inbox) nextIsEmitted() bool {
	return b.marked < len(b.waiting) && b.waiting[b.marked].end <= b.emitted
}

// mark assigns a snapshot to the deliveries that precede it.
func (b *inbox) mark(checkpoint int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for ; b.nextIsEmitted(); b.marked++ {
		b.waiting[b.marked].checkpoint = checkpoint
	}
	b.requested, b.snapshotted = false, b.emitted
}

// complete removes the deliveries that a completed checkpoint holds. The caller must acknowledge and release each.
func (b *inbox) complete(checkpoint int64) []delivery {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for n < b.marked && b.waiting[n].checkpoint <= checkpoint {
		n++
	}
	safe := slices.Clone(b.waiting[:n])
	b.waiting, b.marked = slices.Delete(b.waiting, 0, n), b.marked-n
	return safe
}

// release frees the room of an acknowledged delivery.
func (b *inbox) release(d delivery) {
	b.mu.Lock()
	b.deliveries, b.records = b.deliveries-1, b.records-d.records
	b.mu.Unlock()
	b.room.Release(b.weight(d.records))
	b.ctx.Wake()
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
