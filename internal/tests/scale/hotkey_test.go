//go:build long && !race

package scale

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// windowScenarios have one hot key in windows of window.By.
func windowScenarios() []scenario {
	const n = 3000
	atEnd := stream.Trigger(window.Purging(window.EventTimeTrigger()))
	return []scenario{
		{name: "records in one custom window", n: n, run: func(x *trial) {
			whole := window.By(func(int64, time.Time) (start, end time.Time) { return time.UnixMilli(0), time.UnixMilli(int64(x.n)) })
			x.runToEnd(1, func(j *stream.Job) numbers { return sizes(x.hotKey(j), whole) })
		}},
		{name: "open custom windows", n: n, run: func(x *trial) {
			x.runToEnd(x.n, func(j *stream.Job) numbers { return sizes(x.hotKey(j), x.nested()) })
		}},
		{name: "open custom windows with a trigger", n: n, run: func(x *trial) {
			x.runToEnd(x.n, func(j *stream.Job) numbers { return sizes(x.hotKey(j), x.nested(), atEnd) })
		}},
		{name: "open custom windows with options", n: n, run: func(x *trial) {
			// The last window is followed by an empty one.
			x.runToEnd(x.n+1, func(j *stream.Job) numbers {
				count := func(_ int64, _ window.Span, n int64) int64 { return n }
				return stream.Aggregate(x.hotKey(j), "windows", x.nested(), agg.Count[int64](), count, stream.LatestBy(itself),
					stream.Retract(itself), stream.AllowedLateness(time.Second), stream.EmitEmptyWindows(time.Millisecond))
			})
		}},
	}
}

// hotKey returns the numbers below n, which are their own event times, with one key.
func (x *trial) hotKey(j *stream.Job) stream.Keyed[int64, int64] {
	all := make([]int64, x.n)
	for i := range all {
		all[i] = int64(i)
	}
	in := stream.FromSlice(j, "in", all, watermark.Monotonous(time.UnixMilli))
	return stream.KeyBy(in, func(int64) int64 { return 0 })
}

// nested gives each record its own window, which outlasts the input. The windows of the even records share their end,
// and each of the others lies within the previous one.
func (x *trial) nested() window.Assigner {
	n := int64(x.n)
	return window.By(func(v int64, at time.Time) (start, end time.Time) {
		switch {
		case at.UnixMilli() >= n: // This window is empty, and ends after all others.
			return at, at.Add(time.Hour)
		case v%2 == 0:
			return time.UnixMilli(-v), time.UnixMilli(n)
		}
		return at, time.UnixMilli(3*n - v)
	})
}

func sizes(in stream.Keyed[int64, int64], w window.Assigner, opts ...stream.Option) numbers {
	return stream.Apply(in, "windows", w, func(_ int64, _ window.Span, all []int64, emit func(int64)) error {
		emit(int64(len(all)))
		return nil
	}, opts...)
}
