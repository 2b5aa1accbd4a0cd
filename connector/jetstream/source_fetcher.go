package jetstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

const (
	// runMessages is the most messages in a run.
	runMessages = 1024
	// probeInterval is how often a fetcher without messages compares its cursor with the end of the stream.
	probeInterval = 200 * time.Millisecond
	// stallTime is how long a consumer may fail to deliver a message that exists.
	stallTime = 15 * time.Second
)

// run is a part of a split.
type run struct {
	messages []delivery
	// next and time are those of the cursor after the run.
	next, time int64
	last       bool
}

// fetcher reads one split. A message moves from the consumer to taken, and from there to checked once
// every sequence before it is accounted for.
type fetcher struct {
	reader   *reader
	progress *progress
	// cursor is the position after the checked messages, and returned is its Next in the last run.
	cursor   cursor
	returned int64
	consumer atomic.Pointer[consumer]

	taken, checked []delivery
	// buffer is the memory of the last slice that was taken.
	buffer []delivery
	gaps   gapState
	// probeAt is when the next probe is due. stalledSince is when one first found an undelivered message.
	probeAt, stalledSince time.Time
	// movedAt is when messages last moved the cursor. An older description of the stream may end before the cursor.
	movedAt time.Time

	retry    *connector.Retry
	patience patience
	pause    time.Duration

	stopLag context.CancelFunc
	lagDone sync.WaitGroup
}

func (f *fetcher) start(s Split) {
	f.cursor = s.stored
	f.returned = s.stored.Next
	f.progress = f.reader.progressOf(s.SplitID())
	var ctx context.Context
	ctx, f.stopLag = context.WithCancel(f.reader.ctx.Context())
	f.retry = connector.NewRetry(ctx, "reading from JetStream")
	f.lagDone.Go(func() { f.reportLag(ctx, s.stored) })
}

// next waits for the next run, which is valid until the next call. It returns nil if ctx ends.
func (f *fetcher) next(ctx context.Context) (*run, error) {
	for len(f.checked) == 0 && f.cursor.Next == f.returned && !f.cursor.ended() {
		err := f.advance(ctx)
		if ctx.Err() != nil && !errors.Is(err, connector.ErrFatal) {
			return nil, nil
		}
		if err = f.patience.judge(err); errors.Is(err, connector.ErrFatal) {
			return nil, err
		}
		if err != nil {
			f.retry.Failed(f.reader.conn.address, err)
			f.progress.confirm(0, time.Time{})
			// An answer may be late because it waits behind messages, which a new consumer would fetch again.
			if c := f.consumer.Load(); c == nil || !c.usable() || !errors.Is(err, context.DeadlineExceeded) {
				f.closeConsumer()
			}
			f.pause = min(max(2*f.pause, minRetryPause), maxRetryPause)
			backoff.Sleep(ctx, f.pause)
		}
	}
	n := min(len(f.checked), runMessages)
	r := &run{messages: f.checked[:n], next: f.cursor.Next, time: f.cursor.Time, last: f.cursor.ended()}
	f.checked = f.checked[n:]
	if len(f.checked) > 0 {
		r.next, r.last = r.messages[n-1].sequence+1, false
	}
	f.returned = r.next
	return r, nil
}

// advance takes one step. If it fails, the cursor is unchanged.
func (f *fetcher) advance(ctx context.Context) error {
	c := f.consumer.Load()
	if c == nil {
		return f.open(ctx)
	}
	if len(f.taken) > 0 {
		return f.checkTaken(ctx)
	}
	clear(f.buffer)
	messages, drained, err := c.take(f.buffer)
	f.buffer, f.taken = messages, messages
	if err != nil {
		return f.reader.conn.explain(err)
	}
	if len(messages) > 0 {
		f.probeAt = time.Now()
		if !drained || f.cursor.Stop == 0 { // A bounded split ends without delay.
			f.probeAt = f.probeAt.Add(probeInterval)
		}
		return nil
	}
	timer := time.NewTimer(time.Until(f.probeAt))
	defer timer.Stop()
	select {
	case <-c.arrived:
	case <-ctx.Done():
	case <-timer.C:
		return f.probe(ctx, c)
	}
	return nil
}

