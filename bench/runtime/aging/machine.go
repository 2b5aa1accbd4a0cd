package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/weirstream/weir/bench/internal/bucket"
	"github.com/weirstream/weir/runner"
)

// machine is one process of the job: the leader or the standby.
type machine struct {
	settings
	// root is the directory of the run, and local is the machine's own disk in it.
	root, local string
	bucket      *bucket.Bucket
	traffic     traffic
	registry    *prometheus.Registry
	gate        gate
	// sum is that of the results of the shape slow.
	sum atomic.Int64
	// broker is nil if the job does not use Kafka.
	broker *broker
	job    *runner.Handle
}

func newMachine(s settings, root, name string) *machine {
	m := &machine{settings: s, root: root, local: filepath.Join(root, name), registry: prometheus.NewRegistry()}
	m.bucket = bucket.New(m.inBucket(""), &m.traffic)
	return m
}

func (m *machine) inBucket(name string) string { return filepath.Join(m.root, "bucket", name) }

// start starts the job. stop cancels it and waits for its end.
func (m *machine) start(ctx context.Context, interval time.Duration) (stop func(), err error) {
	opts := []runner.Option{
		runner.WithStorage(m.bucket), runner.WithParallelism(m.parallelism), runner.WithRegisterer(m.registry),
		runner.WithStandby(), runner.WithEnvironment(os.Environ()), // release.sh configures another commit in this way.
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithOption("state.backend.type", m.backend),
		runner.WithOption("state.backend.lsm.memory", m.memory),
		runner.WithOption("state.backend.lsm.dir", filepath.Join(m.local, "lsm")),
		runner.WithOption("execution.checkpointing.local-copy-dir", filepath.Join(m.local, "copy")),
		runner.WithOption("execution.checkpointing.dir", "remote://bucket/checkpoints"),
		runner.WithOption("execution.checkpointing.interval", fmt.Sprint(interval.Milliseconds(), "ms")),
		runner.WithOption("restart-strategy.type", "fixed-delay"),
		runner.WithOption("restart-strategy.fixed-delay.attempts", "1000000"),
		runner.WithOption("restart-strategy.fixed-delay.delay", "1ms"),
	}
	for option := range strings.SplitSeq(m.options, ",") {
		if key, value, ok := strings.Cut(option, "="); ok {
			opts = append(opts, runner.WithOption(key, value))
		}
	}
	build, err := m.builder()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	m.job, err = runner.Start(ctx, "aging", build, opts...)
	if err != nil {
		cancel()
		return nil, err
	}
	return func() {
		cancel()
		<-m.job.Done()
	}, nil
}

// await returns when done is true, or with an error when the job has ended.
func (m *machine) await(done func() bool) error {
	for !done() {
		select {
		case <-m.job.Done():
			return fmt.Errorf("the job has ended: %w", m.job.Wait())
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// checkpoint takes a checkpoint once the source has emitted that many records.
func (m *machine) checkpoint(ctx context.Context, records int64) error {
	return m.await(func() bool {
		if m.gate.emitted.Load() < records {
			return false
		}
		_, err := m.job.Checkpoint(ctx)
		return err == nil
	})
}

// restart fails the source, and waits for the next attempt.
func (m *machine) restart() error {
	before := m.job.Status().Restarts
	m.gate.fail()
	return m.await(func() bool {
		status := m.job.Status()
		return status.Restarts > before && status.State == "running"
	})
}
