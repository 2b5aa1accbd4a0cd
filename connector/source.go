// Package connector defines the interfaces between Weir and the systems that it reads from and
// writes to. docs/connectors/write-a-source.md and docs/connectors/write-a-sink.md explain how to implement them.
//
// # Sources
//
// A [Source] follows the model of Flink's FLIP-27. One [Enumerator] per source discovers splits and
// assigns them, and one [Reader] per subtask reads the splits assigned to it. A [Split] is the unit
// of both work and state: a checkpoint stores the enumerator's state and each reader's splits with
// their positions.
//
// Enumerators and readers must not block. Package splitreader builds a Reader on top of a blocking
// client, and package connectortest checks a source against the contracts in this package.
//
// If an acknowledgment deletes input, acknowledge only the position of the oldest retained
// checkpoint; see [RetentionListener]. A source that must acknowledge at once calls
// [DeclareAcknowledgments], and an enumerator that waits for a checkpoint calls [RequestCheckpoint].
// A source that cannot replay its input must report that as a [Rewinder].
//
// On Flink, the enumerator and the readers run in different processes, so they must share nothing
// but splits and events; see [EventCodec] and [ProcessBound]. A source that wraps another source
// must forward the optional interfaces that docs/reference/connector-contracts.md lists.
//
// # Sinks
//
// A [Sink] has one [Writer] per subtask. An exactly-once sink uses a two-phase commit: at a barrier
// each writer flushes and pre-commits its transaction and returns committables, which the
// checkpoint stores. When the checkpoint is complete, the sink's single [Committer] publishes them.
//
// A writer may also be a [TimedFlusher], a [Finisher] or a [CompletionListener], a committer an
// [Inspector], and a sink [ProcessBound]. The contexts of both give a sink its own directory in
// the checkpoint storage.
//
// # Errors
//
// An attempt is one run of a job between restarts. A connector's error fails the attempt, or only
// its failover region, and the job's restart strategy applies. The job then replays the records since
// its last checkpoint, so never ignore a write error. Wrap the error with [Fatal] if a restart cannot
// fix it, and report a retry loop with [NewRetry].
package connector

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirstream/weir/codec"
)

// NoTimestamp is the event time of a record for which the source has no timestamp.
const NoTimestamp int64 = -1 << 63

// UnknownGauge is the value for SetGauge that removes a gauge, so that a value
// which is not known, such as the lag behind an unreachable server, is not shown.
const UnknownGauge int64 = -1 << 63

// Split is a part of the input, such as a partition or a range of a file, together with the read
// position in it. Implement it with a plain value type. The position must be absolute, such as
// "offset 17", and never "latest", which would mean another record after a restore.
type Split interface {
	// SplitID returns an id that is unique within the source and stable across restarts.
	SplitID() string
}

// Source describes an input. T is the type of its records, S the type of its splits, and E the type
// of the enumerator's checkpointed state. A Source is only a description: it must not hold open
// resources, and the engine may use it for any number of attempts.
type Source[T any, S Split, E any] interface {
	// Bounded reports whether the input is finite.
	Bounded() bool
	// SplitCodec returns the codec that stores splits in checkpoints. The job warns if it drops a field
	// that is set, as codec.JSON does with an unexported position.
	SplitCodec() codec.Codec[S]
	// EnumeratorCodec returns the codec that stores the enumerator's state in checkpoints.
	EnumeratorCodec() codec.Codec[E]
	// NewEnumerator creates the enumerator. restored is the state from the restored snapshot, or
	// nil if there is no state to restore.
	NewEnumerator(ctx EnumeratorContext[S], restored *E) (Enumerator[S, E], error)
	// NewReader creates the reader of one subtask.
	NewReader(ctx ReaderContext) (Reader[T, S], error)
}

// Rewinder is an optional interface of a [Source]. CanRewind reports whether the source can replay
// its input from the positions in a checkpoint; the default is true. If a source cannot, as with a
// socket, a restart loses the records read since the last checkpoint. A job logs a warning at
// startup if such a source feeds an exactly-once sink.
type Rewinder interface{ CanRewind() bool }

// SplitReassigner is an optional interface of a [Source]. If ReassignSplits returns true, a restore
// passes the splits of the snapshot to Enumerator.AddSplitsBack, and the enumerator assigns them to
// the current readers. By default each reader resumes the splits that it had, or, if the
// parallelism has changed, the engine distributes the splits round-robin.
//
// An unassigned split does not hold back the watermark, so the enumerator should assign all
// returned splits as soon as the readers have registered. A split gets its stored watermark back only
// if it is assigned then, or by the first result of an immediate CallAsync of Start, at the same position.
type SplitReassigner interface{ ReassignSplits() bool }

