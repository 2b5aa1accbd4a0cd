package command

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/savepoint"
)

// rowsPerGroup limits the number of rows that the Parquet writer buffers in memory.
const rowsPerGroup = 50_000

// parquetFile writes entries as Parquet: scalars as the matching Parquet types, times as
// microsecond timestamps, and everything else as JSON.
type parquetFile struct {
	w *parquet.GenericWriter[any]
	// at holds the position of each column in the file. Parquet sorts columns by name.
	at   []int
	make []func(v any) (parquet.Value, error)
	rows int
}

func newParquet(w io.Writer, columns []column) rowWriter {
	f := &parquetFile{at: make([]int, len(columns)), make: make([]func(any) (parquet.Value, error), len(columns))}
	group := parquet.Group{}
	var names []string
	for i, c := range columns {
		var node parquet.Node
		node, f.make[i] = nodeOf(c.format)
		group[c.name] = parquet.Optional(node)
		names = append(names, c.name)
	}
	slices.Sort(names)
	for i, c := range columns {
		f.at[i] = slices.Index(names, c.name)
	}
	f.w = parquet.NewGenericWriter[any](w, parquet.NewSchema("entries", group), parquet.Compression(&parquet.Zstd))
	return f
}

func (f *parquetFile) write(row []any) error {
	out := make(parquet.Row, len(row))
	for i, v := range row {
		at := f.at[i]
		if t, ok := v.(time.Time); v == nil || ok && t.IsZero() {
			out[at] = parquet.NullValue().Level(0, 0, at)
			continue
		}
		value, err := f.make[i](v)
		if err != nil {
			return err
		}
		out[at] = value.Level(0, 1, at)
	}
	if _, err := f.w.WriteRows([]parquet.Row{out}); err != nil {
		return err
	}
	f.rows++
	if f.rows%rowsPerGroup == 0 {
		return f.w.Flush()
	}
	return nil
}

// close omits the footer if entries may be missing, so that no reader accepts the incomplete file.
func (f *parquetFile) close(whole bool) error {
	if !whole {
		return nil
	}
	return f.w.Close()
}

// byteArray matches the value and key formats of byte arrays.
var byteArray = regexp.MustCompile(`^(\[\d+\]uint8|bytes\d+)$`)

// nodeOf returns the Parquet type for a codec format, and a function that converts values to that
// type.
func nodeOf(f codec.Format) (parquet.Node, func(any) (parquet.Value, error)) {
	id := f.ID
	if byteArray.MatchString(id) || id == "array" && byteArray.MatchString(f.Schema) {
		id = "bytes"
	}
	switch id {
	case "bool":
		return parquet.Leaf(parquet.BooleanType), as(func(v bool) parquet.Value { return parquet.BooleanValue(v) })
	case "int8":
		return parquet.Int(8), as(func(v int8) parquet.Value { return parquet.Int32Value(int32(v)) })
	case "int16":
		return parquet.Int(16), as(func(v int16) parquet.Value { return parquet.Int32Value(int32(v)) })
	case "int32":
		return parquet.Int(32), as(func(v int32) parquet.Value { return parquet.Int32Value(v) })
	case "int64":
		return parquet.Int(64), as(func(v int64) parquet.Value { return parquet.Int64Value(v) })
	case "uint8":
		return parquet.Uint(8), as(func(v uint8) parquet.Value { return parquet.Int32Value(int32(v)) })
	case "uint16":
		return parquet.Uint(16), as(func(v uint16) parquet.Value { return parquet.Int32Value(int32(v)) })
	case "uint32":
		return parquet.Uint(32), as(func(v uint32) parquet.Value { return parquet.Int32Value(int32(v)) })
	case "uint64":
		return parquet.Uint(64), as(func(v uint64) parquet.Value { return parquet.Int64Value(int64(v)) })
	case "float32":
		return parquet.Leaf(parquet.FloatType), as(func(v float32) parquet.Value { return parquet.FloatValue(v) })
	case "float64":
		return parquet.Leaf(parquet.DoubleType), as(func(v float64) parquet.Value { return parquet.DoubleValue(v) })
	case "string", "text":
		// A Go string may be invalid UTF-8, and readers reject the whole file for a single such
		// string.
		return parquet.String(), as(func(v string) parquet.Value { return parquet.ByteArrayValue([]byte(strings.ToValidUTF8(v, "\uFFFD"))) })
	case "bytes", "binary", "fixed", "raw":
		return parquet.Leaf(parquet.ByteArrayType), as(func(v []byte) parquet.Value { return parquet.ByteArrayValue(v) })
	case "time":
		return parquet.Timestamp(parquet.Microsecond), as(func(v time.Time) parquet.Value { return parquet.Int64Value(v.UnixMicro()) })
	}
	return parquet.JSON(), func(v any) (parquet.Value, error) {
		b, err := readableJSON(codec.JSONValue(v))
		return parquet.ByteArrayValue(b), err
	}
}

// as adapts a converter for T to values of type any. The result fails for values of other types.
func as[T any](to func(T) parquet.Value) func(any) (parquet.Value, error) {
	return func(v any) (parquet.Value, error) {
		if t, ok := v.(T); ok {
			return to(t), nil
		}
		if u, ok := v.(savepoint.Undecoded); ok {
			return parquet.Value{}, fmt.Errorf("cannot decode a value of format %s: %s; run weir verify", u.Format.ID, u.Err)
		}
		return parquet.Value{}, fmt.Errorf("a value of type %T does not match the type of its column", v)
	}
}
