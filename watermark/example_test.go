package watermark_test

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

type Reading struct {
	Sensor string
	Value  int
	Second int64
	Done   bool // no earlier reading follows
}

func (r Reading) SensorName() string { return r.Sensor }
func (r Reading) Number() int        { return r.Value }
func (r Reading) Time() time.Time    { return time.Unix(r.Second, 0) }

// This job sums readings per minute, and sends late readings to a side output.
func Example() {
	err := runner.Run(context.Background(), "sums", func(job *stream.Job) {
		job.Parallelism(1)
		marked := watermark.Punctuated(func(r Reading, at time.Time) (time.Time, bool) { return at, r.Done })
		readings := stream.FromSlice(job, "readings", []Reading{
			{"a", 1, 0, false},
			{"a", 2, 65, false}, // out of order, but not late
			{"a", 4, 30, false},
			{"a", 8, 61, true},   // event time is 0:01:01: the first minute is over
			{"a", 16, 59, false}, // late
		}, watermark.Custom(marked, Reading.Time))

		late := stream.NewTag[Reading]("late")
		sums := stream.Aggregate(stream.KeyBy(readings, Reading.SensorName), "sum",
			window.Tumbling(time.Minute), agg.Sum(Reading.Number),
			func(sensor string, w window.Span, sum int64) string {
				return fmt.Sprintf("%s from %s: %d", sensor, w.StartTime().Format(time.TimeOnly), sum)
			}, stream.LateTo(late))
		stream.Print(sums, "")
		stream.Print(stream.SideOutput(sums, late), "late")
	})
	fmt.Println(err)
	// Unordered output:
	// 0> a from 00:00:00: 5
	// late:0> {a 16 59 false}
	// 0> a from 00:01:00: 10
	// <nil>
}
