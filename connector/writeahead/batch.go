package writeahead

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/storage"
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
	if err != nil {
		return connector.Fatal(fmt.Errorf("the sink's codec cannot read the records in the write-ahead log: %w; %s", err, remedy))
	}
	if binder, ok := decoder.(codec.ContextBinder[T]); ok {
		decoder = binder.WithContext(ctx)
	}
	return b.reader.scan(ctx, func(data []byte, eventTime int64) error {
		record, err := decoder.Decode(data)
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

func (r *batchReader) records() (n int64) {
	for _, s := range r.segments {
		n += s.Records
	}
	return n
}

// scan reads each segment while fn handles the records of the segment before it.
func (r *batchReader) scan(ctx context.Context, fn func(record []byte, eventTime int64) error) error {
	type result struct {
		data []byte
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan result)
	go func() {
		defer close(results)
		for _, s := range r.segments {
			data, err := s.read(ctx, r.blobs)
			if results <- (result{data, err}); err != nil {
				return
			}
		}
	}()
	defer func() {
		cancel()
		for range results { // Wait for the goroutine, whose next read fails.
		}
	}()
	for next := range results {
		if next.err != nil {
			r.readErr = next.err
			return next.err
		}
		r.progress()
		if err := scanSegment(next.data, fn); err != nil {
			return err
		}
	}
	r.complete = true
	return nil
}
