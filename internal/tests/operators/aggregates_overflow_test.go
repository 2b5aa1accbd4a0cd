//go:build long

package operators

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// wantResults runs a job at parallelism 1 and compares its results.
func wantResults(t *testing.T, build func(*stream.Job) stream.Stream[string], want ...string) {
	t.Helper()
	out := collect.New[string]()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := runner.Run(ctx, "promise", func(j *stream.Job) { stream.To(build(j), "out", out) }, runner.WithParallelism(1)); err != nil {
		t.Fatal(err)
	}
	if got := out.Values(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// No prefix of the input has a sum outside int64, and all records come from one subtask in this order.
func TestSumThatNeverOverflows(t *testing.T) {
	amounts := []int64{math.MinInt64 / 4 * 3}
	for range 50_000 {
		amounts = append(amounts, math.MaxInt64/4*3, math.MaxInt64/4*3, -math.MaxInt64/4*3, -math.MaxInt64/4*3)
	}
	wantResults(t, func(j *stream.Job) stream.Stream[string] {
		in := stream.FromSlice(j, "in", amounts, watermark.Bounded(time.Second, func(int64) time.Time { return time.UnixMilli(1_700_000_000_000) }))
		return stream.Aggregate(stream.KeyBy(in, func(int64) string { return "all" }), "sum", window.Tumbling(time.Minute), agg.Sum(func(n int64) int64 { return n }),
			func(_ string, _ window.Span, n int64) string { return fmt.Sprint(n) }, stream.Parallelism(2))
	}, fmt.Sprint(amounts[0]))
}

// totals has sums before, between and after other aggregates, at several depths.
type totals struct {
	A agg.Both[float64, int64]
	B int64
	C agg.Both[int64, int64]
	D agg.Both[int64, agg.Both[float64, subtotals]]
	E int64
}

type subtotals struct {
	Median     float64
	Sum, Total int64
}

func allTotals() agg.Aggregator[int64, []byte, totals] {
	count, median := agg.Count[int64](), agg.QuantileOf(0.5, func(n int64) int64 { return n % 1000 })
	// The sums overflow at different records.
	sum := func(sixteenths int64) agg.Aggregator[int64, int64, int64] {
		return agg.Sum(func(n int64) int64 { return n / 16 * sixteenths })
	}
	inner := agg.Fields(
		agg.Into(func(s *subtotals) *float64 { return &s.Median }, median),
		agg.Into(func(s *subtotals) *int64 { return &s.Sum }, sum(-16)),
		agg.Into(func(s *subtotals) *int64 { return &s.Total }, count))
	return agg.Fields(
		agg.Into(func(t *totals) *agg.Both[float64, int64] { return &t.A }, agg.Pair(median, sum(10))),
		agg.Into(func(t *totals) *int64 { return &t.B }, count),
		agg.Into(func(t *totals) *agg.Both[int64, int64] { return &t.C }, agg.Pair(count, sum(12))),
		agg.Into(func(t *totals) *agg.Both[int64, agg.Both[float64, subtotals]] { return &t.D }, agg.Pair(count, agg.Pair(median, inner))),
		agg.Into(func(t *totals) *int64 { return &t.E }, sum(16)))
}

func TestNestedSumsOverflowOnlyIfTheyDoInInputOrder(t *testing.T) {
	// The running sum jumps between random values in the whole range of int64.
	var amounts []int64
	random, position := rand.New(rand.NewPCG(1, 2)), int64(0)
	for len(amounts) < 20_000 {
		step := (random.Int64N(1<<59) - 1<<58) * 16
		if next := position + step; next > position == (step > 0) && next != math.MinInt64 {
			amounts, position = append(amounts, step), next
		}
	}
	a := allTotals()
	var acc []byte
	for _, n := range amounts {
		expect.NoError(t, a.Add(&acc, n))
	}
	want, _ := a.Result(&acc)
	build := func(j *stream.Job) stream.Stream[string] {
		in := stream.FromSlice(j, "in", amounts, watermark.Bounded(time.Second, func(int64) time.Time { return time.UnixMilli(1_700_000_000_000) }))
		return stream.Aggregate(stream.KeyBy(in, func(int64) string { return "all" }), "sum", window.Tumbling(time.Minute), a,
			func(_ string, _ window.Span, r totals) string { return fmt.Sprint(r) }, stream.Parallelism(2))
	}
	wantResults(t, build, fmt.Sprint(want))

	amounts = append(amounts, math.MaxInt64, math.MaxInt64, math.MaxInt64)
	err := runner.Run(t.Context(), "overflow", func(j *stream.Job) { stream.To(build(j), "out", collect.New[string]()) }, runner.WithParallelism(1))
	if !errors.Is(err, agg.ErrOverflow) {
		t.Errorf("got %v, want an overflow", err)
	}
}
