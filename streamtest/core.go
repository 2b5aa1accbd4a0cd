package streamtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// inputID and secondInputID are the ids of the sources of a harness.
const (
	inputID       = "test-input"
	secondInputID = "test-second-input"
)

// outputID is the id of the sink that collects the output which a test checks.
const outputID = "test-output"

// core is the part of a harness that does not depend on its type parameters.
type core struct {
	t     testing.TB
	job   *stream.Job
	graph *graph.Graph
	opts  options
	blobs storage.Blobs
	clock clock
	// inputs has one element, or two for a ConnectedHarness.
	inputs []*input
	// lsmDir is created when the lsm backend is first used.
	lsmDir string
	// outputs are the ids of the sinks that fill outputs.
	outputs map[string]bool

	starts    int64
	snapshots int64
	// run is nil before the first step, and after a failure or Close.
	run    *local.Stepped
	trying int
	// busy is true while the code under test may be running.
	busy   bool
	failed bool
	closed bool
}

// clock is the virtual wall clock of a harness. The engine sees only millis; rest holds the
// fraction of a millisecond.
type clock struct {
	millis int64
	rest   time.Duration
}

func clockAt(t time.Time) clock {
	return clock{t.UnixMilli(), time.Duration(t.Nanosecond()) % time.Millisecond}
}

// after returns the clock advanced by d.
func (c clock) after(d time.Duration) clock {
	d += c.rest
	return clock{c.millis + d.Milliseconds(), d % time.Millisecond}
}

func (c clock) time() time.Time { return time.UnixMilli(c.millis).Add(c.rest).UTC() }

func (c *core) build() {
	c.t.Helper()
	g, err := c.job.Build()
	if err != nil {
		c.t.Fatalf("the pipeline cannot be built: %v", err)
	}
	c.graph = &graph.Graph{Job: g.Job, Nodes: chainSinks(g.Nodes, c.outputs)}
	liveread.SetEnded(c.graph, true) // A view must not wait for the first step, which the test has yet to take.
}

// chainSinks replaces each output sink by one copy per producer and chains the copy to that
// producer, so that Record.Subtask is the subtask that emitted the record.
func chainSinks(nodes []*graph.Node, sinks map[string]bool) []*graph.Node {
	var all []*graph.Node
	for _, n := range nodes {
		if !sinks[n.ID] {
			all = append(all, n)
			continue
		}
		for i, in := range n.Inputs {
			one := *n
			if i > 0 {
				one.ID = fmt.Sprintf("%s-from-%d", n.ID, i+1)
			}
			if in.Partition != graph.Broadcast {
				in.Partition, one.Parallelism = graph.Forward, in.From.Parallelism
			}
			one.Inputs = []graph.Edge{in}
			all = append(all, &one)
		}
	}
	return all
}

// ensureRunning starts the job if necessary, and fails the test if the job cannot run. step names
// the caller in messages.
func (c *core) ensureRunning(step string) {
	c.t.Helper()
	c.checkIdle(step)
	switch {
	case c.closed:
		c.t.Fatalf("%s after Close", step)
	case c.failed:
		c.t.Fatalf("%s: the job has failed; call Restore with an earlier snapshot to continue", step)
	case c.run == nil:
		c.start(c.opts.from)
	}
}

// checkIdle fails the test if step is called from inside another step.
func (c *core) checkIdle(step string) {
	c.t.Helper()
	if c.busy {
		c.t.Fatalf("%s was called by the code under test while the harness was running it; call it from the test, between steps", step)
	}
}

// work calls do, which may run the code under test. An error from do fails the job.
func (c *core) work(do func() error) {
	c.t.Helper()
	if err := c.guarded(do); err != nil {
		c.fail(err)
	}
}

func (c *core) guarded(do func() error) error {
	c.busy = true
	defer func() { c.busy = false }()
	return do()
}

// start starts an attempt, from the snapshot if it is not nil.
func (c *core) start(from *Snapshot) {
	c.t.Helper()
	c.starts++
	if from != nil {
		// The names of shared files hold the attempt, and must differ from those in another harness's snapshot.
		c.starts = max(c.starts, from.attempt+1)
	}
	o := local.SteppedOptions{
		Parallelism: c.opts.parallelism, MaxParallelism: c.opts.maxParallelism, Attempt: c.starts,
		Blobs: c.blobs, Now: func() int64 { return c.clock.millis }, Logger: logger(c.t),
	}
	if from != nil {
		o.From = &from.stored
	}
	if c.opts.backend == stream.LSM {
		o.LSMDir = c.localDir()
	}
	c.work(func() (err error) {
		c.run, err = local.NewStepped(c.graph, o)
		return err
	})
	c.failed = false
	liveread.SetEnded(c.graph, false)
	split, err := json.Marshal(feedSplit{})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, in := range c.inputs {
		if !in.ended {
			c.run.Assign(in.id, 0, split)
		}
	}
	c.runUntilIdle()
}

// localDir returns the directory of the lsm backend.
func (c *core) localDir() string {
	if c.lsmDir == "" {
		c.lsmDir = c.t.TempDir()
		c.t.Cleanup(c.close) // cleanups run in reverse order, so the job stops before the directory goes
	}
	return c.lsmDir
}

// close stops the harness for good.
func (c *core) close() {
	c.t.Helper()
	c.checkIdle("Close")
	c.closed = true
	if c.graph != nil {
		defer liveread.SetEnded(c.graph, true)
	}
	c.stop()
}

// endRounds limits the work of a step after the input has ended. Event time is then at its maximum,
// so a timer that registers itself again would fire forever.
const endRounds = 5

// runUntilIdle runs the job until it has no work left.
func (c *core) runUntilIdle() {
	c.t.Helper()
	c.work(func() error {
		if c.ended() {
			return c.run.SettleWithin(endRounds)
		}
		return c.run.Settle()
	})
}

// advance moves the clock to the given time, stopping at each processing-time timer.
func (c *core) advance(to clock) {
	c.t.Helper()
	for {
		at, ok := c.run.Alarm()
		if !ok || at > to.millis {
			break
		}
		if at > c.clock.millis {
			c.clock = clock{millis: at}
		}
		c.runUntilIdle()
	}
	c.clock = to
	c.runUntilIdle()
}

// fail stops the job because of err. Inside Try it passes err to Try; otherwise it fails the test.
func (c *core) fail(err error) {
	c.t.Helper()
	if errors.Is(err, window.ErrNoTimestamp) {
		err = fmt.Errorf("pass streamtest.Timestamps to the harness, or use PushAt: %w", err)
	}
	c.stop()
	c.failed = true
	if c.trying > 0 {
		panic(failure{err})
	}
	c.t.Fatalf("the job failed: %v", err)
}

// stop closes the job if it is running.
func (c *core) stop() {
	c.t.Helper()
	run := c.run
	if run == nil {
		return
	}
	c.run = nil
	if err := c.guarded(run.Close); err != nil {
		c.t.Errorf("closing the job: %v", err)
	}
}

func formatMillis(millis int64) string {
	return time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z")
}
