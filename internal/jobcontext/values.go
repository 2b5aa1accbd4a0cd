package jobcontext

import "context"

// Values is all that a context tells a connector about its job.
type Values struct {
	// The host sets these fields for everything that the job runs.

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

	// The engine sets this field for an enumerator and for everything that a subtask runs.

	// Lineage identifies the attempts of the job that share one history.
	Lineage string

	// The engine sets these fields for a reader.

	// TracksBacklog is true if the job depends on the end of the source's backlog; see LateBacklog.
	TracksBacklog bool
	// DeclareQueue must be called on the reader's goroutine, when it gets its split. It does nothing in any other context.
	DeclareQueue func(Queue)
	// AwaitBatch is called within a poll that returns connector.Nothing although the reader's next batch is certain to
	// come. The watermark then waits for its interval. It does nothing in any other context.
	AwaitBatch func()

	// The engine sets this field for a reader of upserts.

	Decimals Decimals

	// The engine sets this field for a reader, a writer or a committer.

	// BadRecords has no keys and no limit in any other context.
	BadRecords *BadRecords

	// The engine sets this field for a committer.

	// CheckpointRequests counts how often sources have requested a checkpoint in order to acknowledge records.
	CheckpointRequests int64

	// The engine sets this field for a reader whose records reach a served table.

	// Track replaces the Tail of the reader's subtask, until untrack is called. It does nothing in any other context.
	Track func(Tail) (untrack func())

	// The engine sets these fields for an enumerator.

	Load Load
	// Reload names the tables whose rows the source must all deliver again before it is loaded.
	Reload []string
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
	BadRecords: &BadRecords{
		SetAside:   func(_ context.Context, r BadRecord) error { return r.Err },
		CheckLimit: func(int64) error { return nil },
	},
	RequestCheckpoint:      func() {},
	DeclareAcknowledgments: func() {},
	LimitFailures:          func(*FailureLimit) {},
	DeclareQueue:           func(Queue) {},
	AwaitBatch:             func() {},
	Track:                  func(Tail) func() { return func() {} },
}
