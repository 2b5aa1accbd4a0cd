package parquet

import (
	"fmt"
	"io"
	"reflect"
	"strings"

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
// strings. docs/reference/file-formats.md lists the tag options. Other types and options fail the job when it
// starts. A codec.Timestamp is written like a time.Time. An epoch type such as codec.UnixMillis is
// converted to the unit of its timestamp option, and is a plain number without the option.
//
// A record is a bad record if it contains a string that is not valid UTF-8, a time that the column's
// unit cannot represent, or a decimal with too many digits. T may be a pointer to a struct; a nil
// record is a bad record.
//
// Spark cannot read a UUID or a time in nanoseconds, which is the unit of a time without a tag. The
// sink warns of such columns, and [PortableSinkFormat] avoids them.
func SinkFormat[T any](how Compression) filesink.Format[T] { return newSinkFormat[T](how, false) }

func newSinkFormat[T any](how Compression, portable bool) filesink.Format[T] {
	f := sinkFormat[T]{}
	f.codec, f.err = how.codec()
	if f.err == nil {
		f.check, f.err = rowCheckOf(reflect.TypeFor[T](), portable)
	}
	if f.err == nil {
		f.conversion = conversionOf(reflect.TypeFor[T](), tag{}, portable)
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
	codec      compress.Codec
	check      valueCheck
	conversion conversion
	err        error
}

func (sinkFormat[T]) Extension() string { return ".parquet" }
func (sinkFormat[T]) Appendable() bool  { return false }

// Warning is the optional method of filesink.Format.
func (f sinkFormat[T]) Warning() string {
	if e, _ := f.NewEncoder(io.Discard); e != nil {
		if columns := unportableColumns(e.(*encoder[T]).rows.Schema(), ""); len(columns) > 0 {
			return "Spark refuses the Parquet columns " + strings.Join(columns, ", ") + "; write them with parquet.PortableSinkFormat, to a new directory"
		}
	}
	return ""
}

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
	options := []pq.WriterOption{pq.Compression(f.codec), pq.WriteBufferSize(0)}
	if tags, ok := tagsInsteadOf(f.conversion, reflect.TypeFor[T]()); ok {
		var schemaOptions []pq.SchemaOption
		for _, tag := range tags {
			options, schemaOptions = append(options, tag), append(schemaOptions, tag)
		}
		options = append(options, withGrowingBuffers(pq.SchemaOf(new(T), schemaOptions...)))
	} else {
		e.convertWith(f.conversion, w, options)
		return e, releaseBuffers(e.rows.ColumnWriters())
	}
	rows := pq.NewGenericWriter[T](w, options...)
	e.rows, e.write = rows, func(records []T) (int, error) {
		_, e.err = rows.Write(records)
		return len(records), nil
	}
	if _, err := rows.Write(nil); err != nil {
		return nil, err
	}
	return e, releaseBuffers(rows.ColumnWriters())
}

// convertWith makes the encoder write a converted copy of each record.
func (e *encoder[T]) convertWith(c conversion, w io.Writer, options []pq.WriterOption) {
	row := reflect.New(c.to).Elem()
	rows := pq.NewGenericWriter[any](w, append(options, withGrowingBuffers(pq.SchemaOf(row.Interface())))...)
	e.rows, e.write = rows, func(records []T) (n int, bad error) {
		converted := make([]any, 0, len(records))
		for i := range records {
			if bad = c.apply(row, reflect.ValueOf(&records[i]).Elem()); bad != nil {
				break
			}
			converted = append(converted, row.Interface())
		}
		_, e.err = rows.Write(converted)
		return len(converted), bad
	}
}

type encoder[T any] struct {
	rows interface {
		Schema() *pq.Schema
		ColumnWriters() []*pq.ColumnWriter
		Size() int64
		Flush() error
		Close() error
	}
	// write adds checked records to rows, up to the first bad record, and sets err.
	write func(records []T) (n int, bad error)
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
		if written, err := e.write(records[:n]); err != nil {
			return written, err
		}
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
