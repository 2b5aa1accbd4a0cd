package remote

import (
	"errors"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// revision numbers the form of the messages and records that the processes of an attempt exchange. It tells
// apart the commits between two releases, which have the same fingerprint.
const revision = 4

// errMixedReleases is not fatal, because it ends when the installed binary has been replaced on all machines.
var errMixedReleases = errors.New("the job's processes were built with different releases of Weir: install the same binary on all machines of the cluster")

// command is a message from the master to a task of the host. Exactly one field besides Member is set.
type command struct {
	// Member is the index of the subtask within the task. Start, Run, Abandon, Open, Grants and Close are for all.
	Member int    `json:",omitzero"`
	Start  *start `json:",omitzero"`
	Run    bool   `json:",omitzero"`
	// Restored is for all subtasks too. It follows coord.NotifyRestored if the snapshot has keyed state.
	Restored bool `json:",omitzero"`
	// These fields are the methods of master.Link.
	Trigger   *barrier     `json:",omitzero"`
	Expect    int64        `json:",omitzero"`
	Drain     bool         `json:",omitzero"`
	Complete  int64        `json:",omitzero"`
	Aborted   int64        `json:",omitzero"`
	Committed int64        `json:",omitzero"`
	Event     *sourceEvent `json:",omitzero"`
	// Abandon is a carrier that the cluster has aborted.
	Abandon int64 `json:",omitzero"`
	// Open asks the subtask to open the location of a savepoint. It answers with Opened.
	Open *witness `json:",omitzero"`
	// View, Limit and Pause go to sources: the frontier, the limit of watermark alignment, and
	// whether an asynchronous operator holds the source back.
	View  *frontier.View `json:",omitzero"`
	Limit *int64         `json:",omitzero"`
	Pause *bool          `json:",omitzero"`
	// Grants are those of the subtask's consumers.
	Grants grantList `json:",omitzero"`
	// Close ends the subtask after the last snapshot. It answers with Closed.
	Close bool `json:",omitzero"`
}

// report is a message from a task of the host to the master. Exactly one field besides Member and Revision is set.
type report struct {
	// Member is as in command. Ready, Fail, Opened, Grants, Progress and Closed are about the whole task.
	Member int  `json:",omitzero"`
	Ready  bool `json:",omitzero"`
	// Revision accompanies Ready.
	Revision int `json:",omitzero"`
	// Read is the number of bytes that a download has read since its last report.
	Read int64 `json:",omitzero"`
	// Downloaded answers start.Download, for the whole task.
	Downloaded *downloadResult `json:",omitzero"`
	// These fields are the methods of worker.Reporter.
	Opening  *coord.Opening `json:",omitzero"`
	Prepared *prepared      `json:",omitzero"`
	Ack      *coord.Ack     `json:",omitzero"`
	Decline  *failure       `json:",omitzero"`
	Ended    bool           `json:",omitzero"`
	Fail     *failure       `json:",omitzero"`
	Reader   *readerMessage `json:",omitzero"`
	// Dropped declines a barrier whose carrier is gone.
	Dropped int64 `json:",omitzero"`
	// Opened has an empty Message if the location is usable.
	Opened    *failure         `json:",omitzero"`
	Frontier  *frontier.Change `json:",omitzero"`
	Alignment *alignmentChange `json:",omitzero"`
	// Grants are for the subtask's producers.
	Grants grantList `json:",omitzero"`
	// Hold is true while an asynchronous operator needs its sources to pause.
	Hold     *bool        `json:",omitzero"`
	Progress taskProgress `json:",omitzero"`
	Closed   bool         `json:",omitzero"`
}

// start describes an attempt to its subtasks.
type start struct {
	Revision        int
	Lineage         string
	Attempt, NextID int64
	// Parallelism has an entry for each vertex.
	Parallelism []int
	PublishFrom *int64
	// Record is a ledger record of the attempt.
	Record witness
	// Sinks is in each local directory of a sink.
	Sinks witness
	// From is nil for a start from scratch.
	From *restorePoint
	// Download, if it is set, makes this a request that precedes the start, with only Revision, Lineage, Attempt and From.
	// It is no command of its own, because a worker of any release compares the revision of a start.
	Download *downloadRequest `json:",omitzero"`
}

// restorePoint locates the snapshot that an attempt restores.
type restorePoint struct {
	// Path is as in recovery.StartOptions.OpenPath. If it is empty, Dir is in the checkpoint storage.
	Path, Dir string
	// ID and Completed identify the snapshot.
	ID, Completed int64
	Share         bool
	// FollowsStop and Rewound are as in recovery.Attempt.
	FollowsStop, Rewound bool `json:",omitzero"`
}

// barrier is a stage.Barrier without its open storage. It is also the payload of a barrier's element.
type barrier struct {
	ID                 int64
	Kind               snapshot.Kind
	Native, Stop       bool `json:",omitzero"`
	Triggered          int64
	Location           string `json:",omitzero"`
	Dir                string
	Carrier, Completed int64
	SharedFilesExist   bool `json:",omitzero"`
}

func encodeBarrier(b *stage.Barrier) *barrier {
	return &barrier{
		b.ID, b.Kind, b.Native, b.Stop, b.Triggered, b.Target.Location, b.Target.Dir,
		b.Carrier, b.Completed, b.SharedFilesExist,
	}
}

// decode returns the barrier without Target.Blobs.
func (b *barrier) decode() *stage.Barrier {
	out := &stage.Barrier{ID: b.ID, Kind: b.Kind, Native: b.Native, Stop: b.Stop, Triggered: b.Triggered, Carrier: b.Carrier, Completed: b.Completed}
	out.Target.Location, out.Target.Dir = b.Location, b.Dir
	out.SharedFilesExist = b.SharedFilesExist
	return out
}

// sourceEvent is a stage.SourceEvent whose custom event is encoded.
type sourceEvent struct {
	Seq                               int64
	Splits                            [][]byte
	Wait                              frontier.Wait `json:",omitzero"`
	FirstWatermark                    *int64        `json:",omitzero"`
	NoMoreSplits, FirstSplitsAssigned bool
	SplitsQueued                      bool `json:",omitzero"`
	Custom                            *[]byte
}

// readerMessage is a stage.ReaderMessage whose event is encoded.
type readerMessage struct {
	Request bool
	Host    string
	Event   *[]byte
}

type prepared struct {
	ID           int64
	Operator     string
	Format       *codec.Format
	Committables [][]byte
}

// failure is an error that has crossed a process boundary.
type failure struct {
	// ID is the snapshot or the witness to which the error belongs, or 0.
	ID      int64
	Message string
	Fatal   bool
}

func (f *failure) Error() string { return f.Message }

// err returns an error for which recovery.Fatal has the same result as for the original error.
func (f *failure) err() error {
	if f.Fatal {
		return recovery.AsFatal(f)
	}
	return f
}
