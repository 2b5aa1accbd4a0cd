// Command align runs a job with a fast and a slow source, with and without watermark alignment. It
// reports how far the fast source gets ahead in event time, and how alignment affects the slow
// source's throughput:
//
//	go run ./align -drift 1m
//
// Both sources read at full speed, but a record of the fast source advances event time ten times as
// far.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// ahead is how much faster event time runs in the fast source.
const ahead = 10

func main() {
	drift := flag.Duration("drift", time.Minute, "how far the fast source may be ahead")
	records := flag.Int64("records", 200_000_000, "number of records of the slow source")
	perSecond := flag.Int64("density", 100_000, "records of the slow source per second of event time")
	pairs := flag.Int("pairs", 5, "number of pairs of runs, one with alignment and one without")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := compare(ctx, *records, *perSecond, *drift, *pairs); err != nil {
		fmt.Fprintln(os.Stderr, "align:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, records, perSecond int64, drift time.Duration, pairs int) error {
	var lead [2]time.Duration // maximum lead without and with alignment
	var rates [2][]float64
	var ratios []float64
	for pair := range pairs + 1 {
		for i := range 2 {
			aligned := (i + pair) % 2
			r := newRace(records, perSecond)
			if err := r.run(ctx, drift, aligned == 1); err != nil {
				return err
			}
			if pair > 0 { // the first pair is warm-up
				lead[aligned] = max(lead[aligned], time.Duration(r.lead.Load())*time.Millisecond)
				rates[aligned] = append(rates[aligned], float64(records)/r.took.Seconds()/1e6)
			}
		}
		if pair > 0 {
			ratios = append(ratios, rates[1][pair-1]/rates[0][pair-1])
		}
	}
	fmt.Printf("the fast source was up to %v ahead with a drift of %v, %v without alignment\n", lead[1], drift, lead[0])
	fmt.Printf("the slow source read %.1f M records/s with alignment, %.1f without, ratio %.2f (%.2f to %.2f in %d pairs)\n",
		median(rates[1]), median(rates[0]), median(ratios), slices.Min(ratios), slices.Max(ratios), pairs)
	return nil
}

// run runs the job once.
func (r *race) run(ctx context.Context, drift time.Duration, aligned bool) error {
	strategy := watermark.Monotonous[int64](nil)
	if aligned {
		strategy = strategy.Align("both", drift)
	}
	job := stream.NewJob("align")
	job.Parallelism(1)
	slow := datagen.Source(r.records, identity, datagen.Millis(r.slow))
	fast := datagen.Source(r.records/ahead, identity, datagen.Millis(r.fast))
	stream.To(stream.From(job, "slow", slow, strategy), "slow-out", connector.Discard[int64]())
	stream.To(stream.From(job, "fast", fast, strategy), "fast-out", connector.Discard[int64]())
	g, err := job.Build()
	if err != nil {
		return err
	}
	e, err := embedded.New(g, embedded.Options{Parallelism: 1, Restart: checkpoint.None{}})
	if err != nil {
		return err
	}
	return e.Run(ctx)
}

func identity(i int64) int64 { return i }

// median returns the middle value, or the greater of the two middle values.
func median(of []float64) float64 {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2]
}
