//go:build long

// Command jobs holds the jobs of the upgrade tests. It is also compiled against the releases since 95935b5f, so it
// uses only their public API. The output of a job has only values that those releases compute correctly in an
// uninterrupted run.
package main

import (
	"flag"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// settings holds the flags.
type settings struct {
	job, input  string
	watch       bool
	pendingFrom int64
}

func (s *settings) define(f *flag.FlagSet) {
	f.StringVar(&s.job, "case", "state", "the job: state, tables or orders")
	f.StringVar(&s.input, "input", "", "the directory of the files with the numbers")
	f.BoolVar(&s.watch, "watch", false, "keep running at the end of the files")
	f.Int64Var(&s.pendingFrom, "pending-from", 0, "with --watch, the first number whose asynchronous calls remain in flight")
}

func main() {
	var s settings
	jobs := map[string]func(*stream.Job, settings){"state": stateJob, "tables": tablesJob, "orders": ordersJob}
	runner.Main("upgrade", func(j *stream.Job) { jobs[s.job](j, s) }, runner.Flags(s.define))
}

// numbers reads the input, and copies it to the table progress, which shows how far the job has come.
func numbers(j *stream.Job, s settings) stream.Stream[int64] {
	type progress struct{ N int64 }
	var options []file.Option
	if s.watch {
		options = append(options, file.Watch(time.Second))
	}
	one := stream.Parallelism(1)
	in := stream.FromWith(j, "numbers", file.Source(s.input, file.JSONLines[int64](), options...), []stream.Option{one}, watermark.Monotonous(time.UnixMilli))
	stream.To(stream.Map(in, func(n int64) progress { return progress{n} }, one), "progress", postgres.Sink[progress]("progress"), one)
	return in
}
