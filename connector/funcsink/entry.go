package funcsink

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// An entry is one batch in the write-ahead log: its key, followed by its records. Each record has a
// header with its size and its event time. See docs/internals/format/function-sink.md.
const (
	entryFormatID      = "weir.funcsink"
	entryFormatVersion = 1
	keyBytes           = len(batchKey{})
	recordHeaderBytes  = 12
)

// entryCodec stores entries unchanged. Its format includes the format of the records.
type entryCodec struct{ records codec.Format }

func (entryCodec) Append(dst, entry []byte) ([]byte, error) { return append(dst, entry...), nil }
func (entryCodec) Decode(src []byte) ([]byte, error)        { return bytes.Clone(src), nil }

func (c entryCodec) Format() codec.Format {
	schema, _ := json.Marshal(c.records) // A Format has only strings and numbers.
	return codec.Format{ID: entryFormatID, Version: entryFormatVersion, Schema: string(schema)}
}

// recordFormat returns the format of the records in entries of the given format.
func recordFormat(entries codec.Format) (records codec.Format, err error) {
	if entries.ID != entryFormatID || entries.Version != entryFormatVersion {
		return records, fmt.Errorf("the log has the format %s version %d, and this sink reads %s version %d", entries.ID, entries.Version, entryFormatID, entryFormatVersion)
	}
	if err := json.Unmarshal([]byte(entries.Schema), &records); err != nil {
		return records, fmt.Errorf("the format of the log's records is corrupt: %w", err)
	}
	return records, nil
}

// putRecordHeader fills in the header of a record that extends to the end of the slice.
func putRecordHeader(record []byte, eventTime int64) {
	binary.LittleEndian.PutUint32(record, uint32(len(record)-recordHeaderBytes))
	binary.LittleEndian.PutUint64(record[4:], uint64(eventTime))
}

// corruptEntryError reports an entry that cannot be parsed.
type corruptEntryError struct{ offset, size int }

func (e corruptEntryError) Error() string {
	return fmt.Sprintf("a batch of %d bytes in the write-ahead log is corrupt: it has no complete record at offset %d", e.size, e.offset)
}

// Is makes the error fatal.
func (corruptEntryError) Is(target error) bool { return target == connector.ErrFatal }

// scanEntry calls fn with each record of an entry, which has at least one, and returns its key.
func scanEntry(entry []byte, fn func(record []byte, eventTime int64) error) (batchKey, error) {
	for offset := keyBytes; ; {
		available := len(entry) - offset - recordHeaderBytes
		if available < 0 || int64(binary.LittleEndian.Uint32(entry[offset:])) > int64(available) {
			return batchKey{}, corruptEntryError{offset, len(entry)}
		}
		header := entry[offset:]
		start := offset + recordHeaderBytes
		offset = start + int(binary.LittleEndian.Uint32(header))
		if err := fn(entry[start:offset], int64(binary.LittleEndian.Uint64(header[4:]))); err != nil {
			return batchKey{}, err
		}
		if offset == len(entry) {
			return batchKey(entry), nil
		}
	}
}