// Enumerator discovers splits and assigns them to readers. All its methods, and the handlers passed
// to EnumeratorContext.CallAsync, run on one goroutine and must not block. Use CallAsync for
// blocking work.
type Enumerator[S Split, E any] interface {
	// Start is called once, before any other method.
	Start() error
	// AddReader is called when the reader of a subtask has registered. It is called again when a
	// failed reader is replaced while the enumerator keeps running (region failover). The new
	// reader has not received any earlier message, not even NoMoreSplits.
	AddReader(subtask int) error
	// HandleSplitRequest handles a call of ReaderContext.RequestSplit. host is the reader's
	// ReaderContext.Host. The engine drops requests from a reader for which NoMoreSplits has been
	// called.
	HandleSplitRequest(subtask int, host string) error
	// AddSplitsBack returns splits to the enumerator, which must assign them again. It is called in
	// two cases:
	//
	//   - A reader has failed and restarts from a checkpoint while the enumerator keeps running.
	//     splits holds the splits assigned to the reader since that checkpoint. If the source is a
	//     [SplitReassigner], it also holds the reader's splits in the checkpoint, with their
	//     positions. The reader, and any reader that failed with it, is not registered during the
	//     call: assigning to it is an error until its AddReader call, which follows.
	//   - The whole job is restored and the source is a SplitReassigner. AddSplitsBack is then
	//     called between Start and the first AddReader, once for each reader that has splits in the
	//     snapshot. If the parallelism was lowered, subtask may no longer exist.
	AddSplitsBack(splits []S, subtask int) error
	// HandleSourceEvent receives an event that a reader sent with ReaderContext.SendEvent.
	HandleSourceEvent(subtask int, event any) error
	// Snapshot returns the enumerator's state for a checkpoint. The state must hold the unassigned
	// splits and identify every split discovered so far, so that no split is assigned twice after a
	// restore. It must not hold the positions of assigned splits, which the readers store.
	Snapshot(checkpoint int64) (E, error)
	// CheckpointComplete is called after the checkpoint is durable. The call is not guaranteed for
	// every checkpoint; a call also covers all earlier checkpoints.
	CheckpointComplete(checkpoint int64) error
	// Close releases the resources that Start opened.
	Close() error
}

// RetentionListener is an optional interface of an [Enumerator] whose system deletes the input that the
// source acknowledges, as a replication slot does. Acknowledging the newest checkpoint would make the
// older checkpoints useless. An enumerator that wraps another enumerator forwards the method.
type RetentionListener interface {
	// OldestRetained follows each CheckpointComplete with the oldest checkpoint that the job keeps,
	// which may belong to an earlier attempt. Savepoints do not count, so the source must still refuse
	// to restore a position whose input is gone.
	OldestRetained(checkpoint int64) error
}

// EnumeratorContext gives an [Enumerator] access to the engine. Its methods must be called on the
// enumerator's goroutine unless their documentation says otherwise.
type EnumeratorContext[S Split] interface {
	// Context returns a context that is canceled when the attempt ends.
	Context() context.Context
	// Logger returns a logger that carries the source's id.
	Logger() *slog.Logger
	// Parallelism returns the number of readers.
	Parallelism() int
	// Readers returns the subtasks whose readers are registered, in ascending order.
	Readers() []int
	// Assign assigns splits to the reader of a subtask. It returns an error if the reader is not
	// registered. Calling Assign without splits declares that there is currently no work for the
	// reader: as long as the reader has no split, it does not hold back event time.
	Assign(subtask int, splits ...S) error
	// NoMoreSplits notifies a reader that it will receive no more splits. Assigning a split to it
	// afterwards is an error, because the reader may have ended.
	NoMoreSplits(subtask int) error
	// SendEvent delivers an event to the HandleEvent method of a reader. Events are not part of a
	// checkpoint and can be lost in a restore.
	SendEvent(subtask int, event any) error
	// CallAsync waits for delay, runs call on a separate goroutine, and then runs handle with the
	// result on the enumerator's goroutine. If period is positive, call runs again one period after
	// each return of handle. An error from handle fails the job.
	CallAsync(call func(ctx context.Context) (any, error), handle func(any, error) error, delay, period time.Duration)
	// RunInCoordinator runs fn on the enumerator's goroutine. It may be
	// called from any goroutine.
	RunInCoordinator(fn func() error)
	// Config returns the job's configuration. It may be called from any goroutine.
	Config() Config
	// Count adds n to a named counter of the source. It may be called from any goroutine.
	Count(name string, n int64)
	// SetGauge sets a gauge, like ReaderContext.SetGauge. It may be called from any goroutine.
	SetGauge(name, split string, value int64)
}

