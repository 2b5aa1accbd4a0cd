package writeahead

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/storage"
)

// Batch is a part of the log that is published in one atomic step. Its records are read from the
// checkpoint storage as they are needed. A Batch is valid until Publish returns, and its methods
// must not run concurrently.
type Batch[T any] struct {
	// Key names the marker.
	Key Key
	// Previous is the marker that the destination must hold, and Marker is the marker to store.
	Previous, Marker Marker
	// Len is the number of records, at least 1.
	Len int64
	// Format is the format in which the records were written. It differs from the format of the
	// sink's codec if the job was changed while the records were in the log.
	Format codec.Format

	reader *batchReader
	codec  codec.Codec[T]
}

// Records calls fn with each record and its event time, in milliseconds since the epoch or
// [connector.NoTimestamp]. It returns the first error of fn or of reading, and Publish must then
// fail. Each call begins with the first record.
func (b *Batch[T]) Records(ctx context.Context, fn func(record T, eventTime int64) error) error {
	const remedy = "run the previous version of the job until it has published the log, and suspend it"
	decoder, err := codec.Resolve(b.codec, b.Format)
	if err == nil {
		err = change.RefuseRenames(decoder)
	}
	if err != nil {
		return connector.Fatal(fmt.Errorf("the sink's codec cannot read the records in the write-ahead log: %w; %s", err, remedy))
	}
	if binder, ok := decoder.(codec.ContextBinder[T]); ok {
		decoder = binder.WithContext(ctx)
	}
	return b.reader.scan(ctx, func(data []byte, eventTime int64) error {
		record, err := readback.Decode(decoder, data)
		if errors.Is(err, codec.ErrUnavailable) || err != nil && ctx.Err() != nil {
			return fmt.Errorf("decode a record of the write-ahead log: %w", err)
		}
		if err != nil {
			return &connector.RecordError{EventTime: eventTime, Err: fmt.Errorf("decode it from the write-ahead log: %w; correct the codec, or %s", err, remedy)}
		}
		return fn(record, eventTime)
	})
}

// Encoded is like Records, but passes the records as the codec has encoded them. The caller must
// check Format. fn may retain the bytes, but must not change them; retained bytes keep their whole
// segment in memory.
func (b *Batch[T]) Encoded(ctx context.Context, fn func(record []byte, eventTime int64) error) error {
	return b.reader.scan(ctx, fn)
}

// batchReader is the part of a Batch that needs no type parameter.
type batchReader struct {
	blobs            storage.Blobs
	key              Key
	previous, marker Marker
	format           codec.Format
	segments         []logSegment
	// progress is called for each segment.
	progress func()

	// complete is true once a scan has passed on every record.
	complete bool
	// readErr is the last error of reading a segment. The committer needs it even if the publisher
	// does not wrap it.
	readErr error
}

// incomplete returns the error for a publisher that has succeeded without a complete scan.
func (r *batchReader) incomplete() error {
	return connector.Fatal(fmt.Errorf("the publisher has reported success for marker %d without reading all %d records of the batch, so records may be missing in the destination; "+
		"Publish must fail if Batch.Records fails", r.marker, r.records()))
}

func (r *batchReader) records() (n int64) {
	for _, s := range r.segments {
		n += s.Records
	}
	return n
}

func (r *batchReader) scan(ctx context.Context, fn func(record []byte, eventTime int64) error) error {
	err := segmentlog.Scan(ctx, r.blobs, filesOf(r.segments), r.onRead, fn)
	r.complete = r.complete || err == nil
	return err
}

func (r *batchReader) onRead(err error) {
	if err != nil {
		r.readErr = err
		return
	}
	r.progress()
}
