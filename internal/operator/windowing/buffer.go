package windowing

import (
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// Run locates the records of one input in one row, and counts them.
type Run struct{ ID, Records int64 }

// Runs is the accumulator of an operator with two inputs. One input needs only a Run.
type Runs struct{ First, Second Run }

// Buffer holds the encoded records of one input. In a snapshot it is an ordinary map state from the
// id of a run and an index to a record, with its entries in ascending order.
type Buffer struct {
	windows *Table
	// offset is that of the input's Run in the accumulators of windows.
	offset uintptr
	// runs has a row for each run with records. Its span starts at the id, and its bytes are the
	// records as items of a snapshot. The bytes are only appended to, so a pending snapshot needs
	// no copy.
	runs *Table
}

const recordKeySize = 16

// maxRunBytes keeps the length of a run within a bytesRef, and within an int on any platform.
const maxRunBytes = math.MaxInt32 / 2

func newBuffer(name string, windows *Table, input int) *Buffer {
	t := &Table{cur: windows.cur, rowSize: spanSize + unsafe.Sizeof(bytesRef{}), inline: true}
	b := &Buffer{windows: windows, offset: uintptr(input) * unsafe.Sizeof(Run{}), runs: t}
	t.field = &entry.Field{
		Name: name, Key: codec.Format{ID: "struct", Version: 1, Schema: "struct{Run int64; Index int64}", Size: recordKeySize},
		Size: headSize + t.rowSize, Append: b.appendField, Load: b.load, Clear: t.clear,
	}
	return b
}

func (b *Buffer) read(row int) Run   { return *(*Run)(unsafe.Add(b.windows.Read(row), b.offset)) }
func (b *Buffer) write(row int) *Run { return (*Run)(unsafe.Add(b.windows.Write(row), b.offset)) }

// find returns the index of a run in runs, or the index at which it belongs.
func (b *Buffer) find(id int64) (i int, found bool) {
	i = b.runs.search(id)
	return i, i < b.runs.len() && b.runs.span(i).Start == id
}

// Count returns the number of records in the rows from i to j-1.
func (b *Buffer) Count(i, j int) (n int) {
	for ; i < j; i++ {
		n += int(b.read(i).Records)
	}
	return n
}

// bytes returns the records of a row.
func (b *Buffer) bytes(row int) []byte {
	if i, found := b.find(b.read(row).ID); found {
		return b.runs.ReadBytes(i)
	}
	return nil
}

// open returns the bytes of a run for an append. It creates the run if necessary.
func (b *Buffer) open(id int64) *bytesRef {
	i, found := b.find(id)
	if !found {
		b.runs.insert(i, window.Span{Start: id, End: id + 1})
	}
	return (*bytesRef)(b.runs.Write(i))
}

func (b *Buffer) add(row int, record []byte) error {
	run := b.write(row)
	run.Records++
	return b.appendRecord(b.open(run.ID), b.runs.cur.Arena, record)
}

func (b *Buffer) appendRecord(r *bytesRef, a *memory.Arena, record []byte) error {
	err := r.reserve(a, len(record)+binary.MaxVarintLen32)
	if err == nil {
		r.len = uint32(len(snapshot.AppendItem(r.bytes(a), b.runs.field.ItemSize, record)))
	}
	return err
}

// reserve makes room for n more bytes.
func (r *bytesRef) reserve(a *memory.Arena, n int) error {
	used := int(r.len)
	if n > maxRunBytes-used {
		return fmt.Errorf("the records of one key and window exceed %d bytes; use stream.Aggregate, shorter windows or more keys", maxRunBytes)
	}
	if r.block == 0 || used+n > a.Cap(r.block) {
		r.replace(a, r.bytes(a), 2*used+n)
	}
	return nil
}

// merge appends the records of the next row to those of a row.
func (b *Buffer) merge(row int) error {
	run, later := b.write(row), b.read(row+1)
	if run.Records == 0 {
		*run = later
		return nil
	}
	records, a := b.bytes(row+1), b.runs.cur.Arena
	r := b.open(run.ID)
	if err := r.reserve(a, len(records)); err != nil {
		return err
	}
	r.len = uint32(len(append(r.bytes(a), records...)))
	run.Records += later.Records
	b.release(row+1, row+2)
	return nil
}

// release removes the runs of the rows from i to j-1. The ids of rows ascend.
func (b *Buffer) release(i, j int) {
	b.runs.remove(b.runs.search(b.read(i).ID), b.runs.search(b.read(j-1).ID+1))
}

// appendField implements entry.Field.Append.
func (b *Buffer) appendField(dst []byte, p unsafe.Pointer, v memory.View) ([]byte, error) {
	count := uint64(0)
	if err := b.each(p, v, func(_, _ int64, _ []byte) { count++ }); err != nil {
		return dst, err
	}
	dst = binary.AppendUvarint(dst, count)
	err := b.each(p, v, func(id, index int64, item []byte) {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(id))
		dst = append(binary.LittleEndian.AppendUint64(dst, uint64(index)), item...)
	})
	return dst, err
}

// each calls fn with each record of an entry, including the length that precedes it.
func (b *Buffer) each(p unsafe.Pointer, v memory.View, fn func(id, index int64, item []byte)) error {
	t := b.runs
	for row := range t.rowsOf(p, v) {
		id, r := (*window.Span)(row).Start, (*bytesRef)(unsafe.Add(row, spanSize))
		if r.block == 0 {
			continue
		}
		for index, items := int64(0), v.Bytes(r.block, int(r.len)); len(items) > 0; index++ {
			_, rest, err := snapshot.Item(items, t.field.ItemSize)
			if err != nil {
				return err
			}
			fn(id, index, items[:len(items)-len(rest)])
			items = rest
		}
	}
	return nil
}

// load implements entry.Field.Load.
func (b *Buffer) load(src []byte, _ bool, p unsafe.Pointer, a *memory.Arena, _ int64) error {
	t := b.runs
	if t.field.Has(p) {
		t.clear(p, a)
	}
	var run *bytesRef
	var last Run
	n := 0
	// The key of a record has the size of a span.
	err := eachStoredRow(src, t.field.ItemSize, func(key, record []byte) error {
		id, index := int64(binary.LittleEndian.Uint64(key)), int64(binary.LittleEndian.Uint64(key[8:]))
		if index == 0 && (n == 0 || id > last.ID) && id < math.MaxInt64 {
			run, last = (*bytesRef)(unsafe.Add(t.insertIn(p, a, n, window.Span{Start: id, End: id + 1}), spanSize)), Run{ID: id}
			n++
		}
		if n == 0 || last != (Run{id, index}) {
			return fmt.Errorf("record %d of run %d is out of order", index, id)
		}
		last.Records++
		return b.appendRecord(run, a, record)
	})
	if err == nil {
		return nil
	}
	if t.field.Has(p) {
		t.clear(p, a)
	}
	return fmt.Errorf("records of windows: %w", err)
}

// Buffers implements all methods of Contents except Emit, for the inputs of an operator.
type Buffers []*Buffer

// Init implements Contents.
func (bs Buffers) Init(row int, id int64) {
	for _, b := range bs {
		*b.write(row) = Run{ID: id}
	}
}

// Merge implements Contents.
func (bs Buffers) Merge(row int) error {
	for _, b := range bs {
		if err := b.merge(row); err != nil {
			return err
		}
	}
	return nil
}

// Release implements Contents.
func (bs Buffers) Release(i, j int) {
	for _, b := range bs {
		b.release(i, j)
	}
}
