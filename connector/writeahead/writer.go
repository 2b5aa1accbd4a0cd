package writeahead

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/redact"
)

// Writer appends the records of one subtask to the log. It implements [connector.Writer] and
// [connector.CompletionListener]. A sink that converts its records before it stores them embeds a
// Writer and overrides Write.
type Writer[T any] struct {
	log        *logWriter
	records    codec.Codec[T]
	key        func(T) string
	deadLetter func(context.Context, *connector.RecordError) error
}

// OpenWriter is NewWriter with a concrete result.
func (s *Sink[T]) OpenWriter(ctx connector.SinkContext) (*Writer[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	records := s.records
	if binder, ok := records.(codec.ContextBinder[T]); ok {
		records = binder.WithContext(ctx.Context())
	}
	log := newLogWriter(ctx, ctx.SinkStorage(), &s.config, records.Format())
	return &Writer[T]{log: log, records: records, key: s.key, deadLetter: s.deadLetter}, nil
}

// Write encodes the records. It blocks while publishing is too far behind, and while the checkpoint
// storage is slower than the input. A record that cannot be encoded causes a
// [*connector.RecordError], unless the sink has [DeadLetter] or the key bad-records.ID.dir.
func (w *Writer[T]) Write(vals []T, times []int64) error {
	log := w.log
	if err := log.backlog.wait(log.ctx.Context()); err != nil {
		return err
	}
	for i, v := range vals {
		begun := log.segments.BeginRecord(times[i])
		buffer, err := badrecord.Append(w.records, begun, v)
		if size := len(buffer) - len(begun); err == nil && size > segmentlog.MaxRecordBytes {
			err = fmt.Errorf("its encoding has %d bytes, and the limit is %d", size, segmentlog.MaxRecordBytes)
		}
		if err != nil {
			if err := w.reject(connector.NewRecordError(v, times[i], w.key, err)); err != nil {
				return err
			}
			continue
		}
		if err := log.segments.EndRecord(buffer); err != nil {
			return err
		}
	}
	return nil
}

// reject handles a record that cannot be encoded.
func (w *Writer[T]) reject(e *connector.RecordError) error {
	ctx := w.log.ctx
	if err := ctx.Context().Err(); err != nil {
		return err // A codec that sends requests fails when the attempt ends.
	}
	if errors.Is(e.Err, codec.ErrUnavailable) {
		return fmt.Errorf("encode %s: %w", e.Identity(), e.Err) // The record may be valid.
	}
	if handled, err := badrecord.Divert(ctx.Context(), e, w.deadLetter != nil); handled {
		return err
	}
	if w.deadLetter == nil {
		e.Err = badrecord.WithRemedy(ctx.Context(), fmt.Errorf("%w; correct the record or the codec, or set writeahead.DeadLetter", e.Err))
		return e
	}
	if err := w.deadLetter(ctx.Context(), e); err != nil {
		return fmt.Errorf("pass %s to the dead-letter function: %w", e.Identity(), redact.AboutRecord(err))
	}
	connector.ReportSkipped(ctx, 1, e.Identity(), e.Err)
	ctx.Count(connector.DeadLetteredCounter, 1)
	return nil
}

// Flush waits until all records are durable in the checkpoint storage.
func (w *Writer[T]) Flush(ctx context.Context) error { return w.log.flush(ctx) }

// PreCommit returns one committable for the records since the previous call, if there are any.
func (w *Writer[T]) PreCommit(checkpoint int64) ([]Committable, error) {
	return w.log.preCommit(checkpoint)
}

// CheckpointComplete implements [connector.CompletionListener].
func (w *Writer[T]) CheckpointComplete(checkpoint int64) error {
	w.log.backlog.completed(checkpoint)
	return nil
}

// Committed implements [connector.Writer].
func (w *Writer[T]) Committed(checkpoint int64) error {
	w.log.backlog.confirmed(checkpoint)
	return nil
}

// Close deletes the records that no committable describes.
func (w *Writer[T]) Close() error {
	w.log.segments.Close()
	return nil
}
