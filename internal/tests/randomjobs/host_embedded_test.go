//go:build long

package randomjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/savepoint"
)

// embeddedHost runs a job in virtual time, with its snapshots in memory.
type embeddedHost struct {
	t         *testing.T
	job       *job
	storage   storagetest.Scheme
	lsmDir    string
	handle    *runner.Handle
	savepoint string
	// addedGroups is the number of key groups beyond maxParallelism.
	addedGroups int
}

const (
	// restTime is the virtual time without a record after which a job is at rest. It covers the second for which idle
	// inputs hold event time after a wake-up, two discoveries and two watermark intervals.
	// It also covers the 2 s by which a hybrid source before an assigner delays its switch.
	restTime = 2500 * ms
	// virtualTimeout is the idle timeout. A split that gets records in every step stays well below it.
	virtualTimeout = 12 * time.Second
	// lifeLimit ends a job that hangs. A life takes about a minute of virtual time.
	lifeLimit = 5 * time.Minute

	savepointDir = "test://bucket/savepoints"
)

func (h *embeddedHost) launch(s settings, scheduled bool) {
	options := map[string]any{
		"pipeline.max-parallelism":              maxParallelism + h.addedGroups,
		"execution.checkpointing.dir":           "test://bucket/checkpoints",
		"execution.checkpointing.interval":      fmt.Sprint(s.interval.Milliseconds(), " ms"),
		"execution.checkpointing.incremental":   s.incremental,
		"execution.until-caught-up":             scheduled,
		"execution.fail-if-interrupted":         scheduled, // The other runs stop bounded jobs on purpose.
		"restart-strategy.type":                 "fixed-delay",
		"restart-strategy.fixed-delay.attempts": len(h.job.steps),
		"restart-strategy.fixed-delay.delay":    "10 ms",
	}
	if s.backend != "heap" {
		options["state.backend.type"] = "lsm"
		options["state.backend.lsm.dir"] = h.lsmDir
		options["state.backend.lsm.memory"] = s.lsmMemory()
	}
	opts := []runner.Option{
		runner.WithParallelism(s.parallelism), runner.WithStorage(&h.storage), runner.WithLogger(logger(h.t)),
	}
	for key, value := range options {
		opts = append(opts, runner.WithOption(key, fmt.Sprint(value)))
	}
	if h.savepoint != "" {
		opts = append(opts, runner.WithRestore(h.savepoint))
		h.savepoint = ""
	}
	h.job.failures.Store(0)
	handle, err := runner.Start(context.WithoutCancel(h.t.Context()), "random", h.job.build, opts...)
	expect.NoError(h.t, err)
	h.handle = handle
	watchdog := time.AfterFunc(lifeLimit, handle.Cancel)
	h.t.Cleanup(func() {
		watchdog.Stop()
		handle.Cancel()
		<-handle.Done()
	})
}

func (h *embeddedHost) start(s settings) {
	h.launch(s, false)
	expect.NoError(h.t, h.handle.WaitRunning(h.t.Context()))
}

func (h *embeddedHost) runScheduled(s settings) {
	h.launch(s, true)
	h.wait()
}

func (*embeddedHost) imitatesRuns() bool { return false }

func (h *embeddedHost) checkpoint() {
	if _, err := h.handle.Checkpoint(h.t.Context()); !errors.Is(err, errPlanned) {
		expect.NoError(h.t, err)
	}
}

func (h *embeddedHost) stop(withSavepoint bool) {
	var err error
	if withSavepoint {
		h.savepoint, err = h.handle.StopWithSavepoint(h.t.Context(), savepointDir)
	} else {
		err = h.handle.Stop(h.t.Context())
	}
	expect.NoError(h.t, err)
	h.wait()
	if withSavepoint && h.job.seed%3 == 0 {
		h.regroup()
	}
}

// regroup replaces the savepoint by a copy with more key groups.
func (h *embeddedHost) regroup() {
	const suffix = "-regrouped"
	blobs, dir := h.storage.Bucket("bucket"), strings.TrimPrefix(h.savepoint, "test://bucket/")
	stored, err := savepoint.OpenIn(h.t.Context(), blobs, dir)
	expect.NoError(h.t, err)
	h.addedGroups += 7
	w := savepoint.From(stored)
	expect.NoError(h.t, w.SetMaxParallelism(maxParallelism+h.addedGroups))
	expect.NoError(h.t, w.WriteIn(h.t.Context(), blobs, dir+suffix))
	h.savepoint += suffix
}

func (h *embeddedHost) kill() {
	h.handle.Cancel()
	<-h.handle.Done()
}

func (h *embeddedHost) drain() {
	_, err := h.handle.DrainWithSavepoint(h.t.Context(), savepointDir)
	expect.NoError(h.t, err)
	h.wait()
}

func (h *embeddedHost) wait() {
	expect.NoError(h.t, h.handle.Wait())
	h.expectState("suspended", "finished")
}

// expectState also checks that the job has restarted only after planned failures.
func (h *embeddedHost) expectState(states ...string) embedded.Status {
	s := h.handle.Status()
	if planned := int(h.job.failures.Load()); !slices.Contains(states, s.State) || s.Restarts != planned {
		h.t.Fatalf("the job is %s after %d restarts, want %v after %d: %s", s.State, s.Restarts, states, planned, s.Failure)
	}
	return s
}

func (h *embeddedHost) rest() map[string]int64 {
	const tick = 100 * ms
	// An early trigger never rests once event time follows the wall clock.
	limit := time.Now().Add(5 * restTime)
	for still := time.Duration(0); still < restTime && time.Now().Before(limit); still += tick {
		before := h.job.stamped.Load()
		<-time.After(tick)
		synctest.Wait()
		if h.job.stamped.Load() != before {
			still = -tick
		}
	}
	watermarks := map[string]int64{}
	for _, o := range h.expectState("running").Operators {
		if !strings.Contains(o.ID, "-") { // The other operators are parts of a node.
			watermarks[o.ID] = o.Watermark
		}
	}
	return watermarks
}
