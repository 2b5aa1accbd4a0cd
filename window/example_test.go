package window_test

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A session ends after 30 seconds without a click.
func ExampleSession() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		clicks := stream.FromSlice(job, "clicks", []int64{0, 20, 100}, watermark.Monotonous(func(second int64) time.Time { return time.Unix(second, 0) }))
		stream.Print(stream.AggregateAll(clicks, "sessions", window.Session(30*time.Second), agg.Count[int64](), func(w window.Span, n int64) string {
			return fmt.Sprintf("%s to %s: %d", w.StartTime().Format(time.TimeOnly), w.EndTime().Format(time.TimeOnly), n)
		}), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> 00:00:00 to 00:00:50: 2
	// 0> 00:01:40 to 00:02:10: 1
}

// Each customer's billing period begins on their own day of the month.
func ExampleBy() {
	type Use struct {
		Customer   string
		BillingDay int // 1 to 28
		At         time.Time
	}
	periods := window.By(func(u Use, at time.Time) (start, end time.Time) {
		start = time.Date(at.Year(), at.Month(), u.BillingDay, 0, 0, 0, 0, time.UTC)
		if start.After(at) {
			start = start.AddDate(0, -1, 0)
		}
		return start, start.AddDate(0, 1, 0)
	})
	march := func(day int) time.Time { return time.Date(2026, time.March, day, 12, 0, 0, 0, time.UTC) }
	all := []Use{{"ann", 1, march(10)}, {"bob", 15, march(10)}, {"ann", 1, march(20)}, {"bob", 15, march(20)}}
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		uses := stream.FromSlice(job, "uses", all, watermark.Monotonous(func(u Use) time.Time { return u.At }))
		byCustomer := stream.KeyBy(uses, func(u Use) string { return u.Customer })
		stream.Print(stream.Aggregate(byCustomer, "periods", periods, agg.Count[Use](), func(customer string, w window.Span, n int64) string {
			return fmt.Sprintf("%s from %s: %d", customer, w.StartTime().Format(time.DateOnly), n)
		}), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> bob from 2026-02-15: 1
	// 0> ann from 2026-03-01: 2
	// 0> bob from 2026-03-15: 1
}
