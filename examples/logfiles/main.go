// Command logfiles counts log lines by level and minute. It reads the plain and compressed files in
// a directory:
//
//	go run ./examples/logfiles run
//	go run ./examples/logfiles run --input /var/log/myapp --watch 10s --checkpoint-dir /tmp/logfiles
//
// Each line consists of a time, a level and a message:
//
//	2026-03-01T12:00:03Z ERROR disk is full
package main

import (
	"bytes"
	"flag"
	"fmt"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// options holds the job's flags.
type options struct {
	input string
	watch time.Duration
}

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.input, "input", "examples/logfiles/testdata/logs", "directory, file or pattern to read")
	f.DurationVar(&o.watch, "watch", 0, "interval between scans for new files; 0 reads the existing files and exits")
}

// entry is a parsed log line.
type entry struct {
	At    time.Time
	Level string
	Text  string
}

// lineCodec converts between an entry and its log line.
type lineCodec struct{}

func (lineCodec) Format() codec.Format { return codec.Format{ID: "logline", Version: 1} }

func (lineCodec) Append(dst []byte, e entry) ([]byte, error) {
	return fmt.Appendf(dst, "%s %s %s", e.At.Format(time.RFC3339Nano), e.Level, e.Text), nil
}

func (lineCodec) Decode(src []byte) (entry, error) {
	at, rest, ok := bytes.Cut(src, []byte(" "))
	level, text, _ := bytes.Cut(rest, []byte(" "))
	if !ok || len(level) == 0 {
		return entry{}, fmt.Errorf("invalid log line %.40q: want a time, a level and a message", src)
	}
	t, err := time.Parse(time.RFC3339Nano, string(at))
	return entry{t, string(level), string(text)}, err
}

// count is the number of lines with one level in one minute.
type count struct {
	Minute time.Time
	Level  string
	Lines  int64
}

func (c count) String() string {
	return fmt.Sprintf("%s %-5s %d", c.Minute.UTC().Format("15:04"), c.Level, c.Lines)
}

// source returns the file source. It skips and counts lines that cannot be parsed.
func (o *options) source() *file.Files[entry] {
	opts := []file.Option{file.SkipUndecodable()}
	if o.watch > 0 {
		// QuietFor postpones files that are still being written.
		opts = append(opts, file.Watch(o.watch), file.QuietFor(o.watch))
	}
	return file.Source(o.input, file.LinesOf[entry](lineCodec{}), opts...)
}

// watermarks returns the event-time strategy. Without --watch, files are read in any order, so the
// watermark does not advance until the input ends. With --watch, new entries advance the watermark,
// which trails them by five minutes.
func (o *options) watermarks() watermark.Strategy[entry] {
	if o.watch > 0 {
		return watermark.Bounded(5*time.Minute, func(e entry) time.Time { return e.At })
	}
	return watermark.Strategy[entry]{}.WithTimestamps(func(e entry, _ int64) int64 { return e.At.UnixMilli() })
}

func (o *options) counts(job *stream.Job) stream.Stream[count] {
	job.Parallelism(2)
	if o.watch > 0 {
		job.Checkpoints(checkpoint.Options{Interval: time.Second})
	}
	entries := stream.From(job, "logs", o.source(), o.watermarks())
	byLevel := stream.KeyBy(entries, func(e entry) string { return e.Level })
	return stream.Aggregate(byLevel, "per-minute", window.Tumbling(time.Minute), agg.Count[entry](),
		func(level string, w window.Span, n int64) count { return count{w.StartTime(), level, n} })
}

func main() {
	var o options
	runner.Main("logfiles", func(job *stream.Job) { stream.Print(o.counts(job), "lines") }, runner.Flags(o.define))
}