// Config describes the job in which a source runs.
type Config struct {
	// Job is the name of the job.
	Job string
	// Operator is the source's id.
	Operator string
	// Attempt is the number of the current attempt. It keeps counting across restarts of the
	// process.
	Attempt int64
	// MaxParallelism is the highest number of readers the source may ever have
	// in this job.
	MaxParallelism int
	// CheckpointInterval and CheckpointTimeout are zero if checkpoints are disabled.
	CheckpointInterval, CheckpointTimeout time.Duration
	// Batch is true if the job runs in batch mode, where results are needed only at the end of the
	// input.
	Batch bool
}

// ReaderContext gives a [Reader] access to the engine.
type ReaderContext interface {
	// Context returns a context that is canceled when the attempt ends.
	Context() context.Context
	// Logger returns a logger that carries the source's id and the subtask.
	Logger() *slog.Logger
	// Subtask returns the reader's index, from 0 to Parallelism()-1.
	Subtask() int
	// Parallelism returns the number of readers.
	Parallelism() int
	// Host returns the name of the reader's machine, or "" if it has no name. RequestSplit passes
	// the name to the enumerator.
	Host() string
	// Config returns the job's configuration.
	Config() Config
	// Wake asks the engine to poll the reader again. After Poll has returned [Nothing], the engine
	// polls again only after Wake or after it has passed something to the reader, as with
	// AddSplits. Wake may be called from any goroutine at any time, and never blocks.
	Wake()
	// RequestSplit asks the enumerator for a split. It may be called from any goroutine.
	RequestSplit()
	// SendEvent delivers an event to Enumerator.HandleSourceEvent. It may be called from any
	// goroutine. Events can be lost in a restore, so a new reader must send again any information
	// that the enumerator needs.
	SendEvent(event any)
	// Count adds n to a named counter of the source, for example "recordsSkipped". It may be called
	// from any goroutine.
	Count(name string, n int64)
	// SetGauge sets a named gauge of a split, for example "pendingRecords". If split is "", the
	// gauge belongs to the reader as a whole. The engine removes the gauges of a split when the
	// split finishes, and all gauges when the attempt ends; the value [UnknownGauge] removes a
	// single gauge. SetGauge may be called from any goroutine.
	SetGauge(name, split string, value int64)
}

// Status is the result of Reader.Poll. It determines when the engine polls again.
type Status int

const (
	// More means that more records may be available, so the engine should poll again.
	More Status = iota
	// Nothing means that no record is available now. The reader must call ReaderContext.Wake when
	// that changes.
	Nothing
	// End means that the reader will never emit another record. A reader may return End only after
	// NoMoreSplits, and when it has finished all its splits; the job warns otherwise. The first poll
	// may precede the first split.
	End
	// Held is like Nothing, but means that the reader is withholding records that may be available,
	// as a rate limit does. The reader must call ReaderContext.Wake when it can continue. Time
	// during which it withholds all records does not count toward the idle timeout of its splits.
	Held
)

// Reader reads the splits of one subtask. All methods run on the subtask's goroutine and must not
// block. Do blocking work on separate goroutines, for example with package splitreader. The engine
// inserts barriers only between polls.
type Reader[T any, S Split] interface {
	// Start is called once, before the reader receives splits or is polled. Restored splits arrive
	// afterwards through AddSplits.
	Start() error
	// Poll emits at most one batch into out. All records of the batch must belong to one split,
	// which Poll names with [Output.SetSplit].
	Poll(out *Output[T]) (Status, error)
	// AddSplits adds splits, which the reader reads from their positions. It receives both restored
	// splits and splits that the enumerator assigns.
	AddSplits(splits []S) error
	// NoMoreSplits notifies the reader that it will receive no more splits. Poll must return [End]
	// once the reader has finished its current splits.
	NoMoreSplits() error
	// HandleEvent receives an event that the enumerator sent with EnumeratorContext.SendEvent.
	HandleEvent(event any) error
	// Snapshot returns the reader's splits with their positions for a checkpoint. Each position
	// must come after all records emitted so far, and before all other records, including those
	// that are fetched but not yet emitted.
	Snapshot(checkpoint int64) ([]S, error)
	// CheckpointComplete is called after the checkpoint is durable. The call is not guaranteed for
	// every checkpoint; a call also covers all earlier checkpoints.
	CheckpointComplete(checkpoint int64) error
	// PauseSplits pauses and resumes splits by id. The reader must not emit records of a paused
	// split. If it cannot pause individual splits, or cannot pause these splits, it returns
	// [errors.ErrUnsupported] and leaves no split paused.
	PauseSplits(pause, resume []string) error
	// Close releases the reader's resources. No goroutine of the reader may run after it returns.
	// Close must also work on a reader that was never started.
	Close() error
}

