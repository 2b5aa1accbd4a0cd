package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/runner"
)

// measureRestart stops the job after half of its records, starts it again, and prints the rates of both runs. The first
// rate excludes the first third of that run, in which the state grows. The second begins with the first result after
// the restore, and covers as many records.
func measureRestart(ctx context.Context, o options, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	before, err := runPart(ctx, o, dir, o.records/6, o.records/3)
	if err != nil {
		return fmt.Errorf("before the restart: %w", err)
	}
	rssBefore := process.PeakMemory()
	after, err := runPart(ctx, o, dir, 0, o.records/3)
	if err != nil {
		return fmt.Errorf("after the restart: %w", err)
	}
	fmt.Printf("%s %s restore=%.1fs rss=%dMB,%dMB cpu=%.2fus/rec,%.2fus/rec rate=%.0f/s,%.0f/s ratio=%.2f\n",
		o.job, o.backend, after.start.Seconds(), rssBefore>>20, process.PeakMemory()>>20,
		before.cpu, after.cpu, before.rate, after.rate, after.rate/before.rate)
	return nil
}

// part is the measurement of one run.
type part struct {
	// start is the time until the measurement began.
	start time.Duration
	// rate is in records per second, and cpu in microseconds per record.
	rate, cpu float64
}

// runPart runs the job until it has a result and has read skipped records, measures the next records, and stops it.
func runPart(ctx context.Context, o options, dir string, skipped, measured int64) (part, error) {
	var read, sum atomic.Int64
	record := generator(o, o.records/o.parallelism)
	generate := func(i int64) order {
		if i&1023 == 0 {
			read.Add(1024)
		}
		return record(i)
	}
	started := time.Now()
	job, err := runner.Start(ctx, "orders", build(o, dir, generate, &sum), runnerOptions(o, dir)...)
	if err != nil {
		return part{}, err
	}
	if err := await(job, func() bool { return sum.Load() > 0 && read.Load() >= skipped }); err != nil {
		return part{}, err
	}
	begin, first, cpu := time.Now(), read.Load(), process.CPUTime()
	if err := await(job, func() bool { return read.Load() >= first+measured }); err != nil {
		return part{}, err
	}
	n := float64(read.Load() - first)
	p := part{begin.Sub(started), n / time.Since(begin).Seconds(), (process.CPUTime() - cpu).Seconds() * 1e6 / n}
	return p, errors.Join(job.Stop(ctx), job.Wait())
}

// await polls a condition while the job runs.
func await(job *runner.Handle, reached func() bool) error {
	for !reached() {
		select {
		case <-job.Done():
			return errors.Join(job.Wait(), errors.New("the job has ended early; raise -records or -limit"))
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}
