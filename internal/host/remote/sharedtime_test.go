//go:build long

package remote_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/stream"
)

func TestAlignmentHoldsAFastSourceBack(t *testing.T) {
	const drift = 100
	f := newFixture(t)
	fast := newFeed(1000).release(1000)
	slow := newFeed(1000).release(200)
	fast.splits, slow.splits = 2, 2
	f.build(func(j *stream.Job) stream.Stream[record] {
		aligned := inOrder().Align("group", drift*time.Millisecond).AlignInterval(time.Millisecond)
		return stream.Union(labeled(stream.From(j, "fast", fast, aligned), "fast"), labeled(stream.From(j, "slow", slow, aligned), "slow"))
	})
	e := f.start()
	e.awaitRows("fast", 200+drift-2)
	e.checkpoint()
	e.checkpoint()
	// Each reader may exceed the limit by one poll.
	if got, limit := len(f.out.labeled("fast")), 200+drift+2*pollSize; got > limit {
		t.Errorf("the fast source has emitted %d records, want at most %d", got, limit)
	}
	slow.release(slow.end)
	e.finish()
	f.wantRows("fast", records(fast.end))
}

func TestEventTimeAwaitsDiscovery(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(1)
	in.hidden = 1
	f.build(func(j *stream.Job) stream.Stream[record] {
		s := stream.From(j, "in", in, inOrder())
		return stream.Union(count(s), sum(s))
	})
	e := f.start()
	e.awaitRows(counts, 1)
	in.change(func() { in.stalled, in.released = true, 560 })
	e.awaitRows(counts, 560*3/4)
	e.checkpoint()
	f.wantRows(sums, nil)

	in.change(func() { in.stalled, in.hidden = false, 0 })
	e.awaitRows(sums, 5*keys)
	f.wantRows(sums, sumsOf(500))
	in.release(in.end)
	e.finish()
	f.wantCountsAndSums(in.end)
}

// A source that awaits discovery becomes idle only when the master reports that all its subtasks are.
func TestIdleSourceDoesNotHoldWindowsBack(t *testing.T) {
	f := newFixture(t)
	in := newFeed(1000).release(550)
	quiet := newFeed(1000)
	f.build(func(j *stream.Job) stream.Stream[record] {
		return sum(stream.Union(read(j, "in", in), stream.From(j, "quiet", quiet, inOrder().Idle(10*time.Millisecond))))
	})
	f.start().awaitRows(sums, 5*keys)
	f.wantRows(sums, sumsOf(500))
}

func TestAQuietSourceKeepsItsWatermarkThroughRescaling(t *testing.T) {
	f := newFixture(t)
	in := newFeed(2000).release(250)
	quiet := newFeed(2000).release(1000)
	f.build(func(j *stream.Job) stream.Stream[record] {
		ahead := read(j, "quiet", quiet)
		onlyTime := stream.Filter(ahead, func(record) bool { return false })
		return stream.Union(sum(stream.Union(read(j, "in", in), onlyTime)), labeled(ahead, "quiet"))
	})
	e := f.start()
	e.awaitRows("quiet", 1000)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()
	in.release(750)
	f.job.Parallelism, f.host.JobID = 3, "second"
	f.start().awaitRows(sums, 7*keys)
	f.wantRows(sums, sumsOf(700))
}

func TestHangingAsyncCallsPauseTheSources(t *testing.T) {
	const endless = 1 << 40
	f, in := newFixture(t), newFeed(endless).release(endless)
	var emitted atomic.Int64
	answer := make(chan struct{})
	f.job.Checkpoint.Interval = 0
	f.build(func(j *stream.Job) stream.Stream[record] {
		s := stream.Map(read(j, "in", in), func(r record) record {
			emitted.Add(1)
			return r
		})
		return count(stream.AsyncMap(stream.Rebalance(s), "call", func(ctx context.Context, r record) (record, error) {
			select {
			case <-answer:
			case <-ctx.Done():
			}
			return r, ctx.Err()
		}, stream.AsyncTimeout(time.Hour)))
	})
	e := f.start()
	// Each checkpoint empties the channels, so only a paused source does not fill them again.
	e.await("the sources have paused", func() bool {
		before := emitted.Load()
		e.checkpoint()
		e.checkpoint()
		return before > 0 && emitted.Load() == before
	})
	paused := emitted.Load()
	in.release(4*paused + 1000)
	close(answer)
	e.await("the sources have resumed", func() bool { return emitted.Load() > paused })
	f.must(e.Request(frame.Drain, savepointURL))
	e.finish()
	if got := int64(len(f.out.labeled(counts))); got != emitted.Load() {
		t.Errorf("got %d results for %d records", got, emitted.Load())
	}
}
