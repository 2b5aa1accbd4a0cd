// Command ownsink shows an exactly-once sink of your own, with two-phase commits. It writes the numbers 1 to 1000 to
// files. The first command crashes, the second resumes, and the files that end in .txt then hold each number once:
//
//	go run ./examples/ownsink run --out /tmp/ownsink --crash-at 600
//	go run ./examples/ownsink run --out /tmp/ownsink
//
// The sink is in sink.go. To write files in a real job, use package connector/filesink.
package main

import (
	"flag"
	"path/filepath"
	"strconv"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// The rate leaves time for some checkpoints before the crash.
const (
	records  = 1000
	rate     = 1000
	interval = 200 * time.Millisecond
)

// options holds the job's flags.
type options struct {
	out     string
	crashAt uint64
}

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.out, "out", "ownsink-out", "directory of the files")
	f.Uint64Var(&o.crashAt, "crash-at", 0, "end the process abruptly at this record; 0 means never")
}

func (o *options) build(job *stream.Job) {
	job.Parallelism(2)
	job.Checkpoints(checkpoint.Options{Interval: interval, Dir: filepath.Join(o.out, "_checkpoints")})
	numbers := stream.From(job, "numbers", sample.Source(records, rate, func(i int) string { return strconv.Itoa(i + 1) }))
	stream.To(stream.Map(numbers, sample.CrashAt(o.crashAt)), "files", newSink(o.out))
}

func main() {
	var o options
	runner.Main("ownsink", o.build, runner.Flags(o.define))
}
