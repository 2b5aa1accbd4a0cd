package stage

import (
	"math"
	"slices"
)

// State with a time to live must not expire merely because records are read late. This file tells operators how far the
// job has come, in two ways:
//
//   - Context.AfterBacklog reports once that the backlog of this start is processed.
//   - Context.ReadUntil follows the input while the job runs. A source that has run empty sends the element ReadUntil,
//     and every other task passes on the minimum of its inputs. Unlike a watermark, it passes a quiet split.

// readUntilStep is the resolution of ReadUntil in milliseconds. All sources round down to it, so the minimum of many
// inputs changes no more often than that of one.
const readUntilStep = 250

// catchUp is the state of a task for this file.
type catchUp struct {
	afterBacklog []func()
	// backlogTime is the result of Context.BacklogTime.
	backlogTime int64
	// inputs has the ReadUntil of each input, and until is the task's own.
	inputs []int64
	until  int64
	// asked is the rounded time at which the source was last asked.
	asked int64
}

func newCatchUp(inputs int) catchUp {
	const none = math.MinInt64
	return catchUp{backlogTime: none, inputs: slices.Repeat([]int64{none}, inputs), until: none, asked: none}
}

// AfterBacklog makes the task call f when it has processed the backlog of this start and the processing-time timers
// that were due. It must be called in Open, and reports whether the task tracks the backlog.
func (c *Context) AfterBacklog(f func()) (tracked bool) {
	if c.task == nil || !c.task.ends.backlog.owed() {
		return false
	}
	c.task.catchUp.afterBacklog = append(c.task.catchUp.afterBacklog, f)
	return true
}

// BacklogTime returns the highest event time that a subtask of a source had reached at the end of its backlog, or
// math.MinInt64. The watermark may get there only later, because a source releases it for all subtasks together.
func (c *Context) BacklogTime() int64 { return c.task.catchUp.backlogTime }

// backlogEnd returns the element BacklogEnd that the task passes on.
func (t *Task) backlogEnd() Element {
	switch {
	case t.assigner != nil: // The event time of its inputs ends here.
		t.catchUp.backlogTime = math.MinInt64
	case t.source != nil && t.holdsExpiry():
		t.catchUp.backlogTime = t.source.OwnTime()
	}
	return Element{Kind: BacklogEnd, Time: t.catchUp.backlogTime}
}

// ReadUntil returns a time of the wall clock, in milliseconds, such that the task has received all records that were
// written to its sources before it. The node needs graph.Node.UsesReadUntil.
func (c *Context) ReadUntil() int64 {
	if c.task == nil {
		return math.MaxInt64
	}
	return c.task.catchUp.until
}

// endsBacklogLast reports whether BacklogEnd must follow all watermarks and timers that the backlog causes, and their
// results. Batch mode has neither before the end of the input.
func (t *Task) endsBacklogLast() bool { return t.ScheduledRun || t.holdsExpiry() }

// holdsExpiry reports whether restored state may wait for the end of the backlog before it expires.
func (t *Task) holdsExpiry() bool { return t.PrecedesTTL && t.Restored && !t.Batch }

// askReadUntil follows a poll after which the source has nothing to emit.
func (t *Task) askReadUntil() {
	// Until the end of the backlog, a reader may be empty merely because it has no splits or no connection yet.
	if !t.SendsReadUntil || t.ends.backlog.owed() || t.source.Pending() {
		return
	}
	now := t.Now()
	if step := t.roundReadUntil(now); step != t.catchUp.asked {
		t.catchUp.asked = step
		t.passReadUntil(t.roundReadUntil(t.source.ReadUntil(now)))
	}
}

// roundReadUntil leaves the virtual clock of a harness exact.
func (t *Task) roundReadUntil(millis int64) int64 {
	if t.Contexts[0].Stepped {
		return millis
	}
	return millis - millis%readUntilStep
}

// receiveReadUntil notes the ReadUntil of an input.
func (t *Task) receiveReadUntil(input int, millis int64) {
	t.catchUp.inputs[input] = millis
	lowest := millis
	for _, until := range t.catchUp.inputs {
		lowest = min(lowest, until)
	}
	t.passReadUntil(lowest)
}

func (t *Task) passReadUntil(millis int64) {
	if millis <= t.catchUp.until {
		return
	}
	t.catchUp.until = millis
	if t.SendsReadUntil && !t.outputClosed() {
		t.control(Element{Kind: ReadUntil, Time: millis})
	}
}
