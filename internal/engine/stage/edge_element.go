package stage

import (
	"math"

	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Kind is the kind of an element.
type Kind uint8

const (
	// Data carries a batch.
	Data Kind = iota
	// Watermark announces that no record at or before Time will follow.
	Watermark
	// Idle announces that the channel does not hold back event time until Active.
	Idle
	// Active ends Idle.
	Active
	// CheckpointBarrier carries a barrier.
	CheckpointBarrier
	// End announces that no data, watermark or idle status follows. Barriers still follow, because
	// a subtask whose input has ended takes part in checkpoints until the job ends.
	End
	// Loaded follows the records of the initial load. End implies it, except after Drained.
	Loaded
	// Drained precedes the End of a channel whose initial load or backlog a drain has left incomplete.
	Drained
	// Withdrawn precedes records for which no restored watermark holds; see Context.WithdrawRestoredTime.
	Withdrawn
	// BacklogEnd follows the backlog of this start, and Loaded. End implies it, except after Drained. Its Time is
	// Context.BacklogTime.
	BacklogEnd
	// Notices carries changes in the status of the sources; see time_notices.go.
	Notices
	// Unpaused announces that no source of the channel waits for a load any more; see load_unpause.go.
	Unpaused
	// ReadUntil follows all records that were written to the sources before Time on the wall clock; see expiry.go.
	ReadUntil
	// Splits carries changes of the splits from which the channel's records come; see time_splits.go.
	Splits
)

// Element is what travels through a channel, in order.
type Element struct {
	Kind Kind
	// Epoch is set only on the way to a served table.
	Epoch   liveread.Stamp
	Time    int64
	Batch   Batch
	Barrier *Barrier
	// Notices and Splits are shared by all channels, and must not be changed.
	Notices *[]inputtime.Notice
	Splits  *[]SplitChange
}

// mayWait reports whether e is a watermark other than the final one. Only such an element may wait in a queue without
// waking the task, be deferred by the task, or be replaced by a later one.
func (e Element) mayWait() bool { return e.Kind == Watermark && e.Time != math.MaxInt64 }

// Barrier separates the records that a snapshot covers from later records. It is immutable.
type Barrier struct {
	// ID is the id of the checkpoint or savepoint.
	ID   int64
	Kind snapshot.Kind
	// Native asks for a savepoint in the backend's own files, where it has such.
	Native bool
	// Stop makes sources emit nothing after the barrier.
	Stop bool
	// AtLeastOnce makes a subtask with several channels keep reading the channels that have
	// delivered the barrier.
	AtLeastOnce bool
	// Triggered is when the coordinator sent it, in ms since the epoch.
	Triggered int64
	// Target is the storage and the directory to which subtasks write the files of
	// the snapshot.
	Target struct {
		Blobs storage.Blobs
		Dir   string
		// Location is the directory or URL of Blobs, or "" for the checkpoint storage. Only a host
		// whose subtasks run in other processes sets it.
		Location string
	}
	// Carrier and Completed belong to such a host too. Carrier is the cluster's checkpoint that
	// follows the barrier, and Completed is the newest completed checkpoint. 0 means none.
	Carrier, Completed int64
	// SharedFilesExist is true if no subtask needs to look for the shared files in the storage, because such a host
	// or a recent checkpoint has just done so.
	SharedFilesExist bool
}

// Batch is a batch of records in a channel. Outside tests it is a *Rows.
type Batch interface {
	Len() int
	// Keyed reports whether each record has a key.
	Keyed() bool
	// DeliverTo hands the batch to the consumer.
	DeliverTo(*Receiver) error
	// Recycle gives the batch back for reuse. The caller must not use it
	// afterwards.
	Recycle()
}

// TaskID names a subtask of a stage.
type TaskID struct {
	// Stage is the id of the stage's first operator.
	Stage   string `json:"stage"`
	Subtask int    `json:"subtask"`
}

// Channel is the producer's end of a queue from one upstream subtask to one
// downstream subtask.
type Channel interface {
	// Push appends an element. The queue may exceed its bound by an overdraft, and Room.HasRoom then
	// returns false. Beyond the overdraft, Push blocks until the consumer reads or the task is canceled.
	Push(Element)
	// BatchCapacity is the most records for which the producer allocates a batch: at least
	// one, and at most full, the size of a full batch. It is constant, and the same for all
	// channels of a writer.
	BatchCapacity(full int) int
	// BatchLimit is the largest number of records that the consumer currently wants in
	// one batch, at least one.
	BatchLimit() int
	// Rejoined returns the consumer's last argument of RejoinInput.Rejoin, or 0.
	Rejoined() int64
}

// Room is the state of all channels that leave one subtask.
type Room interface {
	// HasRoom reports whether every channel has room for a batch. After it has returned false, the task's Waker is
	// woken when that may have changed. It is called on the task's goroutine.
	HasRoom() bool
}

// Input is the consumer's end of a queue.
type Input interface {
	// Attach is called once, before any task runs. The task polls the input only after the queue has reported an
	// element through the signal, and then until Poll finds none.
	Attach(Signal)
	// Poll takes the next element, if there is one.
	Poll() (Element, bool)
}
