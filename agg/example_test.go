package agg_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// This job computes two aggregates for every three records.
func ExampleFields() {
	type Stats struct {
		Total  int64
		Median float64
	}
	cents := func(bid int64) int64 { return bid }
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		stats := agg.Fields(
			agg.Into(func(s *Stats) *int64 { return &s.Total }, agg.Sum(cents)),
			agg.Into(func(s *Stats) *float64 { return &s.Median }, agg.QuantileOf(0.5, cents)),
		)
		bids := stream.FromSlice(job, "bids", []int64{100, 900, 200})
		stream.Print(stream.AggregateAll(bids, "stats", window.Count(3), stats, func(_ window.Span, s Stats) Stats { return s }), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> {1200 200}
}
