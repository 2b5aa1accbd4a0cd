// Command sessions groups the clicks of each user into sessions. A session ends 30 minutes after its
// last click:
//
//	go run ./examples/sessions run --input clicks.jsonl
//
// The file holds JSON lines that are out of order by at most a minute:
//
//	{"user":"ann","at":"2026-03-01T12:00:00Z"}
//
// The job prints a line for each session:
//
//	{"user":"ann","start":"2026-03-01T12:00:00Z","end":"2026-03-01T12:30:00Z","clicks":1}
package main

import (
	"flag"
	"io"
	"os"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/examples/internal/jsonlines"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

const (
	gap = 30 * time.Minute
	// A session fires one millisecond before its end, but a click exactly at its end still extends
	// it. The extra millisecond waits for such a click even if it is a full minute out of order.
	disorder = time.Minute + time.Millisecond
)

// options holds the job's flags.
type options struct{ input string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.input, "input", "examples/sessions/testdata/clicks.jsonl", "`file` of clicks")
}

func (o *options) sessions(job *stream.Job) stream.Stream[session] {
	clicks := jsonlines.Read[click](job, "clicks", o.input, disorder)
	byUser := stream.KeyBy(clicks, func(c click) string { return c.User })
	return stream.Aggregate(byUser, "sessions", window.Session(gap), agg.Count[click](),
		func(user string, w window.Span, n int64) session { return session{user, w.StartTime(), w.EndTime(), n} })
}

func (o *options) build(job *stream.Job, out io.Writer) { jsonlines.Print(o.sessions(job), "out", out) }

func main() {
	var o options
	runner.Main("sessions", func(job *stream.Job) { o.build(job, os.Stdout) }, runner.Flags(o.define))
}
