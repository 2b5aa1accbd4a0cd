// Command send measures funcsource.Source.Send. Each sender sends its next record when the last one is confirmed,
// and the job keeps a total for each of many accounts.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type event struct {
	Account string
	Cents   int64
}

var (
	accounts = flag.Int("accounts", 100_000, "keys of the job, which all exist before the measurement")
	duration = flag.Duration("duration", 5*time.Second, "time for each number of senders")
)

func main() {
	flag.Parse()
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "send:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "send")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	source := funcsource.New[event]()
	job, err := runner.Start(ctx, "send", func(j *stream.Job) {
		j.Parallelism(2)
		j.Checkpoints(checkpoint.Options{Dir: dir, Interval: time.Minute})
		byAccount := stream.KeyBy(stream.From(j, "events", source), func(e event) string { return e.Account })
		totals := stream.Reduce(byAccount, "totals", func(a, b event) event { return event{a.Account, a.Cents + b.Cents} })
		stream.To(totals, "out", connector.Discard[event]())
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.Stop(ctx)) }()
	if err := job.WaitRunning(ctx); err != nil {
		return err
	}
	send := func(account int) error { return source.Send(ctx, event{"account-" + strconv.Itoa(account), 1}) }
	const loaders = 1024
	err = together(loaders, func(i int) (err error) {
		for ; i < *accounts && err == nil; i += loaders {
			err = send(i)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, senders := range []int{1, 64, 1024} {
		process.ResetPeakMemory()
		begin := time.Now()
		checkpoints := job.Status().Checkpoints
		waits := make([][]time.Duration, senders)
		err := together(senders, func(i int) (err error) {
			for at := time.Now(); at.Sub(begin) < *duration && err == nil; at = time.Now() {
				err = send(rand.IntN(*accounts))
				waits[i] = append(waits[i], time.Since(at))
			}
			return err
		})
		if err != nil {
			return err
		}
		seconds, all := time.Since(begin).Seconds(), slices.Concat(waits...)
		slices.Sort(all)
		fmt.Printf("senders=%d records/s=%.0f checkpoints/s=%.0f p50=%v p99=%v rss=%dMB\n", senders, float64(len(all))/seconds,
			float64(job.Status().Checkpoints-checkpoints)/seconds, all[len(all)/2], all[len(all)*99/100], process.PeakMemory()>>20)
	}
	return nil
}

// together calls work on n goroutines and waits for them.
func together(n int, work func(i int) error) error {
	var running sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		running.Go(func() { errs[i] = work(i) })
	}
	running.Wait()
	return errors.Join(errs...)
}
