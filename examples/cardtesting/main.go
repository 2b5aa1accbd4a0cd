// Command cardtesting detects card testing: a card is declined three times and then approved, all
// within five minutes. It reads payment attempts as JSON lines that are out of order by at most a
// minute, and prints an alert for each case:
//
//	go run ./examples/cardtesting run
//	go run ./examples/cardtesting run --input attempts.jsonl
//
// An attempt looks like this:
//
//	{"card":"4242","at":"2026-03-01T12:00:00Z","cents":100,"approved":false}
package main

import (
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// options holds the job's flags.
type options struct{ input string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.input, "input", "examples/cardtesting/testdata/attempts.jsonl", "file of payment attempts")
}

type attempt struct {
	Card     string    `json:"card"`
	At       time.Time `json:"at"`
	Cents    int64     `json:"cents"`
	Approved bool      `json:"approved"`
}

// attemptCodec decodes a line and checks it. The source adds the file and the position to an error.
type attemptCodec struct{ codec.Codec[attempt] }

func (d attemptCodec) Decode(line []byte) (attempt, error) {
	a, err := d.Codec.Decode(line)
	switch {
	case err != nil:
		return a, err
	case a.At.IsZero():
		return a, errors.New(`the record has no "at"`)
	}
	return a, nil
}

func isDeclined(a attempt) bool { return !a.Approved }
func isApproved(a attempt) bool { return a.Approved }

// alert reports an approval that followed three declines, of which the first was at Since.
type alert struct {
	Since    time.Time
	Approval attempt
}

func (a alert) String() string {
	return fmt.Sprintf("card %s: %d cents approved at %s, after three declines since %s",
		a.Approval.Card, a.Approval.Cents, a.Approval.At.UTC().Format(time.TimeOnly), a.Since.UTC().Format(time.TimeOnly))
}

func (o *options) alerts(job *stream.Job) stream.Stream[alert] {
	// The file is one split, so that it is read in order.
	source := file.Source(o.input, file.LinesOf(attemptCodec{codec.JSON[attempt]()}), file.SplitSize(0))
	attempts := stream.From(job, "attempts", source, watermark.Bounded(time.Minute, func(a attempt) time.Time { return a.At }))
	// Consecutive and Next allow no approval between the declines, and give one alert per approval.
	cardTesting := pattern.Begin("declines", isDeclined).Times(3).Consecutive().
		Next("approval", isApproved).
		Within(5 * time.Minute)
	byCard := stream.KeyBy(attempts, func(a attempt) string { return a.Card })
	return stream.Match(byCard, "card-testing", cardTesting, func(_ string, m pattern.Match[attempt]) alert {
		return alert{m.First("declines").At, m.First("approval")}
	})
}

func main() {
	var o options
	runner.Main("cardtesting", func(job *stream.Job) { stream.Print(o.alerts(job), "alert") }, runner.Flags(o.define))
}
