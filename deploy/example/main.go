// Command example is the job "visits", which the files in deploy use as a placeholder for your job.
// It counts page visits, which it generates or reads from files, and can keep its checkpoints in a directory or on S3.
package main

import (
	"flag"
	"fmt"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/storage/s3"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

type visit struct {
	Page string
	At   time.Time
}

type options struct{ input string }

func (o *options) declare(flags *flag.FlagSet) {
	flags.StringVar(&o.input, "input", "", "Read the visits from the JSON lines in this `directory` instead of generating them.")
}

func (o *options) visits(job *stream.Job) stream.Stream[visit] {
	times := watermark.Monotonous(func(v visit) time.Time { return v.At })
	if o.input != "" {
		return stream.From(job, "visits", file.Source(o.input, file.JSONLines[visit](), file.Watch(10*time.Second)), times)
	}
	source := datagen.Source(-1, func(i int64) visit { return visit{fmt.Sprintf("page-%d", i%3), time.Now()} }, datagen.Rate(100))
	return stream.From(job, "visits", source, times)
}

func (o *options) build(job *stream.Job) {
	byPage := stream.KeyBy(o.visits(job), func(v visit) string { return v.Page })
	counts := stream.Aggregate(byPage, "count", window.Tumbling(10*time.Second), agg.Count[visit](), func(page string, w window.Span, n int64) string {
		return fmt.Sprintf("%s %s %d", w.StartTime().Format(time.TimeOnly), page, n)
	})
	stream.Print(counts, "visits")
}

func main() {
	var o options
	runner.Main("visits", o.build, runner.Flags(o.declare), runner.WithStorage(s3.Storage()))
}
