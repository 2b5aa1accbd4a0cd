package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type options struct {
	job, backend, memory, profile string
	records, parallelism          int64
	keys                          uint64
	share                         int64
	interval, limit, lead         time.Duration
	rounds                        int
	restart, scale                bool
}

func main() {
	var o options
	flag.StringVar(&o.job, "job", "join", "one of "+strings.Join(jobs, ", "))
	flag.Int64Var(&o.records, "records", 4e6, "number of records, a multiple of -p")
	flag.Uint64Var(&o.keys, "keys", 1e5, "number of customers")
	flag.StringVar(&o.backend, "backend", "lsm", "heap or lsm")
	flag.StringVar(&o.memory, "memory", "256mb", "memory of the lsm backend")
	flag.Int64Var(&o.share, "share", 0, "set -memory to this `percentage` of the job's state, which a first run on heap measures")
	flag.DurationVar(&o.lead, "lead", 10*time.Minute, "in ahead and catch-up: the event time by which the payments are ahead")
	flag.DurationVar(&o.interval, "checkpoint-interval", 5*time.Second, "time between checkpoints")
	flag.BoolVar(&o.restart, "restart", false, "restart the job halfway, and compare the rates before and after")
	flag.DurationVar(&o.limit, "limit", 15*time.Minute, "cancel the job after this time, and report the rate so far")
	flag.StringVar(&o.profile, "cpuprofile", "", "file for a CPU profile")
	flag.Int64Var(&o.parallelism, "p", 2, "parallelism")
	flag.BoolVar(&o.scale, "scale", false, "print a table for 1, 2, 4 and more cores, up to -p; -records is per core")
	flag.IntVar(&o.rounds, "rounds", 3, "with -scale: runs for each number of cores")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "orders:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	if !slices.Contains(jobs, o.job) {
		return fmt.Errorf("unknown job %q; use one of %s", o.job, strings.Join(jobs, ", "))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.scale {
		return scale(ctx, o)
	}
	if o.parallelism <= 0 || o.keys == 0 || o.records <= 0 || o.records%o.parallelism != 0 {
		return errors.New("-p and -keys must be positive, and -records must be a positive multiple of -p")
	}
	if o.share > 0 {
		state, err := measureState()
		if err != nil {
			return err
		}
		o.memory = fmt.Sprint(max(state*o.share/100, 1), "mb")
	}
	stopProfile, err := process.Profile(o.profile)
	if err != nil {
		return err
	}
	defer stopProfile()
	dir, err := os.MkdirTemp("", "orders")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if o.restart {
		return measureRestart(ctx, o, dir)
	}
	return measure(ctx, o, dir)
}

// build returns the job, which adds its results to sum.
func build(o options, dir string, generate func(int64) order, sum *atomic.Int64) func(*stream.Job) {
	return func(j *stream.Job) {
		j.Parallelism(int(o.parallelism))
		j.StateBackend(stream.StateBackend(o.backend))
		j.Checkpoints(checkpoint.Options{Dir: dir + "/checkpoints"})
		s := stream.From(j, "source", datagen.Source(o.records, generate), sourceTime(o.job))
		stream.To(stream.Map(operator(o.job, s), sum.Add), "out", connector.Discard[int64]())
	}
}

func runnerOptions(o options, dir string) []runner.Option {
	return []runner.Option{
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithEnvironment(os.Environ()), // release.sh configures another commit in this way.
		runner.WithOption("state.backend.lsm.memory", o.memory), runner.WithOption("state.backend.lsm.dir", dir+"/lsm"),
		// As an option, and unlike in code, an interval of 0 turns periodic checkpoints off.
		runner.WithOption("execution.checkpointing.interval", strconv.FormatInt(o.interval.Milliseconds(), 10)),
		runner.WithOption("execution.fail-if-interrupted", "false"), // A measurement of restarts stops the job early.
	}
}

// measure runs the job with its files in dir, and prints one line. The rate of a finished job
// excludes the first third of the records.
func measure(ctx context.Context, o options, dir string) error {
	share := o.records / o.parallelism
	record := generator(o, share)
	var steady, progress, sum atomic.Int64
	generate := func(i int64) order {
		if i == share/3 {
			steady.Store(time.Now().UnixNano())
		}
		if i&1023 == 0 {
			progress.Add(1024)
		}
		return record(i)
	}
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	metrics := prometheus.NewRegistry()
	peakState := watchState(metrics)
	opts := append(runnerOptions(o, dir), runner.WithRegisterer(metrics))
	err := runner.Run(ctx, "orders", build(o, dir, generate, &sum), opts...)
	state := peakState()
	outcome, read, rate := "finished", o.records, float64(o.records)*2/3/time.Since(time.Unix(0, steady.Load())).Seconds()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		outcome = "unfinished"
		read = progress.Load()
		rate = float64(progress.Load()) / o.limit.Seconds()
	} else if err != nil {
		return err
	}
	fmt.Printf("%s %s keys=%d %s sum=%d state=%dMB rss=%dMB written=%dMB cpu=%.4fus/rec rate=%.0f/s\n", o.job, o.backend, o.keys, outcome, sum.Load(),
		state>>20, process.PeakMemory()>>20, process.Written()>>20, process.CPUTime().Seconds()*1e6/float64(read), rate)
	return nil
}
