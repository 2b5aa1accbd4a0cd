package general

import (
	"fmt"
	"math/bits"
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
// precede those in memory. A custom window has only the run with its Run.ID.
type Buffer struct {
	windows *Rows
	// offset is that of the input's Run in the accumulators of windows.
	offset uintptr
	// runs has a row for each run with records. Its span starts at the id, and its accumulator is a chain.
	runs    *Rows
	loading bufferLoad
	// lastSize is the size of the record that was added last.
	lastSize int
}

const recordKeySize = 16

// maxCopied is the size in bytes up to which a merge copies a run.
const maxCopied = 4 << 10

func newBuffer(name string, windows *Rows, input int) *Buffer {
	t := &Rows{cur: windows.cur, rowSize: spanSize + unsafe.Sizeof(chain{}), inline: true, chained: true}
	b := &Buffer{windows: windows, offset: uintptr(input) * unsafe.Sizeof(Run{}), runs: t}
	t.field = &entry.Field{
		Name: name, Key: codec.Format{ID: "struct", Version: 1, Schema: "struct{Run int64; Index int64}", Size: recordKeySize},
		Size: headSize + t.rowSize, Append: b.appendField, Load: b.load, Clear: t.clear,
		Collection: &entry.Collection{Shape: entry.Runs, Write: b.writeRecords, Extend: b.extend, Bytes: b.size},
	}
	t.enablePrefetch()
	t.field.Prefetch = b.prefetch
	return b
}

func (b *Buffer) read(row int) Run   { return *(*Run)(unsafe.Add(b.windows.Read(row), b.offset)) }
func (b *Buffer) write(row int) *Run { return (*Run)(unsafe.Add(b.windows.Write(row), b.offset)) }

// ids returns the range of the ids of the runs in the rows from i to j-1. The ids of custom windows do not ascend
// with the rows, so for these j must be i+1.
func (b *Buffer) ids(i, j int) (first, end int64) {
	first = b.read(i).ID
	return first, b.endOfIDs(first, b.windows.span(j-1))
}

// endOfIDs returns the end of the range of the ids of a row, given its Run.ID and its span.
func (b *Buffer) endOfIDs(id int64, w window.Span) int64 {
	if b.windows.custom {
		return id + 1
	}
	return w.End
}

// find returns the range of the indexes in runs for the rows from i to j-1.
func (b *Buffer) find(i, j int) (from, to int) {
	first, end := b.ids(i, j)
	return b.runs.search(first), b.runs.search(end)
}

// Exceeds reports whether the encoded records of the rows from i to j-1 take more than limit bytes.
func (b *Buffer) Exceeds(i, j, limit int) bool {
	for ; i < j && limit >= 0; i++ {
		b.eachOfRow(i, b.read(i).Records, func(record []byte) bool {
			limit -= len(record) + 1
			return limit >= 0
		})
	}
	return limit < 0
}

// tight reports whether the memory is a cache, in which unused room displaces other keys.
func (b *Buffer) tight() bool { return b.runs.field.Spill != nil }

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
		want := b.read(i).Records
		found, more := b.eachOfRow(i, want, fn)
		if !more {
			break
		}
		if found != want {
			return fmt.Errorf("the state holds %d records of the window instead of %d", found, want)
		}
	}
	return nil
}

// eachOfRow counts the records of a row and calls fn with the first n of them, until fn returns false.
func (b *Buffer) eachOfRow(row int, n int64, fn func(record []byte) bool) (found int64, more bool) {
	f := b.runs.field
	if b.spilled() > 0 {
		for rows := b.onDisk(row, row+1); rows.Next(); {
			for _, rest := snapshot.OpenPiece(rows.Row().Piece); len(rest) > 0; found++ {
				var e snapshot.Element
				if e, rest = f.Spill.Cut(rest); found < n && !fn(e.Value) {
					return found, false
				}
			}
		}
	}
	var room [usualBlocks]bytesRef
	v := b.runs.cur.Arena.View()
	for i, end := b.find(row, row+1); i < end; i++ {
		for _, block := range b.run(i).blocks(v, &room) {
			for rest := block.items(v); len(rest) > 0; found++ {
				var record []byte
				if record, rest, _ = snapshot.Item(rest, f.ItemSize); found < n && !fn(record) { // appendRecord wrote the items.
					return found, false
				}
			}
		}
	}
	return found, true
}

// run returns the records of a row of runs, for reading only.
func (b *Buffer) run(i int) *chain { return (*chain)(b.runs.Read(i)) }

// open returns the last run of a row, given the range of its ids. It creates a run if the row has none in memory.
func (b *Buffer) open(id, end int64) *chain {
	if r := b.runs.onlyRow(); r != nil && r.Start >= id && r.Start < end {
		return (*chain)(unsafe.Add(unsafe.Pointer(r), spanSize))
	}
	i := b.runs.search(end) - 1
	if i < 0 || b.runs.span(i).Start < id {
		i++
		if b.spilled() > 0 {
			id = end - 1 // No run of the row on disk has a higher id.
		}
		b.runs.insert(i, window.Span{Start: id, End: id + 1})
	}
	return (*chain)(b.runs.Write(i))
}

func (b *Buffer) add(row int, record []byte) error {
	w := b.windows.writableRow(row)
	run := (*Run)(unsafe.Add(w, spanSize+b.offset))
	run.Records++
	b.lastSize = len(record)
	err := b.appendRecord(b.open(run.ID, b.endOfIDs(run.ID, *(*window.Span)(w))), b.runs.cur.Arena, record)
	b.runs.field.Grown(b.runs.cur.P)
	return err
}

func (b *Buffer) appendRecord(c *chain, a *memory.Arena, record []byte) error {
	n, size := len(record), b.runs.field.ItemSize
	if size <= 0 {
		n += (bits.Len(uint(n)|1) + 6) / 7 // The length precedes the record as a uvarint.
	}
	to, err := c.extend(a, n, b.tight())
	if err == nil {
		snapshot.AppendItem(to[:0], size, record)
	}
	return err
}

// merge appends the records of the next row to those of a row.
func (b *Buffer) merge(row int) error {
	run, later := b.write(row), b.read(row+1)
	if run.Records == 0 {
		*run = later
		return nil
	}
	run.Records += later.Records
	if b.spilled() > 0 {
		b.runs.field.Spill.Flush(b.runs.cur.P) // The next row may have records on disk.
		return nil
	}
	i, end := b.find(row+1, row+2)
	if end != i+1 || b.run(i).bytes > maxCopied {
		return nil
	}
	records, a := *b.run(i), b.runs.cur.Arena
	to, err := b.open(b.ids(row, row+1)).extend(a, int(records.bytes), b.tight())
	if err != nil {
		return err
	}
	for _, block := range records.blocks(a.View(), new([usualBlocks]bytesRef)) {
		to = to[copy(to, block.items(a.View())):]
	}
	b.release(row+1, row+2)
	return nil
}

// release removes the runs of the rows from i to j-1.
func (b *Buffer) release(i, j int) {
	if j-i == b.windows.len() && b.spilled() > 0 {
		b.runs.field.Spill.Clear(b.runs.cur.P)
	}
	if !b.windows.custom {
		b.releaseRange(i, j)
		return
	}
	for ; i < j; i++ {
		b.releaseRange(i, i+1)
	}
}

// releaseRange is release for rows whose ids form one range.
func (b *Buffer) releaseRange(i, j int) {
	b.runs.remove(b.find(i, j))
	if b.spilled() == 0 {
		return
	}
	disk, p := b.runs.field.Spill, b.runs.cur.P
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
