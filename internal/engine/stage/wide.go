package stage

import (
	"runtime"
	"time"
)

// On a wide edge, each consumer gets a small part of a producer's records, but all of its watermarks. If it reacted to
// each element, it would divide those parts again, and multiply the watermarks by the number of its own consumers. The
// tasks of such an edge therefore collect their input while more is coming, for at most the buffer timeout.

// lingerRecords is the number of records in one poll from which a reader probably has a backlog.
const lingerRecords = 64

// isWide is false in a task that must not depend on time, and in one that leads to a served table, whose epochs must
// pass at once.
func (t *Task) isWide() bool {
	if t.pacer == nil || t.Epoch.Member != nil {
		return false
	}
	if t.source != nil {
		return len(t.Outputs) > 0 && t.Contexts[0].Parallelism >= wideQueues
	}
	return len(t.Inputs) >= wideQueues
}

// noteBacklog follows a poll of the source. If the reader runs empty right after many records, the task lingers: it
// waits for further records until the buffer timeout, instead of flushing and sending a watermark.
func (t *Task) noteBacklog() {
	if t.isWide() && t.pacer.handled >= lingerRecords {
		t.lingering = true
	}
}

// gatherInput follows a wait for input. The Go scheduler runs a woken goroutine ahead of those that have long waited
// for a core, among them the task's other producers. The task lets them go first, which takes no time if a core is free.
func (t *Task) gatherInput() {
	if t.source == nil && t.isWide() {
		runtime.Gosched()
	}
}

// mergeWatermark follows a watermark, which may have advanced the combined event time. It reports whether pollInputs
// applies the change later: when the inputs are empty, before a control element of another kind, or after the buffer
// timeout. A slower input would have the same effect.
func (t *Task) mergeWatermark(advanced bool) bool {
	if !t.isWide() || t.advancing || t.async != nil {
		return false
	}
	if advanced && t.mergingSince.IsZero() {
		t.mergingSince = time.Now()
	}
	return true
}
