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
	"flag"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/examples/internal/jsonlines"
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

func isDeclined(a attempt) bool { return !a.Approved }
func isApproved(a attempt) bool { return a.Approved }

func (o *options) alerts(job *stream.Job) stream.Stream[alert] {
	// The file is one split, so that it is read in order.
	source := file.Source(o.input, jsonlines.Format[attempt](), file.SplitSize(0))
	attempts := stream.From(job, "attempts", source, watermark.Bounded(time.Minute, attempt.Time))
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
