package streamtest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
)

// control is the part of a Job that does not depend on the type of its output. It belongs to the
// test's goroutine.
type control struct {
	t testing.TB
	// describe calls the test's build function and adds the output.
	describe func() *stream.Job
	// rollBack withdraws the output that a checkpoint does not cover.
	rollBack func(checkpoint int64)
	config   runConfig
	blobs    storage.Blobs
	timeout  time.Duration
	// wake has capacity 1 and signals that a condition for which the test waits may have changed.
	wake chan struct{}

	// attempt is the newest attempt. down is true once Crash, Stop or Failure has ended it.
	attempt *attempt
	down    bool
	// reported is true once the test has received the attempt's error.
	reported bool
	// completed is the id of the last snapshot of the attempts that are down.
	completed int64
}

func (c *control) notify() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// start starts an attempt and waits until it runs or has ended. The next step reports a failure, so
// that Failure can receive it.
func (c *control) start(opts []SharedOption) {
	c.t.Helper()
	for i, o := range opts {
		c.config.apply(i, o)
	}
	if err := c.config.err(); err != nil {
		c.t.Fatal(err)
	}
	g, o := plan(c.t, c.describe(), c.config, c.blobs)
	a, err := startAttempt(g, o, c.notify)
	if err != nil {
		c.t.Fatal(err)
	}
	c.attempt, c.down, c.reported = a, false, false
	c.t.Cleanup(c.close) // after plan, so that the attempt ends before its directory is removed
	c.await("the job has not started", a.started.Load)
}

// close ends the newest attempt when the test ends.
func (c *control) close() {
	c.t.Helper()
	a := c.attempt
	a.cancel(errCrash)
	<-a.done
	if a.failed() && !c.reported {
		c.reported = true
		c.t.Errorf("the job failed: %v", a.err)
	}
}

// wait waits until isMet returns true or the attempt has ended. It returns false after the timeout.
func (c *control) wait(isMet func() bool) bool {
	timeout := time.NewTimer(c.timeout)
	defer timeout.Stop()
	for !isMet() {
		select {
		case <-c.wake:
		case <-c.attempt.done:
			return true
		case <-timeout.C:
			return false
		}
	}
	return true
}

// await is wait that fails the test after the timeout. problem begins the message.
func (c *control) await(problem string, isMet func() bool) {
	c.t.Helper()
	if !c.wait(isMet) {
		c.t.Fatalf("%s after %v%s", problem, c.timeout, c.attempt.progress())
	}
}

// checkFailure fails the test if the attempt has failed and the test has not received the error.
func (c *control) checkFailure() {
	c.t.Helper()
	if a := c.attempt; a.hasEnded() && a.failed() && !c.reported {
		c.reported = true
		c.t.Fatalf("the job failed: %v", a.err)
	}
}

// checkUp fails the test if the job needs Restore. step names the caller in messages.
func (c *control) checkUp(step string) {
	c.t.Helper()
	if c.down {
		c.t.Fatalf("%s: the job is not running; call Restore first", step)
	}
}

// awaitOutput waits until n records are waiting. list formats the waiting records for a message.
func (c *control) awaitOutput(n int, waiting func() int, list func() string) {
	c.t.Helper()
	inTime := c.wait(func() bool { return waiting() >= n })
	have := waiting()
	if have >= n {
		return
	}
	c.checkFailure()
	problem := "the job has finished"
	switch {
	case !inTime:
		problem = fmt.Sprintf("%v have passed", c.timeout)
	case c.down:
		problem = "the job is not running"
	}
	c.t.Fatalf("%s, and only %d of %d records have arrived: %s%s", problem, have, n, list(), c.attempt.progress())
}

// catchUp waits until the attempt has read what its Sources hold now, or has ended.
func (c *control) catchUp(step string) {
	c.t.Helper()
	c.checkUp(step)
	a, problem := c.attempt, step+": the job has not read its input"
	c.await(problem, func() bool { return len(a.startedReaders()) == a.sources })
	for _, r := range a.startedReaders() {
		_, end := r.progress()
		c.await(problem, func() bool {
			read, _ := r.progress()
			return read.covers(end)
		})
	}
}

func (c *control) checkpoint() {
	c.t.Helper()
	c.catchUp("Checkpoint")
	ctx, cancel := context.WithTimeout(c.t.Context(), c.timeout)
	defer cancel()
	_, err := c.attempt.engine.Checkpoint(ctx)
	switch {
	case err == nil:
		return
	case ctx.Err() != nil:
		c.t.Fatalf("Checkpoint: the checkpoint is not complete after %v%s", c.timeout, c.attempt.progress())
	case errors.Is(err, coord.ErrStopping), errors.Is(err, coord.ErrEnded), errors.Is(err, coord.ErrSubsumed),
		errors.Is(err, coord.ErrInterrupted), errors.Is(err, embedded.ErrNotRunning):
		// The job has failed, or is finishing, in which case its final snapshot covers all input.
		c.awaitEnd("Checkpoint: the job has not ended")
	default:
		c.t.Fatalf("Checkpoint: %v", err)
	}
}

// awaitEnd waits until the attempt has ended, and fails the test if it has failed.
func (c *control) awaitEnd(problem string) {
	c.t.Helper()
	c.await(problem, c.attempt.hasEnded)
	c.checkFailure()
}

// markDown follows the end of an attempt from which the test may restore.
func (c *control) markDown() {
	c.down, c.completed = true, max(c.completed, c.attempt.completed.Load())
	c.rollBack(c.completed)
}

func (c *control) crash() {
	c.t.Helper()
	c.checkUp("Crash")
	c.attempt.cancel(errCrash)
	c.awaitEnd("Crash: the job's code has not returned")
	c.markDown()
}

func (c *control) stop() {
	c.t.Helper()
	c.catchUp("Stop")
	c.attempt.engine.Suspend()
	c.awaitEnd("Stop: the job has not stopped")
	c.markDown()
}

func (c *control) restore(opts []SharedOption) {
	c.t.Helper()
	if !c.down {
		c.t.Fatal("Restore: the job is running; call Crash or Stop first")
	}
	c.start(opts)
}

func (c *control) failure() error {
	c.t.Helper()
	c.checkUp("Failure")
	c.await("Failure: the job has not failed", c.attempt.hasEnded)
	if !c.attempt.failed() {
		c.t.Fatal("Failure: the job has finished without an error")
	}
	c.reported = true
	c.markDown()
	return c.attempt.err
}

func (c *control) finish() {
	c.t.Helper()
	c.checkUp("Wait")
	c.awaitEnd("Wait: the job, which needs End on each Source to finish, is still running")
}
