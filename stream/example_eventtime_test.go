package stream_test

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Each upload holds several readings, so the source has no single time for it.
func ExampleAssignEventTime() {
	timeOf := func(reading string) time.Time {
		at, _ := time.Parse(time.DateTime, "2026-03-01 "+reading) // The zero time makes it a bad record.
		return at
	}
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		uploads := stream.FromSlice(job, "uploads", []string{"12:00:10 12:00:50", "12:00:48 12:01:20"})
		readings := stream.FlatMap(uploads, func(upload string, emit func(string)) {
			for reading := range strings.FieldsSeq(upload) {
				emit(reading)
			}
		})
		timed := stream.AssignEventTime(readings, "reading-time", watermark.Bounded(5*time.Second, timeOf))
		counts := stream.AggregateAll(timed, "count", window.Tumbling(time.Minute), agg.Count[string](),
			func(w window.Span, n int64) string {
				return fmt.Sprint(time.UnixMilli(w.Start).UTC().Format("15:04"), " ", n)
			})
		stream.Print(counts, "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> 12:00 3
	// 0> 12:01 1
}
