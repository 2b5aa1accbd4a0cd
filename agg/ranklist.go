package agg

import (
	"bytes"
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"unsafe"
)

// rankList is the accumulator of Top and TopFunc; see docs/internals/format/aggregates.md. The lowest rank
// comes first, so a record that does not enter a full list is compared with one entry.
type rankList []byte

const (
	// The header is the number of skipped records (uint64) and the number of entries (uint32).
	rankHeader = 12
	// An entry begins with the lengths of its score and of its record (uint32 each).
	rankEntryHeader = 8
)

// rankEntry is a view of an entry.
type rankEntry struct{ score, record []byte }

// contender is a record that may enter a rankList.
type contender interface {
	// outranks reports whether the record ranks above a stored record with the same score.
	outranks(record []byte) (bool, error)
}

// openRankList adds the header to an empty accumulator.
func openRankList(b []byte) (rankList, error) {
	if len(b) == 0 {
		var header [rankHeader]byte
		return append(b, header[:]...), nil
	}
	if len(b) < rankHeader {
		return nil, errTop
	}
	return b, nil
}

func (l rankList) skipped() int64 {
	if len(l) < rankHeader {
		return 0
	}
	return int64(min(u64(l, 0), math.MaxInt64))
}

func (l rankList) skip(n int64) { setU64(l, 0, u64(l, 0)+uint64(n)) }
func (l rankList) count() int   { return int(binary.LittleEndian.Uint32(l[8:])) }

// entry returns the entry at an offset and the offset of the next entry.
func (l rankList) entry(at int) (e rankEntry, next int, err error) {
	if len(l)-at < rankEntryHeader {
		return e, 0, errTop
	}
	score, record := uint64(binary.LittleEndian.Uint32(l[at:])), uint64(binary.LittleEndian.Uint32(l[at+4:]))
	if at += rankEntryHeader; score+record > uint64(len(l)-at) {
		return e, 0, errTop
	}
	middle, next := at+int(score), at+int(score+record)
	return rankEntry{l[at:middle], l[middle:next]}, next, nil
}

// entries returns all entries, the highest rank first.
func (l rankList) entries() ([]rankEntry, error) {
	if len(l) == 0 {
		return nil, nil
	}
	if len(l) < rankHeader || uint(l.count()) > uint(len(l)/rankEntryHeader) {
		return nil, errTop
	}
	all, at := make([]rankEntry, l.count()), rankHeader
	for i := len(all) - 1; i >= 0; i-- {
		var err error
		if all[i], at, err = l.entry(at); err != nil {
			return nil, err
		}
	}
	if at != len(l) {
		return nil, errTop
	}
	return all, nil
}

// position returns the offset at which to insert a record, or false if the record is not among the
// n highest or there is an error. It is a binary search, because a comparison may decode a record.
func (l rankList) position(n int, score []byte, c contender) (at int, ok bool, err error) {
	// The record outranks the entries before the index low, which end at the offset at. It does not
	// outrank those from the index high on.
	low, high, full := 0, l.count(), l.count() >= n
	for at = rankHeader; low < high; {
		probe := low + (high-low)/2
		if full && low == 0 {
			probe = 0
		}
		e, next := rankEntry{}, at
		for range probe - low + 1 {
			if e, next, err = l.entry(next); err != nil {
				return 0, false, err
			}
		}
		order := bytes.Compare(score, e.score)
		above := order > 0
		if order == 0 {
			if above, err = c.outranks(e.record); err != nil {
				return 0, false, unreadable("top", err)
			}
		}
		if above {
			low, at = probe+1, next
		} else {
			high = probe
		}
	}
	return at, !full || low > 0, nil
}

// insert adds an entry at an offset that position has returned. From a full list it first removes
// the lowest entry, so that the list needs no spare capacity.
func (l rankList) insert(n, at int, score, record []byte) rankList {
	if l.count() >= n {
		_, next, _ := l.entry(rankHeader) // position has read this entry.
		l, at = append(l[:rankHeader], l[next:]...), at-(next-rankHeader)
	} else {
		binary.LittleEndian.PutUint32(l[8:], uint32(l.count()+1))
	}
	size, end := rankEntryHeader+len(score)+len(record), len(l)
	l = slices.Grow(l, size)[:end+size]
	copy(l[at+size:], l[at:end])
	binary.LittleEndian.PutUint32(l[at:], uint32(len(score)))
	binary.LittleEndian.PutUint32(l[at+4:], uint32(len(record)))
	copy(l[at+rankEntryHeader:], score)
	copy(l[at+rankEntryHeader+len(score):], record)
	return l
}

// scoreName names the encoding of the scores of an ordered kind.
func scoreName(k reflect.Kind) string {
	switch {
	case k <= reflect.Int64:
		return "int"
	case k <= reflect.Uintptr:
		return "uint"
	case k <= reflect.Float64:
		return "float"
	}
	return "string"
}

// appendScore appends the score at p so that the order of the bytes is the order of the scores.
func appendScore(dst []byte, k reflect.Kind, p unsafe.Pointer) []byte {
	const sign = 1 << 63
	var u uint64
	switch k {
	case reflect.String:
		return append(dst, *(*string)(p)...)
	case reflect.Int:
		u = uint64(*(*int)(p)) ^ sign
	case reflect.Int8:
		u = uint64(*(*int8)(p)) ^ sign
	case reflect.Int16:
		u = uint64(*(*int16)(p)) ^ sign
	case reflect.Int32:
		u = uint64(*(*int32)(p)) ^ sign
	case reflect.Int64:
		u = uint64(*(*int64)(p)) ^ sign
	case reflect.Uint, reflect.Uintptr:
		u = uint64(*(*uint)(p))
	case reflect.Uint8:
		u = uint64(*(*uint8)(p))
	case reflect.Uint16:
		u = uint64(*(*uint16)(p))
	case reflect.Uint32:
		u = uint64(*(*uint32)(p))
	case reflect.Uint64:
		u = *(*uint64)(p)
	case reflect.Float32:
		u = orderedBits(float64(*(*float32)(p)))
	default:
		u = orderedBits(*(*float64)(p))
	}
	return binary.BigEndian.AppendUint64(dst, u)
}

// orderedBits maps a number to an integer with the same order. Both zeros are equal.
func orderedBits(f float64) uint64 {
	if f < 0 {
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | 1<<63
}
