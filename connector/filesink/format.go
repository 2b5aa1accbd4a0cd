package filesink

import (
	"io"

	"github.com/weirstream/weir/connector/internal/badrecord"
)

// Format describes the encoding of files. Its methods must be safe for concurrent use.
//
// A format may also have the method Warning() string. A result that is not empty says which readers
// cannot open the files and why, and the sink logs it once.
type Format[T any] interface {
	// Extension returns the end of the file names: a dot followed by letters, digits and dots, such
	// as ".csv".
	Extension() string
	// Appendable reports whether the bytes that an encoder has written form a complete file after
	// every Flush, without Close. Only such files can stay open across checkpoints.
	Appendable() bool
	// NewEncoder begins a file. [New] calls it once with [io.Discard], so that an error about the
	// record type or the format's options fails the job before it reads any input.
	NewEncoder(w io.Writer) (Encoder[T], error)
}

// Encoder writes the records of one file. The sink calls its methods on one goroutine. After a
// failure, the sink drops the encoder without calling Close, so an encoder must not own goroutines
// or other resources that need to be released.
type Encoder[T any] interface {
	// Encode encodes records in order and returns how many it has accepted. If it returns an error,
	// records[n] is a bad record, and no part of that record may remain in the output or in a buffer.
	// The sink may then continue with the next record. The sink itself detects errors of the
	// encoder's io.Writer and does not blame them on a record. Encode must not retain the slice.
	Encode(records []T) (n int, err error)
	// Buffered returns an estimate of the bytes that the encoder holds in memory. The sink uses it
	// to roll files by size and to limit its memory.
	Buffered() int64
	// Flush writes the buffered records.
	Flush() error
	// Close writes the buffered records and the end of the file.
	Close() error
}

// rowBufferSize is the number of bytes from which a rowEncoder writes its buffer.
const rowBufferSize = 128 << 10

// rowFormat is a format whose files consist of a header and independent rows.
type rowFormat[T any] struct {
	extension string
	header    []byte
	// appendRows appends the rows of the records before the first bad record, like Encoder.Encode.
	appendRows func(dst []byte, records []T) (_ []byte, n int, _ error)
	err        error
}

func (f *rowFormat[T]) Extension() string { return f.extension }
func (f *rowFormat[T]) Appendable() bool  { return true }

func (f *rowFormat[T]) NewEncoder(w io.Writer) (Encoder[T], error) {
	if f.err != nil {
		return nil, f.err
	}
	return &rowEncoder[T]{rowBuffer{w, append([]byte(nil), f.header...)}, f.appendRows}, nil
}

type rowEncoder[T any] struct {
	rowBuffer
	appendRows func([]byte, []T) ([]byte, int, error)
}

func (e *rowEncoder[T]) Encode(records []T) (n int, err error) {
	e.buffer, n, err = e.appendRows(e.buffer, records)
	if len(e.buffer) >= rowBufferSize {
		if err := e.Flush(); err != nil {
			return n, err
		}
	}
	return n, err
}

// rowBuffer is the part of a rowEncoder that needs no type parameter.
type rowBuffer struct {
	w      io.Writer
	buffer []byte
}

func (b *rowBuffer) Buffered() int64 { return int64(len(b.buffer)) }
func (b *rowBuffer) Close() error    { return b.Flush() }

func (b *rowBuffer) Flush() error {
	if len(b.buffer) == 0 {
		return nil
	}
	_, err := b.w.Write(b.buffer)
	b.buffer = b.buffer[:0]
	if cap(b.buffer) > 8*rowBufferSize {
		b.buffer = nil // Do not keep the memory of unusually large records.
	}
	return err
}

// rowByRow returns the appendRows of a function that appends one row. That function may leave a
// partial row when it fails.
func rowByRow[T any](appendRow func([]byte, *T) ([]byte, error)) func([]byte, []T) ([]byte, int, error) {
	return func(dst []byte, records []T) (rows []byte, n int, err error) {
		defer badrecord.Recover(&err)
		for rows = dst; n < len(records); n++ {
			extended, err := appendRow(rows, &records[n])
			if err != nil {
				return rows, n, err
			}
			rows = extended
		}
		return rows, n, nil
	}
}