// open creates the consumer. It checks the stream afterwards too, which proves that the consumer reads the same stream.
func (f *fetcher) open(ctx context.Context) error {
	info, err := f.checkStream(ctx)
	if err != nil {
		return err
	}
	c, err := openConsumer(ctx, f.reader, &info.Config, &f.cursor)
	if err != nil {
		return err
	}
	after, err := f.checkStream(ctx)
	if err == nil {
		err = f.checkLastMessage(ctx, after)
	}
	if err != nil {
		c.close(ctx)
		return err
	}
	if f.progress.firstEnd.CompareAndSwap(0, endOf(info)) {
		f.reader.ctx.Wake()
	}
	c.start(f.reader.ctx.Context())
	f.consumer.Store(c)
	f.gaps.sparse, f.gaps.waited = isSparse(after), false
	f.probeAt, f.stalledSince = time.Now(), time.Time{}
	return nil
}

func (f *fetcher) checkTaken(ctx context.Context) error {
	// A probe may have passed messages that were deleted on their way.
	for len(f.taken) > 0 && f.taken[0].sequence < f.cursor.Next {
		f.taken = f.taken[1:]
	}
	if len(f.taken) == 0 {
		return nil
	}
	messages, end := f.taken, f.cursor.limit(f.taken[len(f.taken)-1].sequence+1)
	if i := slices.IndexFunc(messages, func(d delivery) bool { return d.sequence >= end }); i >= 0 {
		messages = messages[:i]
	}
	if err := f.pass(ctx, messages, end); err != nil {
		return err
	}
	for _, d := range f.taken {
		f.cursor.Time = max(f.cursor.Time, d.time)
	}
	f.taken = nil
	f.checked = messages
	f.movedAt = time.Now()
	f.gaps.waited = false
	f.progress.confirm(0, time.Time{})
	f.working()
	return nil
}

// probe moves the cursor to the end of the stream if no message of the split lies before it.
func (f *fetcher) probe(ctx context.Context, c *consumer) error {
	info, asked, err := f.reader.watch.since(ctx, f.movedAt)
	if err == nil {
		err = f.checkInfo(ctx, info)
	}
	if err != nil {
		return err
	}
	if c.interrupted() {
		return f.reader.conn.explain(errInterrupted)
	}
	if end := f.cursor.limit(endOf(info)); end > f.cursor.Next {
		if c.busy() { // The consumer notices by itself if its request gets no answer.
			f.stalledSince = time.Time{}
			return f.awaitDelivery()
		}
		switch due, err := f.messageDue(ctx, c, info, end); {
		case err != nil:
			return err
		case due:
			return f.awaitDelivery()
		}
		if err := f.pass(ctx, nil, end); err != nil {
			return err
		}
		f.cursor.Time = max(f.cursor.Time, lastTimeOf(info))
	}
	f.progress.confirm(f.cursor.Next, asked)
	f.gaps.waited = true
	f.probeAt = time.Now().Add(probeInterval)
	f.working()
	return nil
}

// messageDue reports whether the consumer has a message to deliver. If it has none, the split has none before end.
func (f *fetcher) messageDue(ctx context.Context, c *consumer, info *natsjs.StreamInfo, end int64) (due bool, err error) {
	conn, q := f.reader.conn, messageQuery{Sequence: f.cursor.Next, NextFor: f.cursor.Filter}
	if conn.answerMayNotFit(info) {
		// The consumer's count may lag, so it can only show that a message exists.
		if n, err := c.untaken(ctx); err != nil || n > 0 {
			return n > 0, conn.explain(err)
		}
	}
	var m *storedMessage
	if f.reader.sawLarge.Load() {
		m, err = conn.locate(ctx, info, q)
	} else { // A large answer is now too unlikely to justify a new consumer for each probe.
		m, err = conn.message(ctx, q)
	}
	return m != nil && m.Sequence < end, err
}

func (f *fetcher) awaitDelivery() error {
	now := time.Now()
	f.progress.confirm(0, time.Time{})
	f.probeAt = now.Add(probeInterval)
	if f.stalledSince.IsZero() {
		f.stalledSince = now
	}
	if now.Sub(f.stalledSince) > stallTime {
		return f.reader.conn.explain(fmt.Errorf("the consumer has not delivered the message after sequence %d for %v", f.cursor.Next-1, stallTime))
	}
	return nil
}

func (f *fetcher) working() {
	f.retry.Succeeded()
	f.pause, f.stalledSince = 0, time.Time{}
}

func (f *fetcher) closeConsumer() {
	f.taken = nil
	f.progress.confirm(0, time.Time{})
	if c := f.consumer.Swap(nil); c != nil {
		c.close(f.reader.ctx.Context())
	}
}

func (f *fetcher) close() {
	if f.stopLag != nil {
		f.stopLag()
		f.closeConsumer()
		f.lagDone.Wait()
	}
}
