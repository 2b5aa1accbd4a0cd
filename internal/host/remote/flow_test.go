//go:build long

package remote_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/stream"
)

// tap counts the records of a stream.
func tap(s stream.Stream[record], n *atomic.Int64) stream.Stream[record] {
	return stream.Map(s, func(r record) record {
		n.Add(1)
		return r
	})
}

func TestRecordsInFlightAreBoundedBehindASlowFunction(t *testing.T) {
	for name, c := range map[string]struct {
		edges, keys int64
		splits      int
		// live is the number of records that arrive one by one before the backlog.
		live int64
	}{
		"after the source":         {edges: 1, keys: keys, splits: 4},
		"after a fast stage":       {edges: 2, keys: keys, splits: 4},
		"one key and one producer": {edges: 2, keys: 1, splits: 1},
		"a burst after live input": {edges: 2, keys: keys, splits: 4, live: 50},
	} {
		t.Run(name, func(t *testing.T) {
			f, in := newFixture(t), newFeed(20_000)
			in.splits = c.splits
			f.host.ChannelCapacity = 1 << 20
			f.job.Checkpoint.Interval = 0
			var sent, processed atomic.Int64
			var fast atomic.Bool
			f.build(func(j *stream.Job) stream.Stream[record] {
				s := tap(read(j, "in", in), &sent)
				for _, id := range []string{"a", "b"}[:c.edges] {
					s = stream.Process(stream.KeyBy(s, func(r record) int64 { return r.Key % c.keys }), id, newCounter)
				}
				return count(tap(stream.Map(s, func(r record) record {
					if !fast.Load() {
						backoff.Sleep(f.ctx, 4*time.Millisecond)
					}
					return r
				}), &processed))
			})
			e := f.start()
			awaitProcessed := func(n int64) {
				e.await("the records were processed", func() bool {
					// Two subtasks process at most 500 records per second.
					if inFlight := sent.Load() - processed.Load(); inFlight > 1000*c.edges {
						t.Fatalf("%d records are in flight", inFlight)
					}
					return processed.Load() >= n
				})
			}
			for n := range c.live {
				in.release(n + 1)
				awaitProcessed(n + 1)
			}
			in.release(in.end)
			awaitProcessed(200)
			e.checkpoint() // The fast stage gets no grants until the barrier has passed it.
			awaitProcessed(processed.Load() + 50)
			fast.Store(true)
			e.finish()
			f.wantRows(counts, countsOf(in.end))
		})
	}
}

func TestTheIntervalBoundsWatermarksOnLiveInput(t *testing.T) {
	f, in := newFixture(t), newFeed(1000)
	in.splits = 2
	f.job.WatermarkInterval = time.Hour
	f.job.Checkpoint.Interval = 0
	var sent, fired atomic.Int64
	f.build(func(j *stream.Job) stream.Stream[record] { return tap(sum(tap(read(j, "in", in), &sent)), &fired) })
	e := f.start()
	for n := int64(5); n <= 305; n += 5 {
		in.release(n)
		e.await("the records were read", func() bool { return sent.Load() == n })
	}
	// A source's watermark returns from the master later than its records leave, so only further batches can carry it.
	released, began := int64(305), time.Now()
	e.await("the watermarks in batches have fired two windows", func() bool {
		if due := time.Millisecond << ((released - 305) / 5); time.Since(began) > due { // 18 steps outlast the test.
			released += 5
			in.release(released)
		}
		return fired.Load() >= 2*keys
	})
	if n := e.Traffic().Elements[stage.Watermark].Frames; n > 4 {
		t.Errorf("4 channels have carried %d watermarks in one interval", n)
	}
	e.await("the watermarks ahead of a barrier have fired the third window", func() bool {
		e.checkpoint()
		return fired.Load() == 3*keys
	})
	in.release(in.end)
	e.finish()
	f.wantRows(sums, sumsOf(in.end))
}

func TestQuietChannelsGetTheLastWatermark(t *testing.T) {
	f, in := newFixture(t), newFeed(1000)
	in.splits = 2
	f.job.WatermarkInterval = 50 * time.Millisecond
	f.job.Checkpoint.Interval = 0
	var fired atomic.Int64
	f.build(func(j *stream.Job) stream.Stream[record] { return tap(sum(read(j, "in", in)), &fired) })
	e := f.start()
	for n := int64(1); n <= 3; n++ {
		in.release(n*windowSize + 2)
		e.await("the window has fired", func() bool { return fired.Load() == n*keys })
	}
}

func TestJoinedBatchesArriveWithoutFurtherInput(t *testing.T) {
	const released = 200_000
	f, in := newFixture(t), newFeed(released+windowSize)
	f.job.WatermarkInterval = time.Hour
	f.job.BufferTimeout = time.Hour
	f.job.Checkpoint.Interval = 0
	var arrived atomic.Int64
	f.build(func(j *stream.Job) stream.Stream[record] {
		return stream.Filter(tap(count(read(j, "in", in.release(released))), &arrived), func(record) bool { return false })
	})
	f.start().await("all records have arrived", func() bool { return arrived.Load() == released })
}