// Output receives the records of one poll.
type Output[T any] struct {
	// Vals holds the records of the batch, and Times their source timestamps in milliseconds since
	// the epoch, or NoTimestamp. A reader may use Emit and EmitAt, or append to both slices
	// directly. They must have equal lengths when Poll returns.
	Vals  []T
	Times []int64

	split    string
	position func(i int) string
	opened   []string
	finished []string
	// replaced and replacedAt are the results of ReplacedSplit.
	replaced   string
	replacedAt int
	// limit is the batch size of this poll. Reset restores it to full.
	limit, full int
}

// NewOutput creates an output for batches of up to limit records. In a job the engine creates the
// outputs; call NewOutput in tests of readers.
func NewOutput[T any](limit int) *Output[T] {
	return &Output[T]{Vals: make([]T, 0, limit), Times: make([]int64, 0, limit), limit: limit, full: limit}
}

// Reset empties the output for the next poll.
func (o *Output[T]) Reset() {
	o.Vals = o.Vals[:0]
	o.Times = o.Times[:0]
	o.split = ""
	o.replaced, o.replacedAt = "", 0
	o.position = nil
	o.opened = o.opened[:0]
	o.finished = o.finished[:0]
	o.limit = o.full
}

// SetSplit names the split whose records this poll emits. The engine tracks a separate watermark
// for each split. All records of a poll count for the split of the last call, so a poll must not emit records
// of two splits; the job warns if it does. A reader that wraps another reader may rename the split after the poll.
func (o *Output[T]) SetSplit(id string) {
	replaces := len(o.Vals) > 0 && o.split != "" && o.split != id
	if replaces && o.replaced == "" {
		o.replaced, o.replacedAt = o.split, len(o.Vals)
	}
	o.split = id
}

// ReplacedSplit returns the first split since the last Reset that had records when SetSplit named another split,
// and the number of those records. Otherwise it returns "" and 0. The engine and tests use it to check a poll.
func (o *Output[T]) ReplacedSplit() (id string, records int) { return o.replaced, o.replacedAt }

// SplitID returns the id passed to SetSplit since the last Reset, or "".
func (o *Output[T]) SplitID() string { return o.split }

// SetPositions tells the job how to name the position of Vals[i] in its split, such as "offset 17". The
// job calls position only for a record that fails, on the reader's goroutine and before the next poll.
func (o *Output[T]) SetPositions(position func(i int) string) { o.position = position }

// Position returns the position of Vals[i], or "" without a call of SetPositions since the last Reset.
func (o *Output[T]) Position(i int) string {
	if o.position == nil {
		return ""
	}
	return o.position(i)
}

// OpenSplit announces a split that the enumerator did not assign, for example because the reader
// subdivides its splits. Until FinishSplit, the split holds back event time like an assigned split.
// Without OpenSplit, such a split is opened by its first records.
func (o *Output[T]) OpenSplit(id string) { o.opened = append(o.opened, id) }

// OpenedSplits returns the ids passed to OpenSplit since the last Reset.
func (o *Output[T]) OpenedSplits() []string { return o.opened }

// FinishSplit declares that a split has no records after those of this poll. The split then no
// longer holds back event time.
func (o *Output[T]) FinishSplit(id string) { o.finished = append(o.finished, id) }

// FinishedSplits returns the ids passed to FinishSplit since the last Reset.
func (o *Output[T]) FinishedSplits() []string { return o.finished }

// Emit appends a record without a timestamp.
func (o *Output[T]) Emit(v T) { o.EmitAt(v, NoTimestamp) }

// EmitAt appends a record with the source's timestamp in milliseconds.
func (o *Output[T]) EmitAt(v T, millis int64) {
	o.Vals = append(o.Vals, v)
	o.Times = append(o.Times, millis)
}

// Limit lowers the batch size of this poll to n records, but not below 1. It is for readers that
// wrap another reader and pass the output on.
func (o *Output[T]) Limit(n int) { o.limit = max(1, min(o.limit, n)) }

// Room returns how many more records fit into the batch. A poll may exceed it only to keep records
// together that a checkpoint must not separate.
func (o *Output[T]) Room() int { return o.limit - len(o.Vals) }
