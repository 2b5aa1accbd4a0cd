package kafka

import (
	"context"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// A job compiles the types of this file again for each type of element, so they only forward to cores
// without that type. They embed nothing, because a promoted method is compiled twice as often.

// opaque stands for the type of the elements in the cores.
type opaque = erased.Opaque

// elementBatch is a splitreader.Batch of any type.
type elementBatch struct {
	*splitreader.Batch[opaque]
	// typed refers to the same batch with its real type.
	typed erased.Ref
}

func eraseBatch[T any](b *splitreader.Batch[T]) elementBatch {
	return elementBatch{erased.Convert[splitreader.Batch[opaque]](b), erased.RefTo(b)}
}

// batchOf is the inverse of eraseBatch.
func batchOf[T any](b elementBatch) *splitreader.Batch[T] {
	return erased.As[splitreader.Batch[T]](b.typed)
}

func eraseValues[T any](vals []T) []opaque { return erased.Values[opaque](erased.SliceOf(vals)) }

// typedFetcher implements splitreader's SplitReader, Pauser and CatchUpReporter.
type typedFetcher[T any] struct{ core *fetcher }

func (f *typedFetcher[T]) Fetch(ctx context.Context, into *splitreader.Batch[T]) error {
	return f.core.Fetch(ctx, eraseBatch(into))
}

func (f *typedFetcher[T]) HandleSplits(added []Split) error   { return f.core.HandleSplits(added) }
func (f *typedFetcher[T]) PauseSplits(pause, resume []string) { f.core.PauseSplits(pause, resume) }
func (f *typedFetcher[T]) CaughtUp(s Split) time.Time         { return f.core.CaughtUp(s) }
func (f *typedFetcher[T]) Close() error                       { return f.core.Close() }

// typedReader implements connector's Reader, CatchUpReporter and LoadReporter.
type typedReader[T any] struct {
	core   *reader
	splits *splitreader.Reader[T, Split]
}

func (r *typedReader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	before := len(out.Vals)
	status, err := r.splits.Poll(out)
	if n := len(out.Vals) - before; n > 0 {
		r.core.probe.emitted(out.SplitID(), n)
	}
	if r.core.table != nil && err == nil {
		return r.core.table.afterPoll(status)
	}
	return status, err
}

func (r *typedReader[T]) Start() error                       { return r.core.Start() }
func (r *typedReader[T]) AddSplits(splits []Split) error     { return r.core.AddSplits(splits) }
func (r *typedReader[T]) NoMoreSplits() error                { return r.core.NoMoreSplits() }
func (r *typedReader[T]) HandleEvent(event any) error        { return r.core.HandleEvent(event) }
func (r *typedReader[T]) Snapshot(id int64) ([]Split, error) { return r.core.Snapshot(id) }
func (r *typedReader[T]) CheckpointComplete(id int64) error  { return r.core.CheckpointComplete(id) }
func (r *typedReader[T]) PauseSplits(pause, resume []string) error {
	return r.core.PauseSplits(pause, resume)
}
func (r *typedReader[T]) CaughtUp(split string) (time.Time, bool) { return r.core.CaughtUp(split) }
func (r *typedReader[T]) InitialBacklog() (int64, bool)           { return r.core.InitialBacklog() }
func (r *typedReader[T]) Close() error                            { return r.core.Close() }

// typedWriter is the writer of a TopicSink.
type typedWriter[T any] struct {
	core connector.Writer[opaque, committable]
}

func (w *typedWriter[T]) Write(vals []T, times []int64) error {
	return w.core.Write(eraseValues(vals), times)
}
func (w *typedWriter[T]) Flush(ctx context.Context) error           { return w.core.Flush(ctx) }
func (w *typedWriter[T]) PreCommit(id int64) ([]committable, error) { return w.core.PreCommit(id) }
func (w *typedWriter[T]) Committed(id int64) error                  { return w.core.Committed(id) }
func (w *typedWriter[T]) Close() error                              { return w.core.Close() }

// typedLogWriter is the writer of a WriteAheadSink. It is also a connector.CompletionListener.
type typedLogWriter[T any] struct{ core *logWriter }

func (w *typedLogWriter[T]) Write(vals []T, times []int64) error {
	return w.core.Write(eraseValues(vals), times)
}
func (w *typedLogWriter[T]) Flush(ctx context.Context) error { return w.core.Flush(ctx) }
func (w *typedLogWriter[T]) PreCommit(id int64) ([]writeahead.Committable, error) {
	return w.core.PreCommit(id)
}
func (w *typedLogWriter[T]) CheckpointComplete(id int64) error { return w.core.CheckpointComplete(id) }
func (w *typedLogWriter[T]) Committed(id int64) error          { return w.core.Committed(id) }
func (w *typedLogWriter[T]) Close() error                      { return w.core.Close() }
