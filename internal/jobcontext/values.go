package jobcontext

import (
	"context"
	"math"
)

// Values holds the settings and callbacks that a job passes to its connectors, grouped by their receiver. Unlike
// an optional method, they also reach a connector that a program has wrapped.
type Values struct {
	ForAll
	ForReader
	ForWriter
	ForCommitter
	ForEnumerator
}

// ForAll holds the values that connectors need in several roles. Unless a comment says otherwise, the host sets them for
// everything that the job runs.
type ForAll struct {
	// Kafka is nil if the host has no settings for Kafka. It must not be changed.
	Kafka    *Kafka
	Postgres Postgres
	DryRun   bool
	// ScheduledRun is true if the job stops once it has read the backlog of this start.
	ScheduledRun bool
	// SeparateProcesses is true if each subtask is the only one of its stage in its process.
	SeparateProcesses bool
	// Memory is the memory of the process in bytes, or 0 if the process may use all that the system allows.
	Memory int64
	// Lineage identifies the attempts of the job that share one history. The engine sets it for an enumerator and for
	// everything that a subtask runs.
	Lineage string
	// Input is set for a committer and for everything that a subtask runs.
	Input Input
	// BadRecords is set for a reader, a writer or a committer. It has no keys and no limit in any other context.
	BadRecords *BadRecords
}

// Input is whether the input of the whole job ends. A sink stores it with its commits, because the output of a backfill
// refuses no other start.
type Input int

// The values of Input. UnknownInput applies outside a job.
const (
	UnknownInput Input = iota
	BoundedInput
	UnboundedInput
)

// InputOf returns BoundedInput or UnboundedInput.
func InputOf(bounded bool) Input {
	if bounded {
		return BoundedInput
	}
	return UnboundedInput
}

// ForReader holds the values that the engine sets for a reader.
type ForReader struct {
	// TracksBacklog is true if the job depends on the end of the source's backlog; see LateBacklog.
	TracksBacklog bool
	// DeclareQueue must be called on the reader's goroutine, when it gets its split. After an error, the reader must
	// receive no message. It does nothing in any other context.
	DeclareQueue func(Queue) error
	// AwaitBatch is called within a poll that returns connector.Nothing although the reader's next batch is certain to
	// come. The watermark then waits for its interval. It does nothing in any other context.
	AwaitBatch func()
	// Decimals is set for a reader of upserts.
	Decimals Decimals
	// LegacyKeys is true for a reader of upserts whose state has begun in an earlier release that accepted key
	// types that merge rows or differ from their columns. The state does not open with another key type, so the reader
	// must keep accepting them.
	LegacyKeys bool
	// RecordNames is nil in any other context.
	RecordNames *RecordNames
	// Rows is nil unless the reader belongs to table.From.
	Rows *RowBatch
	// Track replaces the Tail of the reader's subtask, until untrack is called. It does nothing unless the reader's
	// records reach a served table.
	Track func(Tail) (untrack func())
}

// ForWriter holds the values that the engine sets for a writer.
type ForWriter struct {
	// SinkTime must not be changed by the writer. It never advances in any other context.
	SinkTime *SinkTime
}

// ForCommitter holds the values that the engine sets for a committer.
type ForCommitter struct {
	// CheckpointRequests counts how often sources have requested a checkpoint in order to acknowledge records.
	CheckpointRequests int64
	// DeclareSharedCommit reports that the current call of Commit would take no longer with further checkpoints.
	// It does nothing in any other context.
	DeclareSharedCommit func()
}

// ForEnumerator holds the values that the engine sets for an enumerator.
type ForEnumerator struct {
	SourceStart
	Load Load
	// FeedsEventTime is true if an operator or a sink waits for the source's watermarks, and so for its discoveries.
	FeedsEventTime bool
	// DiscardLabel is as in settings.Settings.
	DiscardLabel string
	// Reload names the tables whose rows the source must all deliver again before it is loaded.
	Reload []string
	// ReloadNeed is empty if the tables of Reload can keep their rows where the source cannot deliver them. Otherwise
	// it is a clause that says what the rows lack.
	ReloadNeed string
	// ReloadsTables is true if the source feeds a table that accepts a reload.
	ReloadsTables bool
	// FormerLineages has the last attempt of each other lineage that has used the job's directory.
	FormerLineages map[string]int64
	// Fresh is true if this attempt has applied --fresh.
	Fresh bool
	// StartTime is nil if the source keeps its own start.
	StartTime *StartTime
	// StartPosition is nil in any other context.
	StartPosition *StartPosition
	// These functions do nothing in any other context.
	RequestCheckpoint, DeclareAcknowledgments func()
	LimitFailures                             func(*FailureLimit)
	// DelayFirstSplits keeps the readers from applying their restored watermarks until done is called, once. It is for
	// an enumerator that needs an answer of a reader before it assigns the restored splits. Both functions must be called
	// on the enumerator's goroutine. They do nothing in any other context.
	DelayFirstSplits func() (done func() error)
	// DeclareSplitQueue is for an enumerator that assigns its splits on request. queued reports whether any wait for a
	// reader, and stream.AssignEventTime holds event time while they do. Both are called on the enumerator's goroutine.
	DeclareSplitQueue func(queued func() bool)
}

type key struct{}

// From returns the values that ctx carries, or those that apply outside a job.
func From(ctx context.Context) Values {
	if v, ok := ctx.Value(key{}).(*Values); ok {
		return *v
	}
	return outsideJob
}

// With returns a context that carries the values of ctx, as change leaves them. It calls change at once.
func With(ctx context.Context, change func(*Values)) context.Context {
	v := From(ctx)
	change(&v)
	return context.WithValue(ctx, key{}, &v)
}

var outsideJob = Values{
	ForAll: ForAll{
		BadRecords: &BadRecords{
			SetAside:   func(_ context.Context, r BadRecord) error { return r.Err },
			CheckLimit: func(int64) error { return nil },
		},
	},
	ForWriter:    ForWriter{SinkTime: &SinkTime{Watermark: math.MinInt64}},
	ForCommitter: ForCommitter{DeclareSharedCommit: func() {}},
	ForEnumerator: ForEnumerator{
		SourceStart:            SourceStart{CheckpointStart: func() {}},
		RequestCheckpoint:      func() {},
		DeclareAcknowledgments: func() {},
		LimitFailures:          func(*FailureLimit) {},
		DelayFirstSplits:       func() func() error { return func() error { return nil } },
		DeclareSplitQueue:      func(func() bool) {},
	},
	ForReader: ForReader{
		DeclareQueue: func(Queue) error { return nil },
		AwaitBatch:   func() {},
		Track:        func(Tail) func() { return func() {} },
	},
}
