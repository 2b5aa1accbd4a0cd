// Package avro provides a [file.Format] that reads Avro object container files.
package avro

import (
	"fmt"
	"io"
	"reflect"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/connector/splitreader"
)

// batchMemory is the estimated memory, in bytes, at which a batch ends.
const batchMemory = 32 << 20

// Format returns a format that reads the objects of Avro object container files as values of T,
// usually a struct.
//
// At every depth, a field maps to the column named by its avro:"name" tag or by its own name, or
// else by an alias (avro:",alias=old"), or else by its json tag, or else to a column whose name
// differs only in case, underscores, hyphens and spaces. Other columns are skipped. A field without
// a column gets its default (avro:",default=EUR"), or stays nil if it is a pointer. It is an error if
// another field has no column, if no field matches, or if a value does not fit its field. Null is read
// as the zero value. docs/reference/file-formats.md lists the conversions.
//
// Blocks may be compressed with deflate, snappy, zstandard, bzip2, xz or lz4. Large files are split
// into ranges. A value that does not fit T is undecodable; see [file.SkipUndecodable]. A corrupt value
// always fails the job, because the later values of its block cannot be located.
func Format[T any]() file.Format[T] { return format[T]{} }

type format[T any] struct{}

func (format[T]) Splittable() bool { return true }

func (format[T]) Open(p *file.Part) (file.RecordReader[T], error) {
	h, err := readHeader(p)
	if err != nil {
		return nil, err
	}
	if h == nil {
		return emptyReader[T]{}, nil
	}
	r := &reader[T]{part: p, header: h}
	if r.decoder, err = avroread.NewDecoder(h.schema, reflect.TypeFor[T]()); err != nil {
		return nil, fmt.Errorf("cannot read the file's schema into %s: %w", reflect.TypeFor[T](), err)
	}
	if r.blocks, err = openBlocks(p, h); err != nil {
		return nil, err
	}
	if p.Next != file.Begin {
		r.skip = p.Next
	}
	return r, nil
}

// emptyReader is the reader of a zero-length file.
type emptyReader[T any] struct{}

func (emptyReader[T]) Read(*splitreader.Batch[T], int) error { return io.EOF }
func (emptyReader[T]) Close() error                          { return nil }

// reader reads the values of a part. A position consists of the offset of a block and the number of
// values read from that block.
type reader[T any] struct {
	part    *file.Part
	header  *header
	decoder *avroread.Decoder
	blocks  *blocks
	skip    int64 // number of values in the first block that were read before the restore

	content []byte // decompressed content of the current block
	memory  int64  // estimated bytes of the values in the current batch
	values  []byte // unread rest of content
	at      int64  // file offset of the current block
	done    int64  // number of values read from the current block
	count   int64
	// intact is true if the current block is known to consist of well-formed values.
	intact bool
}

func (r *reader[T]) Read(into *splitreader.Batch[T], n int) error {
	for r.done == r.count {
		if err := r.next(); err != nil {
			into.End, into.Epoch = 0, r.blocks.at
			return err
		}
	}
	for r.memory = 0; n > 0 && r.done < r.count && r.memory < batchMemory; n-- {
		var zero T
		into.Append(zero, connector.NoTimestamp, r.done+1)
		if err := r.decode(&into.Vals[len(into.Vals)-1]); err != nil {
			last := len(into.Vals) - 1
			into.Vals = into.Vals[:last]
			into.Times = into.Times[:last]
			into.Ends = into.Ends[:last]
			err = fmt.Errorf("value %d of the block at offset %d: %w", r.done, r.at, err)
			if raw, ok := r.skipValue(); ok {
				err = r.part.Undecodable(r.at, raw, err)
			}
			if err != nil {
				return err
			}
		}
	}
	into.End = r.done
	into.Epoch = r.at
	into.Position = valuePosition
	return nil
}

func valuePosition(end, block int64) string {
	return fmt.Sprintf("value %d of the block at offset %d", end-1, block)
}

// decode reads the next value.
func (r *reader[T]) decode(v *T) error {
	rest, memory, err := r.decoder.Decode(r.values, v)
	if err != nil {
		return err
	}
	r.values = rest
	r.memory += memory
	r.done++
	if r.done == r.count && len(rest) > 0 {
		return fmt.Errorf("%d bytes remain after the last value of the block", len(rest))
	}
	return nil
}

// skipValue moves past a value that does not fit the Go type, and returns its bytes. ok is false if the
// block is corrupt, because the beginning of the next value is then unknown.
func (r *reader[T]) skipValue() (raw []byte, ok bool) {
	if !r.intact {
		if rest, ok := r.decoder.Skip(r.values, r.count-r.done); !ok || len(rest) > 0 {
			return nil, false
		}
		r.intact = true
	}
	rest, ok := r.decoder.Skip(r.values, 1)
	if !ok || r.done == r.count {
		return nil, false
	}
	raw, r.values = r.values[:len(r.values)-len(rest)], rest
	r.done++
	return raw, true
}

// next loads the next block and skips the values that were read before the restore.
func (r *reader[T]) next() error {
	stored, count, err := r.blocks.next()
	if err != nil {
		return err
	}
	r.at = r.blocks.began
	r.done = 0
	r.count = count
	r.intact = false
	if r.content, err = r.header.decompress(r.content, stored); err != nil {
		return fmt.Errorf("block at offset %d: %w", r.at, unexpectedEOF(err))
	}
	r.values = r.content
	// A value can be encoded in zero bytes, so the count may exceed the size. The bound keeps a
	// corrupt count from producing an almost endless stream of such values.
	if count > int64(len(r.values))+4096 {
		return fmt.Errorf("block at offset %d: invalid count of %d values in %d bytes", r.at, count, len(r.values))
	}
	skip := r.skip
	r.skip = 0
	if skip > count {
		return fmt.Errorf("block at offset %d: the block has %d values, but the restored position is after value %d", r.at, count, skip)
	}
	for r.done < skip {
		var v T
		if err := r.decode(&v); err != nil {
			if _, ok := r.skipValue(); ok {
				continue // The value was reported before the restore.
			}
			return fmt.Errorf("value %d of the block at offset %d: %w", r.done, r.at, err)
		}
	}
	return nil
}

func (r *reader[T]) Close() error { return r.blocks.Close() }

// header holds the parsed header of a container file.
type header struct {
	schema     *avroread.Schema
	decompress decompressor
	sync       [16]byte
	// end is the offset of the first block.
	end int64
}
