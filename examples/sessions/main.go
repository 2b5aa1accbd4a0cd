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
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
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

type click struct {
	User string    `json:"user"`
	At   time.Time `json:"at"`
}

// clickCodec decodes a line and checks it. The source adds the file and the position to an error.
type clickCodec struct{ codec.Codec[click] }

func (d clickCodec) Decode(line []byte) (click, error) {
	c, err := d.Codec.Decode(line)
	switch {
	case err != nil:
		return c, err
	case c.At.IsZero():
		return c, errors.New(`the record has no "at"`)
	case c.User == "" && !hasUser(line):
		return c, errors.New(`the record has no "user"`)
	}
	return c, nil
}

// hasUser distinguishes an empty name from a missing one.
func hasUser(line []byte) bool {
	var c struct{ User *string }
	return json.Unmarshal(line, &c) == nil && c.User != nil
}

type session struct {
	User   string    `json:"user"`
	Start  time.Time `json:"start"`
	End    time.Time `json:"end"`
	Clicks int64     `json:"clicks"`
}

func (o *options) sessions(job *stream.Job) stream.Stream[session] {
	source := file.Source(o.input, file.LinesOf(clickCodec{codec.JSON[click]()}))
	// One subtask reads the file, which keeps the order of its lines.
	clicks := stream.FromWith(job, "clicks", source, []stream.Option{stream.Parallelism(1)},
		watermark.Bounded(disorder, func(c click) time.Time { return c.At }))
	byUser := stream.KeyBy(clicks, func(c click) string { return c.User })
	return stream.Aggregate(byUser, "sessions", window.Session(gap), agg.Count[click](),
		func(user string, w window.Span, n int64) session { return session{user, w.StartTime(), w.EndTime(), n} })
}

func (o *options) build(job *stream.Job, out io.Writer) {
	write := func(_ context.Context, sessions []session) error {
		var lines bytes.Buffer
		enc := json.NewEncoder(&lines)
		enc.SetEscapeHTML(false)
		for _, s := range sessions {
			if err := enc.Encode(s); err != nil {
				return err
			}
		}
		_, err := lines.WriteTo(out)
		return err
	}
	stream.To(o.sessions(job), "out", funcsink.New(write, funcsink.Retries(0)), stream.Parallelism(1))
}

func main() {
	var o options
	runner.Main("sessions", func(job *stream.Job) { o.build(job, os.Stdout) }, runner.Flags(o.define))
}
