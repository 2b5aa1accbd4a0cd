//go:build long

package file_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// lockstep is a format that reads one record at a time, and only after the previous one has reached a sink.
type lockstep struct {
	file.Format[int64]
	file.RecordReader[int64]
	ctx     context.Context
	arrived *collect.Sink[int64]
	read    int
}

func (l lockstep) Open(p *file.Part) (_ file.RecordReader[int64], err error) {
	l.RecordReader, err = l.Format.Open(p)
	return &l, err
}

func (l *lockstep) Read(into *splitreader.Batch[int64], _ int) error {
	if err := l.arrived.Wait(l.ctx, l.read); err != nil {
		return err
	}
	err := l.RecordReader.Read(into, 1)
	l.read += len(into.Vals)
	return err
}

// After the first record, the times in the file decrease, so any watermark before its end makes records late. The
// directory is watched and no periodic watermark is due, so only the prompt watermark after the file can close the
// windows.
func TestWatermarkFollowsAFileAndNotEachOfItsBatches(t *testing.T) {
	const records = 20
	var text strings.Builder
	fmt.Fprintln(&text, 1000)
	for i := range records - 1 {
		fmt.Fprintln(&text, 1000*(records-i))
	}
	dir := writeFiles(t, text.String())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	arrived, out := collect.New[int64](), collect.New[int64]()
	format := lockstep{Format: file.JSONLines[int64](), ctx: ctx, arrived: arrived}
	h, err := runner.Start(ctx, "watch", func(j *stream.Job) {
		j.WatermarkInterval(time.Hour)
		times := stream.From(j, "in", file.Source(dir, file.Format[int64](format), file.Watch(10*time.Millisecond)), watermark.Monotonous(time.UnixMilli))
		stream.To(stream.Rebalance(times), "arrived", arrived)
		stream.To(stream.Aggregate(stream.KeyBy(times, func(int64) int { return 0 }), "count", window.Tumbling(time.Second), agg.Count[int64](),
			func(_ int, w window.Span, _ int64) int64 { return w.Start }), "out", out)
	}, runner.WithParallelism(2))
	if err != nil {
		t.Fatal(err)
	}
	err = out.Wait(ctx, records-1) // The newest window stays open.
	h.Cancel()
	if cause := h.Wait(); err != nil {
		t.Errorf("got the windows %v, want %d: %v; the job ended with %v", out.Values(), records-1, err, cause)
	}
}
