package stage

import (
	"math"
	"unsafe"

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
type partialTable[K comparable, Acc any] struct {
	windows window.Assigner
	init    func(*Acc)
	// flat is true if Acc is a []byte.
	flat bool
	// fired is the time up to which windows may have fired at a consumer.
	fired int64
	// recent holds the last two slices that were found to end after fired, or empty spans.
	recent [2]window.Span

	// slots is an open-addressing index. A slot holds a row plus one, so 0 stands for noRow.
	slots    *[1 << 16]uint16
	keys     []K
	hashes   []uint32
	partials []Partial[Acc]
	// times holds the latest event time of each row, which also identifies the row's slice.
	times []int64
	// slotOf and sizes hold the slot of each row and the measured size of its flat accumulator.
	slotOf []uint16
	sizes  []int
	bytes  int
}

func (t *partialTable[K, Acc]) advance(watermark int64) {
	t.fired, t.recent = max(t.fired, watermark), [2]window.Span{}
}

// step returns the number of records to add between two checks of the bounds.
func (t *partialTable[K, Acc]) step() int {
	if t.flat || unsafe.Sizeof(t.partials[0]) > maxPartialBytes/batchMax {
		return 64
	}
	return batchMax
}

// findRows stores the row of each record, which it adds if necessary. It returns the number of records
// that get noRow because they must travel unchanged.
func (t *partialTable[K, Acc]) findRows(keys []K, hashes []uint32, times []int64, rows []uint16) (skipped int) {
	if t.slots == nil {
		t.slots = new([1 << 16]uint16)
	}
	for i := 0; ; i++ {
		if i = t.findKnown(keys, hashes, times, rows, i); i == len(keys) {
			return skipped
		}
		if rows[i] = t.find(keys[i], hashes[i], times[i]); rows[i] == noRow {
			skipped++
		}
	}
}

// findKnown handles the records from i on that are in the most recent slice and whose row is in their
// first slot. It returns the first other record. Its loop keeps its variables in registers.
func (t *partialTable[K, Acc]) findKnown(keys []K, hashes []uint32, times []int64, rows []uint16, i int) int {
	hashes, times, rows = hashes[:len(keys)], times[:len(keys)], rows[:len(keys)]
	start, length := t.recent[0].Start, uint64(t.recent[0].End-t.recent[0].Start)
	slots, known, knownTimes, offset := t.slots, t.keys, t.times[:len(t.keys)], slotOffset(start)
	for ; uint(i) < uint(len(keys)); i++ {
		row := slots[uint16(hashes[i])+offset] - 1
		if uint64(times[i]-start) >= length || int(row) >= len(known) || uint64(knownTimes[row]-start) >= length || known[row] != keys[i] {
			break
		}
		rows[i] = row
	}
	return i
}

// slotOffset separates the slots of one key in different slices.
func slotOffset(start int64) uint16 { return uint16(uint64(start) * 0x9E3779B97F4A7C15 >> 48) }

func within(s window.Span, ts int64) bool { return s.Start <= ts && ts < s.End }

func (t *partialTable[K, Acc]) find(key K, hash uint32, ts int64) (row uint16) {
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
	slot := uint16(hash) + slotOffset(slice.Start)
	for probes := 1; t.slots[slot] != 0; slot, probes = slot+1, probes+1 {
		if row = t.slots[slot] - 1; t.keys[row] == key && within(slice, t.times[row]) {
			return row
		}
		if probes == maxProbes {
			break
		}
	}
	row = uint16(len(t.keys))
	t.slots[slot] = row + 1
	t.keys = append(t.keys, key)
	t.hashes = append(t.hashes, hash)
	t.times = append(t.times, ts)
	t.slotOf = append(t.slotOf, slot)
	t.partials = append(t.partials, Partial[Acc]{})
	t.bytes += int(unsafe.Sizeof(t.partials[0]))
	t.init(&t.partials[row].Acc)
	return row
}

// measure updates bytes after records have been added to the rows.
func (t *partialTable[K, Acc]) measure(rows []uint16) {
	if !t.flat {
		return
	}
	t.sizes = append(t.sizes, make([]int, len(t.keys)-len(t.sizes))...)
	for _, row := range rows {
		if row != noRow {
			size := cap(*(*[]byte)(unsafe.Pointer(&t.partials[row].Acc)))
			t.bytes, t.sizes[row] = t.bytes+size-t.sizes[row], size
		}
	}
}

// reset removes all rows. The bytes of flat accumulators belong to the consumers.
func (t *partialTable[K, Acc]) reset() {
	for _, slot := range t.slotOf {
		t.slots[slot] = 0
	}
	clear(t.keys)
	clear(t.partials)
	t.keys, t.hashes, t.partials, t.times = t.keys[:0], t.hashes[:0], t.partials[:0], t.times[:0]
	t.slotOf, t.sizes, t.bytes = t.slotOf[:0], t.sizes[:0], 0
}
