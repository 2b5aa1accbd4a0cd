package funcsink

import (
	"context"
	"errors"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/contract/ability"
)

// progressBytes is the amount of the log after which the committer records its progress. It bounds
// what a restart sends again.
const progressBytes = 4 << 20

const unusedBatchDelay = "funcsink.BatchDelay has no effect on funcsink.WriteAhead, whose batches wait for a " +
	"checkpoint; remove the option, and set the delay with the checkpoint interval"

// WriteAheadSink is a sink that calls a function after each checkpoint. It implements
// [connector.Sink].
type WriteAheadSink[T any] struct {
	abilities
	function function[T]
	records  codec.Codec[T]
}

type abilities = ability.Declaration

// WriteAhead returns a sink that stores its batches in the job's checkpoint storage, and calls write
// with them when their checkpoint is complete. It requires checkpoints. The batches wait in a log,
// as package [writeahead] describes, and the codec encodes their records.
//
// After a failure, write may receive a batch again, but always with the same records and the same
// [IdempotencyKey]. The output is exactly-once if the destination ignores a request whose key it has
// seen. The destination must remember keys for longer than the job can be down or paused.
//
// An attempt calls write on one goroutine, in the order of the checkpoints, whatever the sink's
// parallelism. A paused attempt may repeat a batch while a newer attempt runs. If write falls three
// checkpoints behind, the sink applies back-pressure.
func WriteAhead[T any](records codec.Codec[T], write func(ctx context.Context, batch []T) error, opts ...Option) *WriteAheadSink[T] {
	s := &WriteAheadSink[T]{function: newFunction(write, opts), records: records}
	if s.function.hasBatchDelay {
		s.abilities = ability.Declare(s, ability.Private{Warnings: []string{unusedBatchDelay}})
	}
	s.function.require(records != nil, "the codec of funcsink.WriteAhead is nil")
	return s
}

// WithKey returns a copy of the sink whose errors identify a record by the result of key.
func (s *WriteAheadSink[T]) WithKey(key func(T) string) *WriteAheadSink[T] {
	changed := *s
	changed.function.recordKey = key
	return &changed
}

// Delivery returns [connector.ExactlyOnce].
func (s *WriteAheadSink[T]) Delivery() connector.Delivery { return connector.ExactlyOnce }

// CommittableCodec returns the codec that stores committables in snapshots.
func (s *WriteAheadSink[T]) CommittableCodec() codec.Codec[writeahead.Committable] {
	return newLog(codec.Format{}, nil).CommittableCodec()
}

// NewWriter creates the writer of one subtask.
func (s *WriteAheadSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, writeahead.Committable], error) {
	if err := s.function.err; err != nil {
		return nil, err
	}
	log, err := newLog(s.records.Format(), nil).OpenWriter(ctx)
	if err != nil {
		return nil, err
	}
	return &logWriter[T]{entryWriter: entryWriter{Writer: log}, ctx: ctx, function: &s.function, records: bind(ctx.Context(), s.records)}, nil
}

// NewCommitter creates the committer, which calls the function.
func (s *WriteAheadSink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[writeahead.Committable], error) {
	if err := s.function.err; err != nil {
		return nil, err
	}
	return newLogCommitter(ctx, s.records.Format(), func(callCtx context.Context, b *writeahead.Batch[[]byte]) error {
		return s.publish(callCtx, ctx, b)
	})
}

// newLog returns the log of a sink. Each of its records is an entry, so that no segment divides a
// batch. publish is nil unless the caller needs a committer.
func newLog(records codec.Format, publish publishFunc) *writeahead.Sink[[]byte] {
	if publish == nil {
		publish = func(context.Context, *writeahead.Batch[[]byte]) error { return errors.ErrUnsupported }
	}
	return writeahead.Idempotent(entryCodec{records}, publish, writeahead.MaxBatchBytes(progressBytes))
}

// bind ends the requests of a codec with ctx.
func bind[T any](ctx context.Context, c codec.Codec[T]) codec.Codec[T] {
	if binder, ok := c.(codec.ContextBinder[T]); ok {
		return binder.WithContext(ctx)
	}
	return c
}
