// Command async measures how close stream.AsyncMap comes to the rate that its limit allows:
//
//	go run ./async -limit 1000 -latency 50ms
//
// One subtask makes calls that only wait, while the job writes checkpoints to a temporary directory.
// The possible rate is limit/latency. The command prints the rate and its share of the possible rate
// for ordered and for unordered results, and exits with code 1 if a share is below -min. The
// reference line shows how much the machine's timers and scheduler alone lose.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// warmUp is the time before a measurement.
const warmUp = time.Second

type options struct {
	limit                       int
	latency, duration, interval time.Duration
	minShare                    float64
}

func main() {
	var o options
	flag.IntVar(&o.limit, "limit", 1000, "calls in flight")
	flag.DurationVar(&o.latency, "latency", 50*time.Millisecond, "duration of a call")
	flag.DurationVar(&o.duration, "duration", 10*time.Second, "how long to measure each mode")
	flag.DurationVar(&o.interval, "checkpoint-interval", time.Second, "time between checkpoints")
	flag.Float64Var(&o.minShare, "min", 90, "lowest accepted share of the possible rate, in percent")
	flag.Parse()
	if err := o.run(); err != nil {
		fmt.Fprintln(os.Stderr, "async:", err)
		os.Exit(1)
	}
}

func (o options) run() error {
	if o.latency <= 0 || o.duration <= 0 {
		return errors.New("-latency and -duration must be positive")
	}
	possible := float64(o.limit) / o.latency.Seconds()
	plain := o.plainGoroutines()
	fmt.Printf("%-9s  %.0f calls/s, %.1f %% of the possible %.0f, with goroutines and no job\n", "reference", plain, 100*plain/possible, possible)
	var errs []error
	for _, mode := range []struct {
		name string
		opts []stream.Option
	}{{"ordered", nil}, {"unordered", []stream.Option{stream.AsyncUnordered()}}} {
		rate, status, err := o.measure(mode.opts)
		if err != nil {
			return err
		}
		share := 100 * rate / possible
		fmt.Printf("%-9s  %.0f calls/s, %.1f %% of the possible %.0f; %d checkpoints, the last in %v\n",
			mode.name, rate, share, possible, status.Checkpoints, status.LastCheckpoint.Duration.Round(time.Millisecond))
		if share < o.minShare {
			errs = append(errs, fmt.Errorf("%s: %.1f %% is below %g %%", mode.name, share, o.minShare))
		}
	}
	return errors.Join(errs...)
}

type request struct {
	User string
	At   int64
}

type response struct {
	Request request
	Country string
}

func (o options) call(ctx context.Context, r request) (response, error) {
	select {
	case <-time.After(o.latency):
		return response{r, "NL"}, nil
	case <-ctx.Done():
		return response{}, ctx.Err()
	}
}

// plainGoroutines returns the rate of as many goroutines as the limit that do nothing but call.
func (o options) plainGoroutines() float64 {
	ctx, cancel := context.WithCancel(context.Background())
	var calls atomic.Int64
	var callers sync.WaitGroup
	defer callers.Wait()
	defer cancel()
	for range o.limit {
		callers.Go(func() {
			for _, err := o.call(ctx, request{}); err == nil; _, err = o.call(ctx, request{}) {
				calls.Add(1)
			}
		})
	}
	return o.rate(calls.Load)
}

// rate returns how fast a count grows after the warm-up, per second.
func (o options) rate(count func() int64) float64 {
	time.Sleep(warmUp)
	before, begin := count(), time.Now()
	time.Sleep(o.duration)
	return float64(count()-before) / time.Since(begin).Seconds()
}

// measure returns the results per second that reach the sink, and the job's last status.
func (o options) measure(opts []stream.Option) (rate float64, last embedded.Status, err error) {
	dir, err := os.MkdirTemp("", "weir-async")
	if err != nil {
		return 0, last, err
	}
	defer os.RemoveAll(dir)
	job := stream.NewJob("async")
	requests := stream.From(job, "requests",
		datagen.Source(1<<50, func(i int64) request { return request{"user-" + strconv.FormatInt(i, 10), i} }),
		watermark.Bounded(time.Second, func(r request) time.Time { return time.UnixMilli(r.At) }))
	stream.To(stream.AsyncMap(requests, "call", o.call, append(opts, stream.AsyncLimit(o.limit))...), "out", connector.Discard[response]())
	g, err := job.Build()
	if err != nil {
		return 0, last, err
	}
	e, err := embedded.New(g, embedded.Options{
		Parallelism: 1, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: dir, Interval: o.interval},
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return 0, last, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	rate = o.rate(func() int64 { return e.Status().RecordsOut })
	last = e.Status()
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		return 0, last, fmt.Errorf("the job ended early: %w", err)
	}
	return rate, last, nil
}
