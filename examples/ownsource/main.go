// Command ownsource shows a source of your own, with the discovery of splits, source events and the reader kit. It
// reads the lines of the files in a folder, and prints them. The first command crashes, and the second resumes:
//
//	go run ./examples/ownsource run --checkpoint-dir /tmp/ownsource --crash-at 12
//	go run ./examples/ownsource run --checkpoint-dir /tmp/ownsource
//
// Begin with source.go. To read files in a real job, use package connector/file.
package main

import (
	"flag"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// options holds the job's flags.
type options struct {
	source  folderSource
	crashAt uint64
}

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.source.dir, "input", "examples/ownsource/testdata", "folder with the files, which end in .txt")
	f.DurationVar(&o.source.watch, "watch", 0, "look for new files at this interval; 0 reads the folder once")
	f.Uint64Var(&o.crashAt, "crash-at", 0, "end the process abruptly at this record; 0 means never")
}

func (o *options) build(job *stream.Job) {
	job.Parallelism(2)
	job.Checkpoints(checkpoint.Options{Interval: 100 * time.Millisecond})
	// The limit leaves time for some checkpoints before the crash.
	lines := stream.From(job, "lines", ratelimit.Limit(o.source, ratelimit.PerSecond(20)))
	stream.Print(stream.Map(lines, sample.CrashAt(o.crashAt)), "line")
}

func main() {
	var o options
	runner.Main("ownsource", o.build, runner.Flags(o.define))
}
