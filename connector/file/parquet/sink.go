package parquet

import (
	"fmt"
	"io"
	"reflect"

	pq "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"

	"github.com/weirstream/weir/connector/filesink"
)

// Compression is the compression of the pages that [SinkFormat] writes.
type Compression int

// The compressions of pages.
const (
	Snappy Compression = iota
	Zstd
	Gzip
	Uncompressed
)

// SinkFormat returns the format with which package filesink writes structs as rows of Parquet
// files, whose names end in ".parquet". Every checkpoint closes the files.
//
// Each exported field is a column with the name in its parquet tag, or else with the field's name.
// A field may be a bool, a number, a string, a []byte, a byte array, a time.Time, a struct, a
// pointer to or a slice of one of these, or a map from strings or integers to booleans, numbers or
// strings. docs/file-sink.md lists the tag options. Other types and options fail the job when it
// starts.
//
// A record is a bad record if it contains a string that is not valid UTF-8, a time that the column's
// unit cannot represent, or a decimal with too many digits. T may be a pointer to a struct; a nil
// record is a bad record.
func SinkFormat[T any](how Compression) filesink.Format[T] {
	f := sinkFormat[T]{}
	if f.codec, f.err = how.codec(); f.err == nil {
		f.check, f.err = rowCheckOf(reflect.TypeFor[T]())
	}
	return f
}

func (c Compression) codec() (compress.Codec, error) {
	if c < Snappy || c > Uncompressed {
		return nil, fmt.Errorf("the Parquet compression %d is not one of Snappy, Zstd, Gzip and Uncompressed", c)
	}
	return [...]compress.Codec{&pq.Snappy, &pq.Zstd, &pq.Gzip, &pq.Uncompressed}[c], nil
}

type sinkFormat[T any] struct {
	codec compress.Codec
	check valueCheck
	err   error
}

func (sinkFormat[T]) Extension() string { return ".parquet" }
func (sinkFormat[T]) Appendable() bool  { return false }

func (f sinkFormat[T]) NewEncoder(w io.Writer) (_ filesink.Encoder[T], err error) {
	if f.err != nil {
		return nil, f.err
	}
	// The library panics on an invalid tag.
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s cannot be written as Parquet: %v", reflect.TypeFor[T](), p)
		}
	}()
	e := &encoder[T]{check: f.check}
	e.rows = pq.NewGenericWriter[T](w, pq.Compression(f.codec), pq.WriteBufferSize(0))
	if _, err := e.rows.Write(nil); err != nil {
		return nil, err
	}
	return e, nil
}

type encoder[T any] struct {
	rows  *pq.GenericWriter[T]
	check valueCheck
	// flushed is the size of the file after the last row group.
	flushed int64
	// err is a failure of the library, after which the row group may be inconsistent. Flush and Close
	// return it, so that it fails the file and not a record.
	err error
}

func (e *encoder[T]) Encode(records []T) (n int, bad error) {
	n = len(records)
	for i := 0; e.check != nil && i < len(records); i++ {
		if bad = e.check(reflect.ValueOf(&records[i]).Elem()); bad != nil {
			n = i
			break
		}
	}
	if e.err == nil {
		_, e.err = e.rows.Write(records[:n])
	}
	return n, bad
}

func (e *encoder[T]) Buffered() int64 { return max(e.rows.Size()-e.flushed, 0) }

func (e *encoder[T]) Flush() error {
	if e.err == nil {
		e.err = e.rows.Flush()
		e.flushed = e.rows.Size()
	}
	return e.err
}

func (e *encoder[T]) Close() error {
	if e.err != nil {
		return e.err
	}
	return e.rows.Close()
}
