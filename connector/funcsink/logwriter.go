package funcsink

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/writeahead"
)

// A batch ends at fullEntryBytes before it has all its records, because the writer and the committer hold it in
// memory several times. With a last record of maxRecordBytes, it stays within the limit that the log sets for an entry.
const (
	fullEntryBytes = 4 << 20
	maxRecordBytes = math.MaxInt32 / 4
)

// entryWriter appends entries to the log.
type entryWriter struct {
	*writeahead.Writer[[]byte]
	// entry is the open entry, and count is its number of records.
	entry []byte
	count int
}

// beginRecord returns the open entry with room for the header of another record.
func (w *entryWriter) beginRecord() []byte {
	if len(w.entry) == 0 {
		key := newBatchKey()
		w.entry = append(w.entry, key[:]...)
	}
	return append(w.entry, make([]byte, recordHeaderBytes)...)
}

// seal appends the open entry to the log.
func (w *entryWriter) seal() error {
	if w.count == 0 {
		return nil
	}
	if err := w.Writer.Write([][]byte{w.entry}, []int64{connector.NoTimestamp}); err != nil {
		return err
	}
	w.entry, w.count = w.entry[:0], 0
	return nil
}

func (w *entryWriter) Flush(ctx context.Context) error {
	if err := w.seal(); err != nil {
		return err
	}
	return w.Writer.Flush(ctx)
}

// logWriter is the writer of a WriteAheadSink. It decides the boundaries and the keys of the batches.
type logWriter[T any] struct {
	entryWriter
	ctx      connector.SinkContext
	function *function[T]
	records  codec.Codec[T]
}

func (w *logWriter[T]) Write(vals []T, times []int64) error {
	for i, v := range vals {
		entry, err := badrecord.Append(w.records, w.beginRecord(), v)
		if size := len(entry) - len(w.entry) - recordHeaderBytes; err == nil && size > maxRecordBytes {
			err = fmt.Errorf("its encoding has %d bytes, and the limit is %d", size, maxRecordBytes)
		}
		if err != nil {
			if err := w.reject(v, times[i], err); err != nil {
				return err
			}
			continue
		}
		putRecordHeader(entry[len(w.entry):], times[i])
		w.entry, w.count = entry, w.count+1
		if w.count < w.function.batchSize && len(entry) < fullEntryBytes {
			continue
		}
		if err := w.seal(); err != nil {
			return err
		}
	}
	return nil
}

// reject handles a record that the codec has not encoded.
func (w *logWriter[T]) reject(record T, eventTime int64, cause error) error {
	ctx := w.ctx.Context()
	if isCodecOutage(ctx, cause) {
		return fmt.Errorf("encode a record for the write-ahead log: %w", cause)
	}
	return w.function.divert(ctx, w.ctx, connector.NewRecordError(record, eventTime, w.function.recordKey, cause))
}

// isCodecOutage reports whether a codec's error comes from a service that the codec needs, and not
// from the record.
func isCodecOutage(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, codec.ErrUnavailable)
}
