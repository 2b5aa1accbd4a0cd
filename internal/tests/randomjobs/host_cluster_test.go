//go:build long

package randomjobs

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

// clusterHost runs a job on the stand-in for Flink. Its sockets need the real clock, so it waits for conditions. On a
// busy machine more splits can fall idle, and the model of event time then excuses more.
type clusterHost struct {
	t   *testing.T
	job *job
	dir string
	// starts counts the calls of start.
	starts    int
	savepoint string

	host   *testhost.Host
	cancel func()
	// done is closed when the run has ended with err.
	done chan struct{}
	err  error
}

// realTimeout is the idle timeout.
const realTimeout = 1500 * ms

func (h *clusterHost) start(s settings) {
	built := stream.NewJob("random")
	h.job.build(built)
	g, err := built.Build()
	expect.NoError(h.t, err)
	job := remote.Job{
		Graph:          g,
		Parallelism:    min(s.parallelism, 4), // The test host is slow with many subtasks.
		MaxParallelism: maxParallelism,
		ShareVertices:  new(h.job.seed%2 == 1),
		Checkpoint: checkpoint.Options{
			Dir: filepath.Join(h.dir, "checkpoints"), Interval: s.interval, Incremental: s.incremental,
		},
		WatermarkInterval: 20 * ms,
		LSM:               s.backend != "heap",
		LSMDir:            filepath.Join(h.dir, "lsm"),
		LSMMemory:         s.lsmMemory(),
		Logger:            logger(h.t),
	}
	plan, err := testhost.PlanOf(job)
	expect.NoError(h.t, err)
	h.starts++
	h.job.failures.Store(0)
	h.host = testhost.New(testhost.Config{
		Plan: plan, Launch: testhost.Goroutines(func(int) remote.Job { return job }), JobID: fmt.Sprint("job", h.starts),
		Savepoint: h.savepoint, Restarts: len(h.job.steps), MaxDelay: ms, Seed: h.job.seed,
	})
	h.savepoint = ""
	ctx, cancel := context.WithTimeout(h.t.Context(), lifeLimit)
	h.cancel, h.done = cancel, make(chan struct{})
	go func() {
		defer close(h.done)
		h.err = h.host.Run(ctx)
	}()
	h.t.Cleanup(h.kill)
	h.checkpoint()
}

// await polls a condition while the job runs.
func (h *clusterHost) await(condition func() bool) {
	for !condition() {
		select {
		case <-h.done:
			h.t.Fatalf("the job has ended: %v", h.err)
		case <-time.After(50 * ms):
		}
	}
}

// runScheduled imitates a scheduled run, which Flink does not have.
func (h *clusterHost) runScheduled(s settings) {
	h.start(s)
	h.rest()
	h.stop(false)
}

func (*clusterHost) imitatesRuns() bool { return true }

func (h *clusterHost) checkpoint() {
	h.await(func() bool { return h.host.Request(frame.Checkpoint, "") == nil })
}

func (h *clusterHost) endWith(purpose frame.Purpose) (savepoint string) {
	savepoint = filepath.Join(h.dir, fmt.Sprint("savepoint-", h.starts, "-weir"))
	expect.NoError(h.t, h.host.Request(purpose, savepoint))
	h.wait()
	return savepoint
}

func (h *clusterHost) stop(withSavepoint bool) {
	if withSavepoint {
		h.savepoint = h.endWith(frame.Stop)
		return
	}
	h.checkpoint()
	h.kill()
}

func (h *clusterHost) drain() { h.endWith(frame.Drain) }

func (h *clusterHost) kill() {
	h.cancel()
	<-h.done
}

func (h *clusterHost) wait() {
	<-h.done
	expect.NoError(h.t, h.err)
}

func (h *clusterHost) rest() map[string]int64 {
	h.await(func() bool {
		before := h.job.stamped.Load()
		h.checkpoint()
		for i, s := range h.job.input.sources {
			if !h.job.input.mayBePaused(s) && h.job.outputs[i].results.Len() < len(s.written) {
				return false
			}
		}
		return h.job.stamped.Load() == before
	})
	if failures := h.host.Failures(); len(failures) > int(h.job.failures.Load()) {
		h.t.Fatalf("the job has failures that were not planned: %v", failures)
	}
	return nil
}
