package jetstream

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

// progress is what the fetcher of a split and the reader know about each other.
type progress struct {
	// firstEnd is the end of the stream that the fetcher has seen first, or 0.
	firstEnd atomic.Int64
	// created is the creation time under which the fetcher has last recognized the stream.
	created atomic.Int64

	mu sync.Mutex
	// emitted is the reader's position, and holes is the cursor's Holes there.
	emitted, holes int64
	// ahead is what the fetcher has passed after that position, in order.
	ahead []stretch
	// The stream had no message of the split from confirmedEnd on at the time confirmedAt.
	confirmedEnd int64
	confirmedAt  time.Time
}

// stretch is a number of messages or holes before the sequence end.
type stretch struct{ end, messages, holes int64 }

func (p *progress) add(s stretch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ahead = append(p.ahead, s)
}

// emittedUpTo sets the reader's position and returns the holes that remain.
func (p *progress) emittedUpTo(next int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.emitted = next; len(p.ahead) > 0 && p.ahead[0].end <= next; p.ahead = p.ahead[1:] {
		p.holes -= p.ahead[0].holes
	}
	return p.holes
}

// confirm records an end of the split. The zero time withdraws it.
func (p *progress) confirm(end int64, at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confirmedEnd, p.confirmedAt = end, at
}

func (p *progress) caughtUp() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.emitted < p.confirmedEnd {
		return time.Time{}
	}
	return p.confirmedAt
}

// waiting returns the reader's position, and the messages that the fetcher has passed after it.
func (p *progress) waiting() (emitted, messages int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.ahead {
		messages += s.messages
	}
	return p.emitted, messages
}

const (
	lagGauge    = "pendingRecords"
	lagInterval = time.Second
)

// reportLag sets the lag gauge until ctx ends. It has its own goroutine, because a fetcher rests under back-pressure.
func (f *fetcher) reportLag(ctx context.Context, split cursor) {
	defer f.reader.ctx.SetGauge(lagGauge, split.id(), connector.UnknownGauge)
	for {
		f.reader.ctx.SetGauge(lagGauge, split.id(), f.lag(ctx, &split))
		if !backoff.Sleep(ctx, lagInterval) {
			return
		}
	}
}

// lag returns the number of messages that are not emitted. While a filter has no consumer, it includes other subjects.
func (f *fetcher) lag(ctx context.Context, split *cursor) int64 {
	info, _, err := f.reader.watch.since(ctx, time.Time{})
	if err != nil {
		return connector.UnknownGauge
	}
	emitted, waiting := f.progress.waiting()
	lag := max(0, split.limit(endOf(info))-emitted)
	if c := f.consumer.Load(); c != nil && (split.filtered() || isSparse(info)) && lag > 0 {
		if untaken, err := c.untaken(ctx); err == nil {
			lag = min(lag, waiting+untaken)
		}
	}
	return lag
}
