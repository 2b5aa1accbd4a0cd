// Package windowtest has the record, the operators and the random windows that the tests of windows share. Each
// result lists the ids of its records, so that a test sees which records a window had.
package windowtest

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/window"
)

// Record is the record of all tests of windows. In an operator with two inputs, the odd ids are the second input.
type Record struct {
	Key     string
	ID, Gap int64
}

// KeyOf returns the key of a record.
func KeyOf(r Record) string { return r.Key }

// GapOf returns the gap of the session that a record begins.
func GapOf(r Record) time.Duration { return time.Duration(r.Gap) * time.Millisecond }

// IDSet aggregates ids below 256 in a fixed accumulator. It counts them, so that an id that is
// added twice shows.
type IDSet struct{}

// IDBits is the accumulator of IDSet.
type IDBits struct {
	Bits [4]uint64
	N    int64
}

// Init implements agg.Aggregator.
func (IDSet) Init(*IDBits) {}

// Kind implements agg.Aggregator.
func (IDSet) Kind() string { return "id-set" }

// Add implements agg.Aggregator.
func (IDSet) Add(a *IDBits, r Record) error {
	a.Bits[r.ID/64] |= 1 << (r.ID % 64)
	a.N++
	return nil
}

// Merge implements agg.Aggregator.
func (IDSet) Merge(a, b *IDBits) error {
	for i, bits := range b.Bits {
		a.Bits[i] |= bits
	}
	a.N += b.N
	return nil
}

// Result implements agg.Aggregator.
func (IDSet) Result(a *IDBits) (ids []int64, ok bool) {
	for id := range int64(256) {
		if a.Bits[id/64]&(1<<(id%64)) != 0 {
			ids = append(ids, id)
		}
	}
	if int64(len(ids)) != a.N {
		ids = append(ids, -a.N)
	}
	return ids, true
}

// IDList aggregates ids in a flat accumulator. Merge adopts the other accumulator if it can.
type IDList struct{}

// Init implements agg.Aggregator.
func (IDList) Init(*[]byte) {}

// Kind implements agg.Aggregator.
func (IDList) Kind() string { return "id-list" }

// Add implements agg.Aggregator.
func (IDList) Add(a *[]byte, r Record) error {
	*a = binary.LittleEndian.AppendUint64(*a, uint64(r.ID))
	return nil
}

// Merge implements agg.Aggregator.
func (IDList) Merge(a, b *[]byte) error {
	if len(*a) == 0 {
		*a = *b
	} else {
		*a = append(*a, *b...)
	}
	return nil
}

// Result implements agg.Aggregator.
func (IDList) Result(a *[]byte) (ids []int64, ok bool) {
	for b := range slices.Chunk(*a, 8) {
		ids = append(ids, int64(binary.LittleEndian.Uint64(b)))
	}
	return ids, true
}

// Result formats a result as "key[start,end)[ids]", without the bounds of window.Forever.
func Result(key string, w window.Span, ids []int64) string {
	if w == window.Forever() {
		return fmt.Sprintf("%s%v", key, ids)
	}
	return fmt.Sprintf("%s[%d,%d)%v", key, w.Start, w.End, ids)
}

// SortedResult is Result with the ids in ascending order.
func SortedResult(key string, w window.Span, ids []int64) string {
	return Result(key, w, slices.Sorted(slices.Values(ids)))
}

// IDsOf returns the ids of the records.
func IDsOf(records []Record) (ids []int64) {
	for _, r := range records {
		ids = append(ids, r.ID)
	}
	return ids
}
