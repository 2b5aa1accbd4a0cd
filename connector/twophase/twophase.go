// Package twophase builds exactly-once sinks for systems whose transactions can be prepared and
// then committed by another process. Each subtask writes the records between two checkpoints in one
// transaction. The transaction is pre-committed at the barrier and committed when the checkpoint is
// complete.
//
// To write such a sink, implement [Protocol] and pass it to [Sink]. Each subtask has a
// [Participant], which receives Begin, Write, Flush and PreCommit for each transaction, in this
// order. The job has one [Coordinator], which commits the transactions. During recovery, the
// coordinator commits the transactions that the restored snapshot lists, and then aborts the other
// transactions that earlier attempts have left open, including attempts before a --fresh. The job
// repeats that search while it runs; see Sweep of [connector.Committer].
package twophase

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// Protocol describes a transactional sink with records of type T and handles of type C. A handle is
// a plain value that holds everything another process needs to commit or abort exactly that
// transaction, even after a crash. Give it a String method, so that reports of lost transactions
// are readable.
type Protocol[T, C any] interface {
	// HandleCodec returns the codec that stores handles in checkpoints.
	HandleCodec() codec.Codec[C]
	// NewParticipant creates the writing side of one subtask. It may check that the external system
	// is reachable and correctly configured.
	NewParticipant(ctx connector.SinkContext) (Participant[T, C], error)
	// NewCoordinator creates the committing side.
	NewCoordinator(ctx connector.CommitterContext) (Coordinator[C], error)
}

// Participant writes the transactions of one subtask, one after the other. Its methods run on the
// stage's goroutine. Unless stated otherwise, an error fails the subtask, and the job restarts from
// its last checkpoint.
type Participant[T, C any] interface {
	// Begin begins a transaction and returns its handle. It is called before the first record after
	// a barrier is written. The name is unique across all attempts, except that Pooled reuses the
	// names of finished transactions.
	Begin(ctx context.Context, name Name) (C, error)
	// Write writes a batch to the transaction. It must not retain either slice.
	Write(txn C, vals []T, times []int64) error
	// Flush waits until the external system has acknowledged all records of the transaction.
	Flush(ctx context.Context, txn C) error
	// PreCommit prepares the transaction. It is called after Flush. Afterwards the transaction must
	// survive this process, and any process must be able to commit it with the returned handle. If
	// the transaction turns out to be empty, PreCommit ends it and returns false. Otherwise the
	// participant must never end it, not even when it begins the next transaction.
	PreCommit(ctx context.Context, txn C) (C, bool, error)
	// Abort aborts a transaction that was not pre-committed. It is called when the sink closes. An
	// error is only logged.
	Abort(ctx context.Context, txn C) error
	// Close releases all resources. It must not end pre-committed transactions.
	Close() error
}

// Inspector is an optional interface of a Coordinator. See connector.Inspector.
type Inspector[C any] interface {
	// Inspect returns connector.ErrTransactionLost or connector.ErrTransactionUnknown if
	// RecoverAndCommit is certain to return that error. It must have no side effects.
	Inspect(ctx context.Context, txn C) error
}

// Coordinator commits and aborts transactions. Its methods run on one goroutine. They must retry
// transient failures themselves, until ctx ends; any other error fails the attempt. Commit and
// RecoverAndCommit must be idempotent, and may return nil only if the transaction is known to be
// committed.
type Coordinator[C any] interface {
	// Commit commits a transaction that this attempt has pre-committed. It may be called again for
	// the same transaction. Its errors are those of RecoverAndCommit.
	Commit(ctx context.Context, txn C) error
	// RecoverAndCommit commits a transaction that an earlier attempt has pre-committed, and may
	// have committed already. It returns connector.ErrTransactionLost if the transaction was
	// aborted, and connector.ErrTransactionUnknown if the outcome cannot be determined.
	RecoverAndCommit(ctx context.Context, txn C) error
	// Open lists all transactions of the lineages that have not ended. It must return an error if
	// the list may be incomplete. The list may include transactions of other lineages.
	Open(ctx context.Context, lineages []string) ([]Open[C], error)
	// RecoverAndAbort aborts a transaction that Open has listed, if it is still open. It must not
	// abort a later transaction with the same name.
	RecoverAndAbort(ctx context.Context, txn C) error
	// Close releases all resources. It must not end any transaction.
	Close() error
}

// Open is a transaction that has not ended.
type Open[C any] struct {
	Name Name
	Txn  C
}

// Committable is a pre-committed transaction in a checkpoint.
type Committable[C any] struct {
	// Attempt is the attempt that pre-committed it.
	Attempt int64
	// Checkpoint is the first checkpoint that lists it.
	Checkpoint int64
	Txn        C
}

// String formats the handle.
func (c Committable[C]) String() string { return fmt.Sprint(c.Txn) }

type options struct{ pooled bool }

// Option is an option of Sink.
type Option func(*options)

// Pooled reuses the slots, and so the names, of finished transactions. Use it for systems in which
// each distinct name has a cost. Each subtask rotates through at least three slots. By default,
// each transaction of an attempt has its own slot.
func Pooled() Option { return func(o *options) { o.pooled = true } }

// Sink returns an exactly-once sink that writes with the protocol p.
func Sink[T, C any](p Protocol[T, C], opts ...Option) connector.Sink[T, Committable[C]] {
	s := &sink[T, C]{protocol: p}
	for _, opt := range opts {
		opt(&s.options)
	}
	return s
}

type sink[T, C any] struct {
	protocol Protocol[T, C]
	options  options
}

func (s *sink[T, C]) Delivery() connector.Delivery { return connector.ExactlyOnce }

func (s *sink[T, C]) CommittableCodec() codec.Codec[Committable[C]] {
	return committableCodec[C]{s.protocol.HandleCodec()}
}

func (s *sink[T, C]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, Committable[C]], error) {
	p, err := s.protocol.NewParticipant(ctx)
	if err != nil {
		return nil, err
	}
	return &writer[T, C]{p, transactions[C]{ctx: ctx, participant: p, slots: slots{pooled: s.options.pooled}}}, nil
}

func (s *sink[T, C]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[Committable[C]], error) {
	c, err := s.protocol.NewCoordinator(ctx)
	if err != nil {
		return nil, err
	}
	return &committer[C]{ctx: ctx, coordinator: c}, nil
}
