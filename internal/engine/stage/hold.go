package stage

import (
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
)

// One result of an aggregate can cost its consumers far more than the changes that led to it, as when a total is joined
// with a whole table. If it were emitted at every flush, the back-pressure would shrink the batches, and so multiply the
// results. An operator may therefore hold its results through the flushes of the task's loop, in three cases:
//
//   - For busyHold, while input keeps coming.
//   - After the task has waited for a consumer, for pressureFactor times as long.
//   - During an initial load that the outputs await, until no input has come for busyHold.
//
// No result waits longer than maxHold. A barrier, the end of the load or the input, an epoch after the load, and each
// step of a harness release all results.
const (
	busyHold       = 100 * time.Millisecond
	maxHold        = time.Second
	pressureFactor = 8
)

// hold is the state of the results that the operators of a task hold.
type hold struct {
	// offered is true during a flush through which results may be held, and busy if more input may be ready.
	offered, busy bool
	// since is when results were first held, and until is when they are due. Both are zero if none are held.
	since, until time.Time
	// pressedUntil is the end of the time that waits for consumers have granted.
	pressedUntil time.Time
}

// Hold reports whether an operator may keep its results during this call of Flush. If so, the task calls Flush again
// when they are due.
func (c *Context) Hold() bool {
	t := c.task
	if t == nil || !t.hold.offered {
		return false
	}
	var lastLoad time.Time
	if t.loading() {
		lastLoad = t.lastWork
	}
	return t.hold.extend(time.Now(), lastLoad)
}

// extend sets until, and reports whether that is after now. lastLoad is the time of the last input during a load, and
// otherwise zero.
func (h *hold) extend(now, lastLoad time.Time) bool {
	if h.since.IsZero() {
		h.since = now
	}
	left := max(h.pressedUntil.Sub(now), busyHold-now.Sub(lastLoad))
	if h.busy {
		left = max(left, busyHold-now.Sub(h.since))
	}
	left = min(left, maxHold-now.Sub(h.since))
	if left > 0 {
		h.until = now.Add(left)
	}
	return left > 0
}

// loading reports whether an output waits for the end of the task's initial load.
func (t *Task) loading() bool {
	return t.Contexts[0].Load != graph.LoadIgnored && !t.initial.passed.Load()
}

// offer lets operators hold their results through the next flush.
func (h *hold) offer(busy bool) { h.offered, h.busy = true, busy }

// active reports whether an operator may be holding results.
func (h *hold) active() bool { return !h.until.IsZero() }

// beginFlush and endFlush enclose each flush of the operators.
func (h *hold) beginFlush() { h.until = time.Time{} }

func (h *hold) endFlush() {
	h.offered = false
	if !h.active() {
		h.since = time.Time{}
	}
}

// waited notes that a wait for a consumer has ended now.
func (h *hold) waited(d time.Duration, now time.Time) {
	left := max(h.pressedUntil.Sub(now), 0)
	h.pressedUntil = now.Add(min(left+pressureFactor*d, maxHold))
}
