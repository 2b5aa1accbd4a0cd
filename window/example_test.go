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
