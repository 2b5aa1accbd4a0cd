// Package avro reads Avro object container files with package file.
package avro

import (
	"fmt"
	"io"
	"reflect"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/avroread"
)

// batchMemory is the estimated memory, in bytes, at which a batch ends.
const batchMemory = 32 << 20

// Format reads the objects of Avro object container files as values of T, usually a
// struct. At every depth, a field takes the column of its name or its tag avro:"name",
// else of an alias (avro:",alias=old"), else of its json tag, else of its name without
// regard to case and underscores. Other columns are skipped. A field without a column gets
// its default (avro:",default=EUR") or its zero value, with a warning unless it has a
// default or is a pointer. It is an error if no field matches, or if a value does not fit
// its field. Null is the zero value. Blocks may be compressed with deflate, snappy,
// zstandard, bzip2, xz or lz4.
//
// Large files are read in ranges. A value that cannot be decoded ends the
// reading: what follows it in its block cannot be found.
func Format[T any]() file.Format[T] { return format[T]{} }

type format[T any] struct{}

func (format[T]) Splittable() bool { return true }

func (format[T]) Open(p *file.Part) (file.RecordReader[T], error) {
	h, err := readHeader(p)
	if err != nil {
		return nil, err
	}
	if h == nil {
		return nothing[T]{}, nil
	}
	r := &reader[T]{part: p, header: h}
	if r.decoder, err = avroread.NewDecoder(h.schema, reflect.TypeFor[T]()); err != nil {
		return nil, fmt.Errorf("its schema and %s: %w", reflect.TypeFor[T](), err)
	}
	for _, warning := range r.decoder.Warnings {
		p.Warn(warning)
	}
	if r.blocks, err = openBlocks(p, h); err != nil {
		return nil, err
	}
	if p.Next != file.Begin {
		r.skip = p.Next
	}
	return r, nil
}

// nothing is what a file of no byte holds.
type nothing[T any] struct{}

func (nothing[T]) Read(*splitreader.Batch[T], int) error { return io.EOF }
func (nothing[T]) Close() error                          { return nil }

// reader reads the values of a part. A position is the offset of a block and
// the number of values read of it.
type reader[T any] struct {
	part    *file.Part
	header  *header
	decoder *avroread.Decoder
	blocks  *blocks
	skip    int64 // values of the first block that were read before

	content []byte // of the current block
	memory  int64  // of the values in the current batch
	values  []byte // of the block at hand, those left
	at      int64  // where the block begins
	done    int64  // values read of it
	count   int64
}

func (r *reader[T]) Read(into *splitreader.Batch[T], n int) error {
	for r.done == r.count {
		if err := r.next(); err != nil {
			into.End, into.Epoch = 0, r.blocks.at
			return err
		}
	}
	for r.memory = 0; len(into.Vals) < n && r.done < r.count && r.memory < batchMemory; {
		var zero T
		into.Append(zero, connector.NoTimestamp, r.done+1)
		if err := r.decode(&into.Vals[len(into.Vals)-1]); err != nil {
			return fmt.Errorf("value %d of the block at offset %d: %w", r.done, r.at, err)
		}
	}
	into.End, into.Epoch = r.done, r.at
	return nil
}

// decode reads the next value.
func (r *reader[T]) decode(v *T) error {
	rest, memory, err := r.decoder.Decode(r.values, v)
	if err != nil {
		return err
	}
	r.values = rest
	r.memory += memory
	if r.done++; r.done == r.count && len(rest) > 0 {
		return fmt.Errorf("%d bytes behind the last value", len(rest))
	}
	return nil
}

// next goes to the next block.
func (r *reader[T]) next() error {
	stored, count, err := r.blocks.next()
	if err != nil {
		return err
	}
	r.at, r.done, r.count = r.blocks.began, 0, count
	if r.content, err = r.header.decompress(r.content, stored); err != nil {
		return fmt.Errorf("block at offset %d: %w", r.at, cutShort(err))
	}
	r.values = r.content
	// Values of no byte are possible, but not any number of them.
	if count > int64(len(r.values))+4096 {
		return fmt.Errorf("block at offset %d: %d values in %d bytes", r.at, count, len(r.values))
	}
	skip := r.skip
	if r.skip = 0; skip > count {
		return fmt.Errorf("block at offset %d: it has %d values, and %d of them were read before", r.at, count, skip)
	}
	for r.done < skip {
		var v T
		if err := r.decode(&v); err != nil {
			return fmt.Errorf("value %d of the block at offset %d: %w", r.done, r.at, err)
		}
	}
	return nil
}

func (r *reader[T]) Close() error { return r.blocks.Close() }

// header is what stands at the beginning of a file.
type header struct {
	schema     *avroread.Schema
	decompress decompressor
	sync       [16]byte
	// end is the offset of the first block.
	end int64
}
