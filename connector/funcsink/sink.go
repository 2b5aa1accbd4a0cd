package funcsink

import (
	"context"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// Sink is an at-least-once sink that calls a function. It implements [connector.Sink].
type Sink[T any] struct{ function function[T] }

// New returns a sink that calls write when a batch is full or has waited long enough, at every
// checkpoint, and at the end of the input; see [BatchSize] and [BatchDelay].
//
// Each subtask calls write on its own goroutine and waits for the result, so a slow function applies
// back-pressure. write must be safe for concurrent use unless the sink's parallelism is 1. After a
// failure, the records since the last checkpoint are written again.
func New[T any](write func(ctx context.Context, batch []T) error, opts ...Option) *Sink[T] {
	return &Sink[T]{newFunction(write, opts)}
}

// WithKey returns a copy of the sink whose errors identify a record by the result of key.
func (s *Sink[T]) WithKey(key func(T) string) *Sink[T] {
	changed := *s
	changed.function.recordKey = key
	return &changed
}

// Delivery returns [connector.AtLeastOnce].
func (s *Sink[T]) Delivery() connector.Delivery { return connector.AtLeastOnce }

// CommittableCodec returns [connector.NoCommitCodec].
func (s *Sink[T]) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}

// NewCommitter returns nil, because the sink has nothing to commit.
func (s *Sink[T]) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

// NewWriter creates the writer of one subtask.
func (s *Sink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, connector.NoCommit], error) {
	if err := s.function.err; err != nil {
		return nil, err
	}
	return &writer[T]{ctx: ctx, function: &s.function}, nil
}

type writer[T any] struct {
	ctx      connector.SinkContext
	function *function[T]
	open     batch[T]
}

func (w *writer[T]) Write(vals []T, times []int64) error {
	for size := w.function.batchSize; len(vals) > 0; {
		n := min(len(vals), size-len(w.open.records))
		w.open.records, w.open.times = append(w.open.records, vals[:n]...), append(w.open.times, times[:n]...)
		vals, times = vals[n:], times[n:]
		if len(w.open.records) < size {
			break
		}
		if err := w.Flush(w.ctx.Context()); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer[T]) Flush(ctx context.Context) error {
	if len(w.open.records) == 0 {
		return nil
	}
	w.open.key = newBatchKey()
	if _, err := w.function.send(ctx, w.ctx, &w.open); err != nil {
		return err
	}
	w.open.reset()
	return nil
}

// FlushDelay implements connector.TimedFlusher.
func (w *writer[T]) FlushDelay() time.Duration { return w.function.batchDelay }

func (w *writer[T]) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (w *writer[T]) Committed(int64) error                         { return nil }
func (w *writer[T]) Close() error                                  { return nil }
