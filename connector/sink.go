package connector

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/storage"
)

// Delivery is the delivery guarantee of a sink.
type Delivery int

const (
	// None means that a failure may lose or duplicate records.
	None Delivery = iota
	// AtLeastOnce means that no record is lost, but a failure may duplicate records.
	AtLeastOnce
	// ExactlyOnce means that each record is published exactly once. It requires checkpoints in
	// exactly-once mode.
	ExactlyOnce
)

// String returns "none", "at-least-once" or "exactly-once".
func (d Delivery) String() string { return [...]string{"none", "at-least-once", "exactly-once"}[d] }

// Sink describes an output for records of type T. C is the type of its committables: the values
// that a [Writer] stores in a checkpoint and that the [Committer] needs to publish a transaction. A
// sink that publishes records as it writes them uses [NoCommit] for C and has no committer.
type Sink[T, C any] interface {
	// Delivery returns the sink's delivery guarantee. The result must not change after the job is
	// built.
	Delivery() Delivery
	// CommittableCodec returns the codec that stores committables in checkpoints. The engine calls
	// it for every sink; a sink without committables returns [NoCommitCodec].
	CommittableCodec() codec.Codec[C]
	// NewWriter creates the writer of one subtask.
	NewWriter(ctx SinkContext) (Writer[T, C], error)
	// NewCommitter creates the committer, or returns nil if the sink has nothing to commit. An
	// attempt has one committer per sink, which runs outside the record path.
	NewCommitter(ctx CommitterContext) (Committer[C], error)
}

// NoCommit is the committable type of sinks that have no committables.
type NoCommit struct{}

// SinkContext gives a [Writer] access to the engine. It may gain methods, so a wrapper embeds it, and a test uses
// the Context of package connectortest.
type SinkContext interface {
	// Context returns a context that is canceled when the attempt ends.
	Context() context.Context
	// Logger returns a logger that carries the sink's id.
	Logger() *slog.Logger
	// Job returns the name of the job.
	Job() string
	// Lineage returns the lineage that the job's ledger records for this attempt. Lineage and
	// Attempt together identify the attempt; see docs/internals/format/ledger.md.
	Lineage() string
	// Attempt returns the number of this attempt. An attempt is one run of the job between
	// restarts.
	Attempt() int64
	// Operator returns the sink's id.
	Operator() string
	// Subtask returns the writer's index, from 0 to Parallelism()-1.
	Subtask() int
	// Parallelism returns the number of writers.
	Parallelism() int
	// CheckpointInterval returns the job's checkpoint interval, or zero if checkpoints are
	// disabled.
	CheckpointInterval() time.Duration
	// CheckpointTimeout returns the job's checkpoint timeout, or zero if checkpoints are disabled.
	CheckpointTimeout() time.Duration
	// SinkStorage returns a directory in the job's checkpoint storage that belongs to this sink.
	// All writers, committers and attempts of the sink share it. The engine neither deletes its
	// blobs nor copies them into savepoints, so the sink must delete what it no longer needs.
	SinkStorage() storage.Blobs
	// FirstCheckpoint returns the lowest checkpoint id that this attempt can use. Every checkpoint
	// that an earlier attempt has completed in the same directory has a lower id.
	FirstCheckpoint() int64
	// Count adds n to a named counter of the sink.
	Count(name string, n int64)
}

// Writer writes the records of one subtask. The engine calls all methods on the subtask's
// goroutine, so they never run concurrently.
type Writer[T, C any] interface {
	// Write writes a batch. times holds the event time of each record in milliseconds since the
	// epoch, or [NoTimestamp]. The writer must not retain either slice. Write may block to apply
	// back-pressure, but must return when the context of the [SinkContext] is canceled.
	Write(vals []T, times []int64) error
	// Flush makes all records written so far durable or, in a transaction, ready to be committed.
	// The engine calls it at the end of the input and, unless the delivery guarantee is [None], at
	// every barrier.
	Flush(ctx context.Context) error
	// PreCommit is called at a barrier, after Flush. It returns the committables that
	// Committer.Commit needs to publish all records written since the previous call, or no
	// committables if no record was written. Later records belong to a new transaction.
	PreCommit(checkpoint int64) ([]C, error)
	// Committed notifies the writer that the committables of all checkpoints up to and including
	// this checkpoint are committed, and that a completed checkpoint exists that no longer lists
	// them. The writer may now reuse their resources, such as transactional ids.
	Committed(checkpoint int64) error
	// Close releases the writer's resources. It must neither commit nor abort pre-committed
	// transactions, because a checkpoint may refer to them.
	Close() error
}

