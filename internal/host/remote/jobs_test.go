package remote_test

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// The labels of the outputs of countAndSum.
const counts, sums = "counts", "sums"

const windowSize = 100

func inOrder() watermark.Strategy[record] { return watermark.Monotonous(record.time) }

func read(j *stream.Job, id string, in *feed) stream.Stream[record] {
	return stream.From(j, id, in, inOrder())
}

func labeled(s stream.Stream[record], label string, opts ...stream.Option) stream.Stream[record] {
	return stream.Map(s, func(r record) record {
		r.Label = label
		return r
	}, opts...)
}

// counter emits the number of records of a key so far. The results do not depend on the order of the input.
type counter struct{ n state.Value[int64] }

func newCounter(r *state.Registry) *counter { return &counter{state.ValueIn[int64](r, "n")} }

func (c *counter) Process(ctx *stream.Ctx[int64, record], r record) error {
	n, err := c.n.Get()
	if err != nil {
		return err
	}
	ctx.Emit(record{Key: r.Key, Value: n + 1, Label: counts})
	return c.n.Set(n + 1)
}

func count(s stream.Stream[record]) stream.Stream[record] {
	return stream.Process(stream.KeyBy(s, record.key), "count", newCounter)
}

func sum(s stream.Stream[record]) stream.Stream[record] {
	return stream.Aggregate(stream.KeyBy(s, record.key), "sum", window.Tumbling(windowSize*time.Millisecond), agg.Sum(record.value),
		func(key int64, w window.Span, sum int64) record { return record{w.Start, key, sum, sums} })
}

// countAndSum builds a job with keyed state and windows, whose sink has two inputs.
func (f *fixture) countAndSum(in *feed) {
	f.build(func(j *stream.Job) stream.Stream[record] {
		s := read(j, "in", in)
		return stream.Union(count(s), sum(s))
	})
}

// wantCountsAndSums checks the output of countAndSum for the first n records.
func (f *fixture) wantCountsAndSums(n int64) {
	f.Helper()
	f.wantRows(counts, countsOf(n))
	f.wantRows(sums, sumsOf(n))
}

// records returns the first n records of a feed.
func records(n int64) (out []record) {
	for i := range n {
		out = append(out, recordAt(i))
	}
	return out
}

func countsOf(n int64) (out []record) {
	for i := range n {
		out = append(out, record{Key: i % keys, Value: i/keys + 1})
	}
	return out
}

func sumsOf(n int64) (out []record) {
	windows := map[record]int64{}
	for _, r := range records(n) {
		windows[record{Index: r.Index / windowSize * windowSize, Key: r.Key}]++
	}
	for r, sum := range windows {
		r.Value = sum
		out = append(out, r)
	}
	return out
}
