package stage

import (
	"sync"
	"time"

	"github.com/weirstream/weir/internal/eventtime/inputtime"
)

// A task issues and forwards the notices of package inputtime. It collects those of its inputs until its next record,
// watermark, idle status or flush. If 16 readers wake up at once, a channel thus gets a few elements, and not 16.

// TimeOrigin describes a source or a TimeAssigner that issues notices.
type TimeOrigin struct {
	// ID is that of its inputtime.Origin.
	ID int
	// FeedsAssigner is true for a source whose records reach a TimeAssigner.
	FeedsAssigner bool
	// MeetsInputTime is true for a TimeAssigner if a later operator combines its watermarks with those that it has
	// replaced. Only then are the old and the new times known to be comparable.
	MeetsInputTime bool
	// Flow is nil except in a scheduled run.
	Flow *Flow
	// Resting is shared by the subtasks of a TimeAssigner in one process.
	Resting *RestingTime
}

// RestingTime is the highest watermark at which a subtask of a TimeAssigner has fallen idle without splits. The notice
// inputtime.Rests has the same effect across processes, but not beyond a union that precedes the first shuffle.
// A nil RestingTime has no watermark.
type RestingTime struct {
	mu        sync.Mutex
	watermark int64
	isSet     bool
}

// Raise records the watermark of an idle subtask.
func (r *RestingTime) Raise(wm int64) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isSet || wm > r.watermark {
		r.watermark, r.isSet = wm, true
	}
}

// AtLeast returns wm, or the recorded watermark if that is higher.
func (r *RestingTime) AtLeast(wm int64) int64 {
	if r == nil {
		return wm
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isSet {
		return max(wm, r.watermark)
	}
	return wm
}

// notices is a task's part in that exchange.
type notices struct {
	unsent []inputtime.Notice
	// seq is the number of the task's last own notice, and asleep is its last own status.
	seq    int64
	asleep bool
}

// TimeOrigin describes the first operator of the stage. It returns the zero value if that operator issues no notices.
func (c *Context) TimeOrigin() TimeOrigin {
	if c.task == nil || c.task.Origin == nil {
		return TimeOrigin{}
	}
	return *c.task.Origin
}

// Notify sends a notice of a source or a TimeAssigner ahead of its next records.
func (c *Context) Notify(event inputtime.Event, millis int64) {
	if c.task != nil {
		c.task.notify(event, millis)
	}
}

// ExplainLate is inputtime.Combiner.Explain for the inputs of the stage.
func (c *Context) ExplainLate(at int64) (cause inputtime.Cause, origin string) {
	if c.task == nil {
		return inputtime.Other, ""
	}
	return c.task.combiner.Explain(at)
}

// Trailing is inputtime.Combiner.Trailing for the inputs of the stage.
func (c *Context) Trailing(at int64) (millis int64) {
	if c.task == nil {
		return 0
	}
	return c.task.combiner.Trailing(at)
}

func (t *Task) notify(event inputtime.Event, millis int64) {
	if t.Origin == nil || t.Batch {
		return
	}
	if event == inputtime.Advanced && !t.Restored { // Without a restore, every watermark is new.
		return
	}
	// The disorder may come from splits that were mixed before this assigner, which is another cause of late records.
	if event == inputtime.Disordered && t.Splits == nil && t.combiner.MixesSplits() {
		event = inputtime.Mixed
	}
	n := &t.notices
	n.seq++
	own := inputtime.Notice{Origin: t.Origin.ID, Subtask: t.ID.Subtask, Seq: n.seq, Event: event, Millis: millis}
	n.unsent = append(n.unsent, own)
	t.sendNotices()
}

// setAsleep issues a notice if the status of an origin has changed.
func (t *Task) setAsleep(asleep bool) {
	if asleep == t.notices.asleep {
		return
	}
	t.notices.asleep = asleep
	if asleep {
		t.notify(inputtime.Slept, 0)
	} else {
		t.notify(inputtime.Woke, t.wm)
	}
}

func (t *Task) sendNotices() {
	if len(t.notices.unsent) == 0 || t.outputClosed() {
		return
	}
	t.control(Element{Kind: Notices, Notices: new(t.notices.unsent)})
	t.notices.unsent = nil
}

// wakeGrace is how long a task whose inputs were all idle waits for the other inputs when one wakes up. Sources that
// have paused together usually resume together, but not in the same millisecond. If a producer writes two minutes of
// orders and payments at once, the first topic to be fetched would otherwise make all records of the other late.
const wakeGrace = time.Second

// beginGrace is called when the inputs have woken up. A harness has no real clock, and a scheduled run must not end
// while it holds back a watermark.
func (t *Task) beginGrace() {
	c := t.Contexts[0]
	hasOtherEdges := len(t.Topology.Edges) > 1
	if hasOtherEdges && !c.Stepped && !c.ScheduledRun {
		t.graceEnds = time.Now().Add(wakeGrace)
		t.combiner.AwaitEdges(true)
	}
}

// endGrace applies the watermark that has waited for wakeGrace.
func (t *Task) endGrace() error {
	t.graceEnds = time.Time{}
	t.combiner.AwaitEdges(false)
	return t.inputTime()
}