// CommitterContext gives a [Committer] access to the engine, and may gain methods too. Logger, Job, Lineage,
// Attempt, Operator, SinkStorage, FirstCheckpoint and Count behave as in [SinkContext].
type CommitterContext interface {
	Logger() *slog.Logger
	Job() string
	Lineage() string
	Attempt() int64
	Operator() string
	// FormerLineages returns the lineages that the job had in the same directory before --fresh
	// began the current lineage. The committer may abort their transactions only for attempts up to
	// and including LastAttempt: the directory may be a copy, and the original job may still run
	// under the same lineage.
	FormerLineages() []FormerLineage
	SinkStorage() storage.Blobs
	FirstCheckpoint() int64
	Count(name string, n int64)
}

// FormerLineage is a lineage that the job no longer uses.
type FormerLineage struct {
	Lineage string
	// LastAttempt is the number of the job's last attempt in this lineage.
	LastAttempt int64
}

var (
	// ErrTransactionLost means that the external system aborted a transaction that belongs to a
	// completed checkpoint, so its data is lost. The error is fatal.
	ErrTransactionLost = errors.New("transaction lost")
	// ErrTransactionUnknown means that the committer cannot determine whether a committable was
	// committed. The error is fatal.
	ErrTransactionUnknown = errors.New("outcome of transaction unknown")
)

// CommitError reports why one of the committables passed to Committer.Commit or Inspector.Inspect
// is not committed.
type CommitError struct {
	// Index is the committable's index in the slice that was passed.
	Index int
	// Err is the cause. It wraps [ErrTransactionLost] or [ErrTransactionUnknown] if the outcome is
	// final.
	Err error
}

// Error returns the message of Err.
func (e *CommitError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *CommitError) Unwrap() error { return e.Err }

// Inspector is an optional interface of a [Committer] that predicts the result of a commit.
// Recovery calls it before it goes back to an older snapshot, so that data loss is detected while
// the job can still keep its current restore point.
type Inspector[C any] interface {
	// Inspect returns the errors that Commit would return, but changes nothing. It joins one
	// [*CommitError] for each committable that is known to be lost. An outcome that only a real
	// commit could reveal is not an error. Inspect runs before the first Commit of the attempt.
	Inspect(ctx context.Context, committables []C) error
}

// Committer publishes committables in the second phase of the two-phase commit. The engine calls it
// on one goroutine per sink and commits checkpoints in order.
type Committer[C any] interface {
	// Commit publishes the committables and returns nil only if all of them are committed. It must
	// be idempotent: after a restart it may receive a committable again, possibly in another
	// process.
	//
	// Commit retries transient failures itself until ctx is canceled; any other error fails the
	// attempt. If a committable is lost or its outcome is unknown, Commit must still try the
	// remaining committables. It then joins one [*CommitError] for each committable that was not
	// committed, so that the user who decides about the loss can see which data was published.
	//
	// A long commit calls [ReportProgress] after each step, so that a stop waits for it.
	Commit(ctx context.Context, committables []C) error
	// Sweep aborts the transactions that earlier attempts of this lineage left open and that no
	// snapshot needs. It must not touch transactions of the current attempt.
	//
	// The engine calls Sweep during recovery, after all restored committables have a definite
	// outcome; an error then fails the attempt. It calls Sweep again after completed checkpoints,
	// at most once per minute, and when a resumed job ends sooner, because a fenced attempt may still
	// open transactions; an error is then only logged.
	//
	// stillNewest re-reads the ledger and fails if this attempt is fenced. Sweep must call it
	// between listing and aborting transactions, and must stop if it returns an error.
	Sweep(ctx context.Context, stillNewest func() error) error
	// Close releases the committer's resources. It must neither commit nor abort transactions.
	Close() error
}
