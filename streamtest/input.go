package streamtest

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// input is the part of a feed that does not depend on the type of its records.
type input struct {
	id string
	// times are the event times of the records that wait to be emitted.
	times []int64
	wm    int64
	ended bool
}

// ended reports whether all inputs have ended.
func (c *core) ended() bool { return len(unended(c.inputs)) == 0 }

func unended(inputs []*input) []*input {
	return slices.DeleteFunc(slices.Clone(inputs), func(in *input) bool { return in.ended })
}

// resume resets the inputs to the state that they have after a restore of from.
func (c *core) resume(from *Snapshot) {
	for i, in := range c.inputs {
		in.times = nil
		in.wm = math.MinInt64
		if c.opts.restoresWatermarks && from.watermarks != nil && len(*from.watermarks) == len(c.inputs) {
			in.wm = (*from.watermarks)[i]
		}
		in.ended = from.ended[i]
	}
}

// watermark raises the watermarks of the inputs to at. step names the caller in messages.
func (c *core) watermark(step string, at time.Time, inputs []*input) {
	c.t.Helper()
	c.ensureRunning(step)
	inputs = unended(inputs)
	if len(inputs) == 0 {
		c.t.Fatalf("%s after End: event time is already at its maximum", step)
	}
	wm, current := at.UnixMilli(), int64(math.MaxInt64)
	for _, in := range inputs {
		current = min(current, in.wm)
	}
	if wm < current {
		c.t.Fatalf("%s(%s) is before the current watermark %s; event time cannot go backward", step, formatMillis(wm), formatMillis(current))
	}
	for _, in := range inputs {
		in.wm = max(in.wm, wm)
	}
	c.runUntilIdle()
}

// end ends the inputs. step names the caller in messages.
func (c *core) end(step string, inputs []*input) {
	c.t.Helper()
	c.ensureRunning(step)
	if len(unended(inputs)) == 0 {
		c.t.Fatalf("%s was called twice: the input has already ended, in this harness or in the restored snapshot", step)
	}
	for _, in := range inputs {
		in.ended = true
	}
	c.runUntilIdle()
}

// feed is a source of a harness. Its single reader runs on the test's goroutine and emits the
// records added with push.
type feed[T any] struct {
	input
	// records holds a waiting record for each element of times. Further elements are stale.
	records []T
}

// addFeed adds a source with the given id to the job of a harness.
func addFeed[T any](c *core, id string) (*feed[T], stream.Stream[T]) {
	f := &feed[T]{input: input{id: id, wm: math.MinInt64}}
	c.inputs = append(c.inputs, &f.input)
	return f, stream.FromWith(c.job, id, f, []stream.Option{stream.Parallelism(1)}, fixedWatermark[T](&f.wm))
}

// feedSplit is the only split of a feed.
type feedSplit struct{}

// SplitID implements connector.Split.
func (feedSplit) SplitID() string { return "records" }

func (f *feed[T]) Bounded() bool                          { return true }
func (f *feed[T]) SplitCodec() codec.Codec[feedSplit]     { return codec.JSON[feedSplit]() }
func (f *feed[T]) EnumeratorCodec() codec.Codec[struct{}] { return codec.JSON[struct{}]() }

func (f *feed[T]) NewEnumerator(connector.EnumeratorContext[feedSplit], *struct{}) (connector.Enumerator[feedSplit, struct{}], error) {
	return nil, errors.New("streamtest: the input of a harness cannot be the source of a job")
}

func (f *feed[T]) NewReader(connector.ReaderContext) (connector.Reader[T, feedSplit], error) {
	return &feedReader[T]{feed: f}, nil
}

// anyDistance is the largest argument of MaxAhead.
const anyDistance = math.MaxInt64 / time.Millisecond * time.Millisecond

// fixedWatermark returns a watermark strategy that forwards the value of *millis. The test sets
// event time, so no record is ahead.
func fixedWatermark[T any](millis *int64) watermark.Strategy[T] {
	return watermark.Custom(func() watermark.Generator[T] { return testWatermark[T]{millis} }, nil).MaxAhead(anyDistance)
}

type testWatermark[T any] struct{ millis *int64 }

func (w testWatermark[T]) OnBatch(vals []T, _ []int64) (int, bool) { return len(vals), false }
func (w testWatermark[T]) Current() int64                          { return *w.millis }

// push sends a record through the job. The zero Time means that it has no event time.
func (f *feed[T]) push(c *core, v T, at time.Time) {
	c.t.Helper()
	c.ensureRunning("Push")
	if f.ended {
		c.t.Fatal("Push after End: the input has ended, in this harness or in the restored snapshot; push before End, or Restore a snapshot taken before End")
	}
	f.records, f.times = append(f.records[:len(f.times)], v), append(f.times, eventMillis(at))
	c.runUntilIdle()
}

// eventMillis returns the event time of a record as the engine represents it.
func eventMillis(at time.Time) int64 {
	if at.IsZero() {
		return connector.NoTimestamp
	}
	return at.UnixMilli()
}

type feedReader[T any] struct {
	feed *feed[T]
}

func (r *feedReader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	f := r.feed
	if len(f.times) == 0 {
		if f.ended {
			return connector.End, nil
		}
		return connector.Nothing, nil
	}
	out.SetSplit(feedSplit{}.SplitID())
	for i, v := range f.records {
		out.EmitAt(v, f.times[i])
	}
	f.records, f.times = f.records[:0], f.times[:0]
	return connector.More, nil
}

// Snapshot stores no split, because every start assigns it again. A snapshot therefore fits a
// harness with any number of inputs.
func (r *feedReader[T]) Snapshot(int64) ([]feedSplit, error) { return nil, nil }

func (r *feedReader[T]) AddSplits([]feedSplit) error     { return nil }
func (r *feedReader[T]) Start() error                    { return nil }
func (r *feedReader[T]) NoMoreSplits() error             { return nil }
func (r *feedReader[T]) HandleEvent(any) error           { return nil }
func (r *feedReader[T]) CheckpointComplete(int64) error  { return nil }
func (r *feedReader[T]) PauseSplits(_, _ []string) error { return nil }
func (r *feedReader[T]) Close() error                    { return nil }

// InitialBacklog implements connector.LoadReporter. A harness processes records in the order of the test.
func (r *feedReader[T]) InitialBacklog() (records int64, ok bool) { return 0, true }
