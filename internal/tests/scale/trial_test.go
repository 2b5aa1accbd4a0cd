//go:build long && !race

package scale

import (
	"context"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// numbers is the stream of all scenarios, because each further type compiles the operators again.
type numbers = stream.Stream[int64]

// trial is one run of a scenario.
type trial struct {
	t *testing.T
	n int
	// dir is an empty folder, and input is the result of scenario.prepare.
	dir, input string
}

func (x *trial) check(err error) {
	x.t.Helper()
	expect.NoError(x.t, err)
}

// options give a job checkpoints, which the scenario triggers.
func (x *trial) options() []runner.Option {
	return []runner.Option{
		runner.WithParallelism(2),
		runner.WithLogger(slog.New(slog.NewTextHandler(x.t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))),
		runner.WithOption("execution.checkpointing.interval", "1h"),
		runner.WithOption("execution.checkpointing.dir", filepath.Join(x.dir, "checkpoints")),
	}
}

// start starts a job, which resumes the previous one of the trial.
func (x *trial) start(build func(*stream.Job)) *runner.Handle {
	x.t.Helper()
	job, err := runner.Start(x.t.Context(), "scale", build, x.options()...)
	x.check(err)
	x.t.Cleanup(func() { <-job.Done() })
	x.check(job.WaitRunning(x.t.Context()))
	return job
}

// stop takes a checkpoint, reads the status as a dashboard does, and stops a job.
func (x *trial) stop(job *runner.Handle) {
	x.t.Helper()
	_, err := job.Checkpoint(x.t.Context())
	x.check(err)
	job.Status()
	x.check(job.Stop(x.t.Context()))
}

// runUntil runs a job until it has passed a number of records to the sink, and then resumes it once.
func (x *trial) runUntil(records int, query func(*stream.Job) numbers) {
	x.t.Helper()
	c := newCounter(records)
	build := func(j *stream.Job) { c.count(query(j)) }
	job := x.start(build)
	select {
	case <-c.reached:
	case <-job.Done():
		x.t.Fatalf("the job has ended after %d of %d records: %v", c.arrived.Load(), records, job.Wait())
	}
	x.stop(job)
	x.stop(x.start(build))
}

// runToEnd runs a bounded job, which must pass a number of records to the sink.
func (x *trial) runToEnd(records int, query func(*stream.Job) numbers) {
	x.t.Helper()
	c := newCounter(records)
	x.check(runner.Run(x.t.Context(), "scale", func(j *stream.Job) { c.count(query(j)) }, x.options()...))
	if got := c.arrived.Load(); got != c.wanted {
		x.t.Fatalf("got %d records, want %d", got, c.wanted)
	}
}

// counter is a sink that waits for a number of records.
type counter struct {
	wanted  int64
	arrived atomic.Int64
	reached chan struct{}
}

func newCounter(wanted int) *counter {
	return &counter{wanted: int64(wanted), reached: make(chan struct{})}
}

func (c *counter) count(s numbers) {
	stream.To(s, "out", funcsink.New(c.write, funcsink.BatchDelay(10*time.Millisecond)))
}

func (c *counter) write(_ context.Context, batch []int64) error {
	after := c.arrived.Add(int64(len(batch)))
	if before := after - int64(len(batch)); before < c.wanted && after >= c.wanted {
		close(c.reached)
	}
	return nil
}

func discard(s numbers, id string) { stream.To(s, id, connector.Discard[int64]()) }

func itself(v int64) int64 { return v }

func numbered(prefix string, i int) string { return prefix + strconv.Itoa(i) }
