package writeahead

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/storage"
)

// Publisher writes to the destination. The sink calls its methods on one goroutine. They must
// return when ctx ends.
type Publisher[T any] interface {
	// Marker returns the marker that the last successful Publish has stored under the key, or 0 if
	// there is none. It must not return the marker of a transaction that may still be rolled back.
	Marker(ctx context.Context, key Key) (Marker, error)
	// Publish stores all records of the batch and replaces the marker under b.Key with b.Marker, in
	// one atomic step.
	//
	// The step must fail if the stored marker is not b.Previous, because a process that was paused
	// may publish the same batch at the same time. In SQL, use "UPDATE … WHERE marker = previous"
	// and check that it has changed a row. The step must also fail if reading the records fails.
	//
	// After an error, the sink reads the marker again, so Publish need not know whether the step
	// has taken effect.
	Publish(ctx context.Context, b *Batch[T]) error
	// Close releases the publisher's resources.
	Close() error
}

// OpenFunc creates the publisher of an attempt, before any writer starts. It may check that the
// destination is reachable and correctly configured. An error fails the attempt. The publisher must
// not retain ctx.
type OpenFunc[T any] func(ctx context.Context, c connector.CommitterContext) (Publisher[T], error)

// Sink is a write-ahead sink. It implements [connector.Sink].
type Sink[T any] struct {
	abilities
	config
	records codec.Codec[T]
	open    OpenFunc[T]
	key     func(T) string
}

type abilities = ability.Declaration

// wholeCheckpoints is implemented by a Publisher whose destination may reject a part of a checkpoint.
type wholeCheckpoints interface{ NeedsWholeCheckpoints() bool }

// expiringMarkers is implemented by a Publisher whose destination deletes markers in normal operation. It
// receives a function that reads the highest marker that any attempt has recorded as published.
type expiringMarkers interface {
	UseRecordedMarkers(recorded func(context.Context, Key) (Marker, error))
}

// separateMarker marks the codec of a destination that replicates its marker apart from the records.
type separateMarker interface{ SeparateMarker() }

// encodedRecords marks the codec of a connector that encodes its records before they reach the log, so that
// DeadLetter never receives one. The method names the connector's own option for such records.
type encodedRecords interface{ DeadLetterOption() string }

// New returns a sink that stores records in the log with a codec and publishes them with the
// publisher that open creates. Records that are still in the log when the job is upgraded are read
// as [codec.Resolve] describes.
func New[T any](records codec.Codec[T], open OpenFunc[T], opts ...Option) *Sink[T] {
	s := &Sink[T]{config: newConfig(opts), records: records, open: open}
	if records == nil || open == nil {
		s.invalid("the codec or the function that publishes is nil")
	}
	if _, ok := records.(separateMarker); ok && s.retains() {
		s.invalid("writeahead.Retain could publish records twice, because this destination can lose a marker without its records; remove the option")
	}
	if encoded, ok := records.(encodedRecords); ok && s.deadLetter != nil {
		warning := "writeahead.DeadLetter has no effect on this sink; use " + encoded.DeadLetterOption() + " instead"
		s.abilities = ability.Declare(s, ability.Private{Warnings: []string{warning}})
	}
	return s
}

// Idempotent returns a sink for a destination that cannot store a marker. The sink keeps the marker
// in the checkpoint storage and advances it after publish has returned nil, so publish may receive
// a batch again. A repeated batch has the same key, marker and records in the same order, as long
// as [MaxBatchBytes] is unchanged. The output is exact if the destination uses them to ignore
// repeated requests.
func Idempotent[T any](records codec.Codec[T], publish func(ctx context.Context, b *Batch[T]) error, opts ...Option) *Sink[T] {
	var open OpenFunc[T]
	if publish != nil {
		open = func(context.Context, connector.CommitterContext) (Publisher[T], error) {
			return publishFunc[T](publish), nil
		}
	}
	s := New(records, open, opts...)
	s.markerless = true
	if s.retains() {
		s.invalid("writeahead.Retain needs a destination that stores a marker; remove the option")
	}
	return s
}

// publishFunc is the publisher of an idempotent sink, whose marker is never read.
type publishFunc[T any] func(context.Context, *Batch[T]) error

func (f publishFunc[T]) Publish(ctx context.Context, b *Batch[T]) error { return f(ctx, b) }
func (publishFunc[T]) Marker(context.Context, Key) (Marker, error)      { return 0, errors.ErrUnsupported }
func (publishFunc[T]) Close() error                                     { return nil }

// WithKey returns a copy of the sink whose errors identify a record by the result of key.
func (s *Sink[T]) WithKey(key func(T) string) *Sink[T] {
	changed := *s
	changed.key = key
	return &changed
}

// Delivery returns [connector.ExactlyOnce].
func (s *Sink[T]) Delivery() connector.Delivery { return connector.ExactlyOnce }

// CommittableCodec returns the codec that stores committables in snapshots.
func (s *Sink[T]) CommittableCodec() codec.Codec[Committable] { return committableCodec{} }

// NewWriter creates the writer of one subtask.
func (s *Sink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, Committable], error) {
	w, err := s.OpenWriter(ctx)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// NewCommitter creates the committer. It opens the publisher at its first use.
func (s *Sink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[Committable], error) {
	if s.err != nil {
		return nil, s.err
	}
	return newCommitter(ctx, &s.config, &typedDestination[T]{sink: s, ctx: ctx, blobs: ctx.SinkStorage()}), nil
}

// typedDestination adapts a Publisher to the committer, which has no type parameter.
type typedDestination[T any] struct {
	sink      *Sink[T]
	ctx       connector.CommitterContext
	blobs     storage.Blobs
	publisher Publisher[T]
}

func (d *typedDestination[T]) open(ctx context.Context) error {
	if d.publisher != nil {
		return nil
	}
	p, err := d.sink.open(ctx, d.ctx)
	if err != nil {
		return err
	}
	d.publisher = p
	if e, ok := p.(expiringMarkers); ok {
		e.UseRecordedMarkers(recordedMarkers(d.blobs))
	}
	if d.sink.maxBatchBytes > 0 && !d.divisible() {
		d.ctx.Logger().Warn("the sink ignores writeahead.MaxBatchBytes, because the constraints of the destination may reject a part of a checkpoint; remove the option")
	}
	return nil
}

func (d *typedDestination[T]) divisible() bool {
	p, ok := d.publisher.(wholeCheckpoints)
	return !ok || !p.NeedsWholeCheckpoints()
}

func (d *typedDestination[T]) marker(ctx context.Context, key Key) (Marker, error) {
	return d.publisher.Marker(ctx, key)
}

func (d *typedDestination[T]) publish(ctx context.Context, r *batchReader) error {
	if err := snapshot.CheckConnectorFormat(&r.format, d.sink.records.Format()); err != nil {
		return connector.Fatal(fmt.Errorf("the write-ahead log was %w", err))
	}
	if old, err := codec.Resolve(d.sink.records, r.format); err == nil { // Batch.Records reports an error.
		change.LogWarnings(d.ctx.Logger(), old)
	}
	return d.publisher.Publish(ctx, &Batch[T]{
		Key: r.key, Previous: r.previous, Marker: r.marker, Len: r.records(), Format: r.format,
		reader: r, codec: d.sink.records,
	})
}

func (d *typedDestination[T]) close() error {
	if d.publisher == nil {
		return nil
	}
	return d.publisher.Close()
}
