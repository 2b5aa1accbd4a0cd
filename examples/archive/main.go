// Command archive writes the records {"n":0} to {"n":N-1} exactly once, as JSON lines:
//
//	go run ./examples/archive run --records 100000 --rate 10000 --out /tmp/archive
//
// Kill the process at any time and run the same command again, with any --parallelism. The files
// that end in .jsonl then hold each record once. By default the job takes a checkpoint every second
// and stores it in the folder _checkpoints of the output directory.
package main

import (
	"errors"
	"flag"
	"math"
	"path/filepath"
	"strconv"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// options holds the job's flags.
type options struct {
	records int64
	rate    float64
	out     string
}

func (o *options) define(f *flag.FlagSet) {
	f.Int64Var(&o.records, "records", 100_000, "number of records to write; a negative number means no end")
	f.Func("rate", "`number` of records per second; 0, the default, means no limit", o.setRate)
	f.StringVar(&o.out, "out", "archive-out", "directory of the files")
}

func (o *options) setRate(text string) (err error) {
	if o.rate, err = strconv.ParseFloat(text, 64); err != nil || !(o.rate >= 0) || math.IsInf(o.rate, 1) {
		return errors.New("use a finite number that is not negative")
	}
	return nil
}

type record struct {
	N int64 `json:"n"`
}

func (o *options) build(job *stream.Job) {
	// Readers of the output skip folders that begin with an underscore.
	job.Checkpoints(checkpoint.Options{Interval: time.Second, Dir: filepath.Join(o.out, "_checkpoints")})
	var limit []datagen.Option
	if o.rate != 0 {
		limit = append(limit, datagen.Rate(o.rate))
	}
	// The source has one subtask, so that the rate stays the same when the job is rescaled.
	numbers := datagen.Source(o.records, func(i int64) record { return record{i} }, limit...)
	records := stream.FromWith(job, "numbers", numbers, []stream.Option{stream.Parallelism(1)})
	stream.To(records, "files", filesink.New(filesink.Local(o.out), filesink.JSONLines[record]()))
}

func main() {
	var o options
	runner.Main("archive", o.build, runner.Flags(o.define))
}
