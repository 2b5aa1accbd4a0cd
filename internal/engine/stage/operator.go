package stage

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/frontier"
)

// Factory creates the operators of one node of the graph. All subtasks and attempts share the
// factory, so it must not change.
type Factory interface {
	NewOperator() Operator
}

// Operator is one link of a chain in one subtask. All methods run on the stage's goroutine, and an
// error fails the task.
//
// The stage calls Connect for each output, then Open, beginning with the last operator of the
// chain. The other methods follow in any order, EndInput at most once. Close is always last, even
// if Open failed or was not called.
type Operator interface {
	// Input returns the receiver of the operator's first or second input. An operator with a second input
	// heads its stage.
	Input(second bool) *Receiver
	// Connect adds a receiver of the output with the tag ("" is the main one).
	Connect(tag string, r *Receiver) error
	Open(c *Context) error
	// Advance moves event time to wm and fires at most budget timers or windows. If more is true,
	// the stage calls Advance again with the same wm.
	Advance(wm int64, budget int) (more bool, err error)
	// ProcessingTime is Advance for processing-time timers.
	ProcessingTime(now int64, budget int) (more bool, err error)
	// NextProcessingTime returns the earliest time at which a processing-time timer may be due.
	NextProcessingTime() (millis int64, ok bool)
	// Flush passes on what the operator has collected for its outputs.
	Flush() error
	// PrepareSnapshot runs first at a barrier, in chain order. Records that it emits precede the
	// barrier.
	PrepareSnapshot(b *Barrier) error
	// Snapshot takes the synchronous part of a snapshot.
	Snapshot(b *Barrier) (Part, error)
	// CheckpointComplete and CheckpointAborted are notifications, which may be lost.
	CheckpointComplete(id int64) error
	CheckpointAborted(id int64) error
	// Committed notifies a sink that its committables up to this checkpoint are committed, and that
	// no completed checkpoint lists them any more.
	Committed(id int64) error
	// EndInput is called when the input has ended, after Advance(math.MaxInt64).
	EndInput() error
	// Close releases everything, also after a failure.
	Close() error
}

// Interruptible is a keyed operator that accepts records and barriers between two calls
// of Advance, while timers are overdue. It fires a key's overdue timers before a record
// of that key that could affect them, so the results of each key are those of an
// uninterrupted advance. It heads its stage.
type Interruptible interface {
	// Announce sets the watermark that later records see, without firing timers. Calls of
	// Advance with an earlier watermark may still follow.
	Announce(wm int64)
	// Overdue reports whether timers up to the watermark wm have yet to fire. After Open
	// that is the case if the restored snapshot has interrupted an advance.
	Overdue() (wm int64, overdue bool)
}

// IdleAware is an operator whose snapshot depends on whether its task is idle.
type IdleAware interface {
	// SetIdle is called before each PrepareSnapshot.
	SetIdle(idle bool)
}

// PanicContext is an operator that reports what it is running, so that a message can name the
// operator and the key. Its methods are called on the stage's goroutine, also after a panic.
type PanicContext interface {
	// Running reports whether user code is running, and whether it runs for a key.
	Running() (running, forKey bool)
	// Key returns the current key, or else the key of the last timer. It returns "" for an operator
	// without keys.
	Key() string
}

// Source is the operator at the head of a stage without inputs.
type Source interface {
	Operator
	// Join is called before any operator is opened, with the context that Open receives. Aligned
	// sources therefore wait for a source that is slow to open.
	Join(c *Context)
	// OnActive gives the source the function to call before it emits records. The function ends the idle status.
	OnActive(func())
	// Poll emits at most one batch. If forward is true, the stage must call Watermark next. It also does so
	// after connector.Nothing. After connector.Held it waits in the same way, but leaves the watermark to its interval.
	Poll() (st connector.Status, forward bool, err error)
	// Pending reports whether a watermark has cut off a part of the last batch, which the next poll
	// emits. A barrier must wait for that part, because the reader's position is already after it.
	Pending() bool
	// PrepareStop is called before a drain or the barrier of a stop. While it returns false, the stage
	// keeps polling and calls it again.
	PrepareStop() (ready bool)
	// Loaded reports whether the polls so far have emitted the initial load.
	Loaded() bool
	// BacklogRead reports whether they have emitted the backlog of this start. In a scheduled run, it also waits
	// until Watermark would return the event time after that backlog.
	BacklogRead() bool
	// ReadUntil follows a poll that has left nothing to emit. It returns a time of the wall clock before which all that
	// was written to the subtask's splits has been emitted, or math.MinInt64.
	ReadUntil(now int64) int64
	// OwnTime returns the event time of the subtask's own splits, or math.MinInt64 if they have none.
	OwnTime() int64
	// Event delivers what the enumerator sent.
	Event(e SourceEvent) error
	// Watermark returns the source's event time and whether the source is idle. now is a monotonic
	// time in milliseconds. backPressured is true if back-pressure has kept the stage from polling
	// since the last call.
	Watermark(now int64, backPressured bool) (wm int64, idle bool)
	// Released returns the source's event time if other subtasks have advanced it beyond the last result of this
	// method and of Watermark. It is cheap enough for each batch.
	Released() (wm int64, advanced bool)
}

// SourceEvent is a message from an enumerator to a reader: exactly one of Splits,
// NoMoreSplits, FirstSplitsAssigned and Custom is set.
type SourceEvent struct {
	// Seq is the number that Frontier.Send has given to the event, 0 if there is none.
	Seq int64
	// Splits are encoded by the source's split codec.
	Splits [][]byte
	// FirstWatermark precedes all records of Splits. It is nil if it is unknown.
	FirstWatermark *int64
	// Wait accompanies empty Splits or Custom.
	Wait frontier.Wait
	// NoMoreSplits is true if no further splits will be assigned.
	NoMoreSplits bool
	// FirstSplitsAssigned follows the splits that the enumerator has restored or found at its start. The
	// engine sends it only if the snapshot has the event time of splits, or with graph.Stage.TracksSplits.
	FirstSplitsAssigned bool
	// SplitsQueued is true if the enumerator has further splits that wait for a reader. It accompanies any event.
	SplitsQueued bool
	// Custom is an event that the source defines.
	Custom any
}
