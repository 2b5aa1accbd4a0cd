package connectortest

import (
	"fmt"
	"time"
)

const (
	// fencedCallLimit is the time after which a call of a fenced attempt is canceled. Such a call
	// may retry forever, because the engine cancels it when it notices the fencing.
	fencedCallLimit = 500 * time.Millisecond
	// backPressureDelay is how long a writer may block before the pending commits run. The engine
	// commits concurrently with the writers, so a writer may wait for a commit.
	backPressureDelay = 250 * time.Millisecond
)

// sinkCall is a call of the sink. It runs on its own goroutine, so that the suite can report a hang.
type sinkCall struct {
	name string
	done chan struct{}
	// err is valid once done is closed.
	err error
}

// returnsWithin reports whether the call has returned or returns within d.
func (c *sinkCall) returnsWithin(d time.Duration) bool { return c.reachesWithin(nil, d) }

// reachesWithin reports whether the call returns or closes the channel point within d.
func (c *sinkCall) reachesWithin(point <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-c.done:
		return true
	case <-point:
		return true
	case <-timer.C:
		return false
	}
}

// step reports whether the attempt lives to take another step.
func (a *sinkAttempt) step() bool {
	if a.stepsLeft == 0 {
		a.crash()
	}
	a.stepsLeft--
	return !a.ended()
}

// call runs fn as one step and reports whether it has succeeded.
func (a *sinkAttempt) call(name string, fn func() error) bool {
	return a.step() && a.await(a.begin(name, fn))
}

// callWriter is like call, but commits the completed checkpoints if the writer blocks.
func (a *sinkAttempt) callWriter(subtask int, name string, fn func() error) bool {
	if !a.step() {
		return false
	}
	c := a.begin(fmt.Sprintf("writer %d: %s", subtask, name), fn)
	if !a.fenced && a.committedUpTo < a.completedUpTo && !c.returnsWithin(backPressureDelay) {
		a.commit()
	}
	return a.await(c)
}

func (a *sinkAttempt) begin(name string, fn func() error) *sinkCall {
	c := &sinkCall{name: fmt.Sprintf("%s: %s", a, name), done: make(chan struct{})}
	a.job.logf("%s", c.name)
	a.calls++
	go func() {
		defer close(c.done)
		c.err = fn()
	}()
	return c
}

// await waits for a call and reports whether it has succeeded. An error ends a fenced attempt, and
// fails the test if the attempt is the newest.
func (a *sinkAttempt) await(c *sinkCall) bool {
	j := a.job
	if a.fenced && !c.returnsWithin(fencedCallLimit) {
		a.crash()
	}
	if !c.returnsWithin(j.timeout) {
		if a.ended() {
			j.fatalf("%s hangs: it has not returned %v after its context was canceled.", c.name, j.timeout)
		}
		a.cancel()
		if c.returnsWithin(j.timeout) {
			a.calls--
			j.fatalf("%s hangs: it was canceled after %v and returned: %v", c.name, j.timeout, c.err)
		}
		j.fatalf("%s hangs: it has not returned after %v, and ignores the end of its context.", c.name, j.timeout)
	}
	a.calls--
	if c.err == nil {
		return true
	}
	if !a.fenced && !a.ended() {
		j.fatalf("%s failed: %v", c.name, c.err)
	}
	j.logf("%s failed, which is allowed: %v", c.name, c.err)
	a.cancel()
	return false
}
