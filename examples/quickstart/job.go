package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	windowSize  = time.Minute
	windowSlide = 10 * time.Second
	// dedupeTTL is how long the job remembers a request id. All duplicates arrive within this time.
	dedupeTTL = time.Hour
	// sketchError is the relative error of the percentiles.
	sketchError = 0.01

	checkpointInterval = 500 * time.Millisecond
)

// timing holds the durations that --watch shortens.
type timing struct{ size, slide, disorder, dedupeTTL, checkpoints time.Duration }

// job holds the flags of the streaming job. Every ten seconds, the job computes each page's latency
// percentiles over the last minute.
type job struct {
	servers               string
	clicks, results, late string
	// errorFile is created when the error is injected, so that the error happens only once across
	// restarts.
	errorFile string
}

func (j *job) define(f *flag.FlagSet) {
	f.StringVar(&j.servers, "bootstrap-servers", "localhost:9092", "comma-separated Kafka brokers, each HOST:PORT")
	f.StringVar(&j.clicks, "clicks", "clicks", "topic to read clicks from")
	f.StringVar(&j.results, "results", "latency", "topic to write results to")
	f.StringVar(&j.late, "late", "late-clicks", "topic for clicks that arrive after all their windows have closed")
	f.StringVar(&j.errorFile, "error-file", "", "fail at the marked click unless this file exists, and create the file; empty means never fail")
}

// errMarked is the error that the quickstart injects.
var errMarked = errors.New("injected error at the marked click")

// failOnce returns errMarked the first time it sees the marked click.
func (j *job) failOnce(c click) (click, error) {
	if !c.Marked || j.errorFile == "" {
		return c, nil
	}
	f, err := os.OpenFile(j.errorFile, os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, os.ErrExist) {
		return c, nil
	}
	if err != nil {
		return c, fmt.Errorf("creating the error file: %w", err)
	}
	return c, errors.Join(errMarked, f.Close())
}

// summary is the aggregate of a window: the number of clicks and their latency percentiles.
type summary = agg.Both[int64, []float64]

func latencies() agg.Aggregator[click, []byte, summary] {
	return agg.Pair(agg.Count[click](),
		agg.Quantiles([]float64{0.75, 0.99}, click.LatencyMS, agg.Accuracy(sketchError)))
}

func toResult(page string, w window.Span, s summary) result {
	return result{
		Page: page, Start: w.Start, End: w.End,
		Count: s.First, P75: s.Second[0], P99: s.Second[1],
	}
}

func (j *job) build(s *stream.Job) {
	j.buildWith(s, timing{size: windowSize, slide: windowSlide, disorder: disorder, dedupeTTL: dedupeTTL, checkpoints: checkpointInterval})
}

func (j *job) buildWith(s *stream.Job, t timing) {
	s.Checkpoints(checkpoint.Options{Interval: t.checkpoints})
	s.Restarts(checkpoint.FixedDelay{Attempts: 3, Delay: 200 * time.Millisecond})
	servers := kafka.Brokers(strings.Split(j.servers, ",")...)

	clicks := stream.From(s, "clicks",
		kafka.Source(j.clicks, codec.JSON[click](), servers),
		watermark.Bounded(t.disorder, click.EventTime))
	checked := stream.TryMap(clicks, j.failOnce, stream.ID("check"))
	unique := stream.Dedupe(stream.KeyBy(checked, click.RequestID), "dedupe", t.dedupeTTL)

	tooLate := stream.NewTag[click]("late")
	latency := stream.Aggregate(stream.KeyBy(unique, click.PageName), "latency",
		window.Sliding(t.size, t.slide), latencies(), toResult, stream.LateTo(tooLate))

	stream.To(latency, "results", kafka.Sink(j.results, codec.JSON[result](), servers, kafka.ExactlyOnce(j.results)))
	stream.To(stream.SideOutput(latency, tooLate), "late", kafka.Sink(j.late, codec.JSON[click](), servers, kafka.ExactlyOnce(j.late)))
}

func (j *job) main() { runner.Main("quickstart", j.build, runner.Flags(j.define)) }
