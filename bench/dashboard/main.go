// Command dashboard measures what an open dashboard costs the keyed count:
//
//	go run ./dashboard -pairs 80
//
// One job runs for the whole time. Each pair consists of one second with a poll, as the dashboard
// sends it, and one second without. The order alternates, which cancels a drift of the machine's speed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
)

const (
	// pollInterval is the time between two polls of the dashboard.
	pollInterval = time.Second
	// warmUp lets the state reach its size, and the server's rates cover their whole window.
	warmUp = 5 * time.Second
	// idlePolls is the number of polls whose CPU time is measured.
	idlePolls = 500
)

func main() {
	pairs := flag.Int("pairs", 80, "number of pairs, each of two seconds")
	keys := flag.Uint64("keys", 1_000_000, "number of keys")
	parallelism := flag.Int("parallelism", 2, "subtasks per operator")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *pairs, *keys, *parallelism); err != nil {
		fmt.Fprintln(os.Stderr, "dashboard:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, pairs int, keys uint64, parallelism int) error {
	if pairs < 2 || keys == 0 || flag.NArg() > 0 {
		return errors.New("-pairs must be at least 2, -keys must be positive, and there are no arguments")
	}
	j, err := startJob(ctx, keys, parallelism)
	if err != nil {
		return err
	}
	defer j.stop()
	fmt.Println("the job listens at", j.url)
	p := &poller{url: j.url}
	if _, err := j.rate(ctx, warmUp, p); err != nil {
		return err
	}
	var open, closed, ratios []float64
	for i := range pairs {
		order := []*poller{p, nil}
		if i%2 == 1 {
			slices.Reverse(order)
		}
		rates := map[*poller]float64{}
		for _, client := range order {
			if rates[client], err = j.rate(ctx, pollInterval, client); err != nil {
				return err
			}
		}
		open = append(open, rates[p])
		closed = append(closed, rates[nil])
		ratios = append(ratios, rates[p]/rates[nil])
	}
	ratio, margin := geometricMean(ratios)
	fmt.Printf("median rate: %.2f M records/s with the dashboard, %.2f M without\n", quantile(open, 0.5)/1e6, quantile(closed, 0.5)/1e6)
	fmt.Printf("ratio: %.3f ± %.3f (geometric mean of %d pairs, two standard errors); median %.3f, quartiles %.3f and %.3f\n",
		ratio, margin, pairs, quantile(ratios, 0.5), quantile(ratios, 0.25), quantile(ratios, 0.75))
	return showPollCost(ctx, j, p)
}

// showPollCost pauses the job, so that the CPU time of the process is that of the polls.
func showPollCost(ctx context.Context, j *job, p *poller) error {
	j.paused.Store(true)
	if _, err := j.rate(ctx, pollInterval, p); err != nil { // The records in flight are processed.
		return err
	}
	before := process.CPUTime()
	p.received = 0
	for range idlePolls {
		if err := p.poll(ctx); err != nil {
			return err
		}
	}
	after := process.CPUTime()
	perPoll := (after - before) / idlePolls
	fmt.Printf("one poll: %d bytes, %.2f ms of CPU in server and client together, %.3f %% of a core\n",
		p.received/idlePolls, perPoll.Seconds()*1e3, 100*perPoll.Seconds()/pollInterval.Seconds())
	return nil
}

// geometricMean returns the geometric mean of at least two values, and two standard errors of it.
func geometricMean(values []float64) (mean, margin float64) {
	var logMean, squares float64
	n := float64(len(values))
	for _, v := range values {
		logMean += math.Log(v) / n
	}
	for _, v := range values {
		deviation := math.Log(v) - logMean
		squares += deviation * deviation
	}
	mean = math.Exp(logMean)
	return mean, 2 * mean * math.Sqrt(squares/(n-1)/n)
}

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(math.Round(q*float64(len(values)-1)))]
}
