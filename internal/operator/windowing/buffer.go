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
//
// The records of a row are those of all runs with an id from the row's Run.ID up to the end of its span.
// A row has several runs if it has spilled or was merged with a large row. Within a row, the records on disk
// precede those in memory.
type Buffer struct {
	windows *Table
	// offset is that of the input's Run in the accumulators of windows.
	offset uintptr
	// runs has a row for each run with records. Its span starts at the id, and its bytes are the
	// records as items of a snapshot. The bytes are only appended to, so a pending snapshot needs
	// no copy.
	runs    *Table
	loading bufferLoad
}

const recordKeySize = 16

// maxCopied is the size in bytes up to which a merge copies a run.
const maxCopied = 4 << 10

// maxRunBytes keeps the length of a run within a bytesRef, and within an int on any platform.
const maxRunBytes = math.MaxInt32 / 2

func newBuffer(name string, windows *Table, input int) *Buffer {
	t := &Table{cur: windows.cur, rowSize: spanSize + unsafe.Sizeof(bytesRef{}), inline: true}
	b := &Buffer{windows: windows, offset: uintptr(input) * unsafe.Sizeof(Run{}), runs: t}
	t.field = &entry.Field{
		Name: name, Key: codec.Format{ID: "struct", Version: 1, Schema: "struct{Run int64; Index int64}", Size: recordKeySize},
		Size: headSize + t.rowSize, Append: b.appendField, Load: b.load, Clear: t.clear,
		Collection: &entry.Collection{Shape: entry.Runs, Write: b.writeRecords, Extend: b.extend, Bytes: b.size},
	}
	return b
}

func (b *Buffer) read(row int) Run   { return *(*Run)(unsafe.Add(b.windows.Read(row), b.offset)) }
func (b *Buffer) write(row int) *Run { return (*Run)(unsafe.Add(b.windows.Write(row), b.offset)) }

// ids returns the range of the ids of the runs in the rows from i to j-1.
func (b *Buffer) ids(i, j int) (first, end int64) { return b.read(i).ID, b.windows.span(j - 1).End }

// find returns the range of the indexes in runs for the rows from i to j-1.
func (b *Buffer) find(i, j int) (from, to int) {
	first, end := b.ids(i, j)
	return b.runs.search(first), b.runs.search(end)
}

// Exceeds reports whether the encoded records of the rows from i to j-1 take more than limit bytes.
func (b *Buffer) Exceeds(i, j, limit int) bool {
	for ; i < j && limit >= 0; i++ {
		b.eachOfRow(i, func(record []byte) bool {
			limit -= len(record) + 1
			return limit >= 0
		})
	}
	return limit < 0
}

// spilled returns the number of the current key's records that are on disk.
func (b *Buffer) spilled() int { return b.runs.field.Spilled(b.runs.cur.P) }

// onDisk iterates over the rows on disk that hold the records of the rows from i to j-1.
func (b *Buffer) onDisk(i, j int) entry.Rows {
	first, end := b.ids(i, j)
	return b.runs.field.Spill.Rows(b.runs.cur.P, entry.AppendLabel(nil, first), entry.AppendLabel(nil, end))
}

// Count returns the number of records in the rows from i to j-1.
func (b *Buffer) Count(i, j int) (n int) {
	for ; i < j; i++ {
		n += int(b.read(i).Records)
	}
	return n
}

// each calls fn with the encoded records of the rows from i to j-1, until fn returns false. It fails if it
// finds more or fewer records than a row counts.
func (b *Buffer) each(i, j int, fn func(record []byte) bool) error {
	for ; i < j; i++ {
		want, found, more := b.read(i).Records, int64(0), true
		b.eachOfRow(i, func(record []byte) bool {
			found++
			more = found > want || fn(record)
			return more
		})
		if !more {
			break
		}
		if found != want {
			return fmt.Errorf("the state holds %d records of the window instead of %d", found, want)
		}
	}
	return nil
}

func (b *Buffer) eachOfRow(row int, fn func(record []byte) bool) {
	f := b.runs.field
	if b.spilled() > 0 {
		for rows := b.onDisk(row, row+1); rows.Next(); {
			for _, rest := snapshot.OpenPiece(rows.Row().Piece); len(rest) > 0; {
				var e snapshot.Element
				if e, rest = f.Spill.Cut(rest); !fn(e.Value) {
					return
				}
			}
		}
	}
	for i, end := b.find(row, row+1); i < end; i++ {
		for rest := b.runs.ReadBytes(i); len(rest) > 0; {
			var record []byte
			if record, rest, _ = snapshot.Item(rest, f.ItemSize); !fn(record) { // appendRecord wrote the items.
				return
			}
		}
	}
}

// open returns the last run of a row for an append. It creates a run if the row has none in memory.
func (b *Buffer) open(row int) *bytesRef {
	id, end := b.ids(row, row+1)
	i := b.runs.search(end) - 1
	if i < 0 || b.runs.span(i).Start < id {
		if i++; b.spilled() > 0 {
			id = end - 1 // No run of the row on disk has a higher id.
		}
		b.runs.insert(i, window.Span{Start: id, End: id + 1})
	}
	return (*bytesRef)(b.runs.Write(i))
}

func (b *Buffer) add(row int, record []byte) error {
	b.write(row).Records++
	err := b.appendRecord(b.open(row), b.runs.cur.Arena, record)
	b.runs.field.Grown(b.runs.cur.P)
	return err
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
		return fmt.Errorf("the records of one key and window exceed %d bytes; use the lsm backend, stream.Aggregate, shorter windows or more keys", maxRunBytes)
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
	if run.Records += later.Records; b.spilled() > 0 {
		b.runs.field.Spill.Flush(b.runs.cur.P) // The next row may have records on disk.
		return nil
	}
	i, end := b.find(row+1, row+2)
	if end != i+1 || len(b.runs.ReadBytes(i)) > maxCopied {
		return nil
	}
	records, a := b.runs.ReadBytes(i), b.runs.cur.Arena
	r := b.open(row)
	if err := r.reserve(a, len(records)); err != nil {
		return err
	}
	r.len = uint32(len(append(r.bytes(a), records...)))
	b.release(row+1, row+2)
	return nil
}

// release removes the runs of the rows from i to j-1.
func (b *Buffer) release(i, j int) {
	if b.runs.remove(b.find(i, j)); b.spilled() == 0 {
		return
	}
	disk, p := b.runs.field.Spill, b.runs.cur.P
	if j-i == b.windows.len() {
		disk.Clear(p)
	}
	for rows := b.onDisk(i, j); rows.Next(); {
		disk.Replace(p, rows.Row(), nil)
	}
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
