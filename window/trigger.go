package window

import "math"

// Trigger decides when a window fires. Pass it to stream.Trigger. It replaces the default, which
// fires at the end of the window. A window is still removed after its end and the allowed lateness,
// whether or not it has fired.
//
// All subtasks share a Trigger and call it concurrently, so it keeps its state in the
// TriggerContext, which is valid only during the call. An error fails the job. A Trigger may have a
// method Err() error, which reports invalid constructor arguments when the job is built.
type Trigger interface {
	// OnRecord is called after a record has been added to the window.
	OnRecord(c *TriggerContext) (Action, error)
	// OnEventTime is called when the watermark has reached the window's event timer.
	OnEventTime(c *TriggerContext) (Action, error)
	// OnProcessingTime is called when the wall clock has reached the window's processing timer.
	OnProcessingTime(c *TriggerContext) (Action, error)
	// Merge returns the state of a session that results from two sessions. That session has the
	// earlier of their timers in each time domain. OnRecord follows, for the record that joins them.
	Merge(earlier, later TriggerState) TriggerState
	// Kind identifies the trigger and the meaning of its state, for example "count(100)". Snapshots
	// store it, and a restore refuses another Kind. Only the interval or the count of a trigger of this
	// package may change.
	Kind() string
}

// Action is what a trigger does with its window.
type Action uint8

const (
	// Continue does nothing.
	Continue Action = 0
	// Fire emits the result of the window, unless the window is empty, and keeps its contents.
	Fire Action = 1
	// Purge discards the contents of the window, but keeps the trigger's state and timers.
	Purge Action = 2
	// FireAndPurge is Fire followed by Purge.
	FireAndPurge = Fire | Purge
)

// TriggerState is the state of a trigger for one window of one key. It is zero in a new window.
type TriggerState [2]int64

// NoTimer is the value of a timer that is not set.
const NoTimer int64 = math.MaxInt64

// TriggerContext describes a window to its trigger. The trigger may change State, EventTimer and
// ProcessingTimer; the engine ignores other changes. All times are in milliseconds since the epoch.
type TriggerContext struct {
	Window Span
	// ProcessingTime is true if the window follows the wall clock.
	ProcessingTime bool
	// Time is the time of the timer, or the event time of the record: math.MinInt64 if it has none.
	Time int64
	// Watermark is the operator's event time, and Now is the wall clock.
	Watermark, Now int64
	// Records is the number of records in the window since it was last purged.
	Records int64

	State TriggerState
	// A window has one timer in each time domain. Assign a time to set or move it, and NoTimer to
	// delete it. A timer is deleted before it fires, and its callback may set only a later time.
	//
	// An event timer that is set at or before the watermark fires with the next watermark. A timer
	// in the window's own time domain does not fire before the start of the window. Once the input
	// has ended, a new event timer of the global window is moved to its last millisecond.
	//
	// In batch mode, the pending processing timer of an event-time or global window fires once,
	// after the window's event timers and with Now at least its time. A processing timer that it
	// sets is ignored.
	EventTimer, ProcessingTimer int64

	record any
}

// RecordOf returns the record for which OnRecord is called. ok is false for a timer, and if T is not
// the type of the record.
func RecordOf[T any](c *TriggerContext) (record T, ok bool) {
	if p, ok := c.record.(*T); ok {
		return *p, true
	}
	return record, false
}

// SetRecord sets the pointer to the record that RecordOf returns. The engine calls it, and so can
// the test of a trigger.
func (c *TriggerContext) SetRecord(pointer any) { c.record = pointer }
