package stage

import (
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/window"
)

const (
	// A table is sent when it reaches one of these bounds. One step may exceed them.
	maxPartials     = 1 << 14
	maxPartialBytes = 1 << 20
	// maxProbes bounds the search for a row. After that the key gets another row, so colliding keys
	// and NaN are aggregated less but cost no more.
	maxProbes = 4
	noRow     = math.MaxUint16
)

// partialTable holds the partial aggregates of a writer in columns, in the order of their first records.
type partialTable struct {
	windows windowkind.Assigner
	init    func(acc erased.Ref)
	// flat is true if the accumulator is a []byte.
	flat bool
	// fired is the time up to which windows may have fired at a consumer.
	fired int64
	// recent holds the last two slices that were found to end after fired, or empty spans.
	recent [2]window.Span

	// slots is an open-addressing index. A slot holds a row plus one, so 0 stands for noRow.
	slots *[1 << 16]uint16
	// rows holds a Partial per row. The time of a row is its latest, which also identifies the row's slice.
	rows Rows
	// zero points to a zero Partial.
	zero erased.Ref
	// slotOf and sizes hold the slot of each row and the measured size of its flat accumulator.
	slotOf []uint16
	sizes  []int
	bytes  int
}

func (t *partialTable) advance(watermark int64) {
	t.fired = max(t.fired, watermark)
	t.recent = [2]window.Span{} // The windows of these slices may fire now.
}

// step returns the number of records to add between two checks of the bounds.
func (t *partialTable) step() int {
	// A full batch of accumulators that grow, or that are this large, could exceed maxPartialBytes by itself.
	if t.flat || t.rows.Layout.Records.Size > maxPartialBytes/batchMax {
		return 64
	}
	return batchMax
}

// findRows stores the row of each record, which it adds if necessary. It returns the number of records
// that get noRow because they must travel unchanged.
func findRows[K comparable](t *partialTable, keyColumn erased.Slice, hashes []uint32, times []int64, rows []uint16) (skipped int) {
	if t.slots == nil {
		t.slots = new([1 << 16]uint16)
	}
	keys := erased.Values[K](keyColumn)
	for i := 0; ; i++ {
		if i = findKnown(t, keys, hashes, times, rows, i); i == len(keys) {
			return skipped
		}
		rows[i] = findRow(t, keys[i], hashes[i], times[i])
		if rows[i] == noRow {
			skipped++
		}
	}
}

// findKnown handles the records from i on that are in the most recent slice and whose row is in their
// first slot. It returns the first other record. Its loop keeps its variables in registers.
func findKnown[K comparable](t *partialTable, keys []K, hashes []uint32, times []int64, rows []uint16, i int) int {
	hashes = hashes[:len(keys)]
	times = times[:len(keys)]
	rows = rows[:len(keys)]
	start := t.recent[0].Start
	length := uint64(t.recent[0].End - t.recent[0].Start)
	slots := t.slots
	known := erased.Values[K](t.rows.Keys)
	knownTimes := t.rows.Times[:t.rows.Keys.Len]
	offset := slotOffset(start)
	for ; uint(i) < uint(len(keys)); i++ {
		row := slots[uint16(hashes[i])+offset] - 1
		// An unsigned comparison tests both ends of the slice at once. An empty slot has given noRow, which is beyond
		// all rows.
		if uint64(times[i]-start) >= length || int(row) >= len(known) {
			break
		}
		// The slot may hold the row of another slice or of another key.
		if uint64(knownTimes[row]-start) >= length || known[row] != keys[i] {
			break
		}
		rows[i] = row
	}
	return i
}

// slotOffset separates the slots of one key in different slices.
func slotOffset(start int64) uint16 { return uint16(uint64(start) * 0x9E3779B97F4A7C15 >> 48) }

func within(s window.Span, ts int64) bool { return s.Start <= ts && ts < s.End }

func findRow[K comparable](t *partialTable, key K, hash uint32, ts int64) (row uint16) {
	slice := t.recent[0]
	if !within(slice, ts) {
		if slice = t.recent[1]; !within(slice, ts) {
			var ok bool
			if slice, ok = t.windows.Slice(ts); !ok || slice.MaxTimestamp() <= t.fired {
				return noRow
			}
		}
		t.recent = [2]window.Span{slice, t.recent[0]}
	}
	keys := (*[]K)(unsafe.Pointer(&t.rows.Keys))
	slot := uint16(hash) + slotOffset(slice.Start)
	for probes := 1; t.slots[slot] != 0; slot, probes = slot+1, probes+1 {
		if row = t.slots[slot] - 1; (*keys)[row] == key && within(slice, t.rows.Times[row]) {
			return row
		}
		if probes == maxProbes {
			break
		}
	}
	*keys = append(*keys, key)
	return t.addRow(slot, hash, ts)
}

// addRow completes the row whose key has been appended.
func (t *partialTable) addRow(slot uint16, hash uint32, ts int64) uint16 {
	r := &t.rows
	row := r.Len()
	t.slots[slot] = uint16(row + 1)
	t.slotOf = append(t.slotOf, slot)
	r.Hashes = append(r.Hashes, hash)
	r.Times = append(r.Times, ts)
	r.Layout.Records.Append(&r.Vals, t.zero)
	t.bytes += int(r.Layout.Records.Size)
	t.init(r.PartialAcc(row))
	return uint16(row)
}

// measure updates bytes after records have been added to the rows.
func (t *partialTable) measure(rows []uint16) {
	if !t.flat {
		return
	}
	t.sizes = append(t.sizes, make([]int, t.rows.Len()-len(t.sizes))...)
	for _, row := range rows {
		if row != noRow {
			size := cap(*erased.As[[]byte](t.rows.PartialAcc(int(row))))
			t.bytes += size - t.sizes[row]
			t.sizes[row] = size
		}
	}
}

// reset removes all rows. The bytes of flat accumulators belong to the consumers.
func (t *partialTable) reset() {
	// Clearing only the used slots keeps the flush of a few rows cheap.
	for _, slot := range t.slotOf {
		t.slots[slot] = 0
	}
	t.rows.empty()
	t.slotOf = t.slotOf[:0]
	t.sizes = t.sizes[:0]
	t.bytes = 0
}
