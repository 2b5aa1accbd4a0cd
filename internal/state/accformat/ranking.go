package accformat

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// Ranking is the accumulator of agg.Top and agg.TopFunc. The lowest rank comes first,
// so a record that does not enter a full list is compared with one entry.
type Ranking []byte

const (
	// The header is the number of skipped records (uint64) and the number of entries (uint32).
	rankHeader = 12
	// An entry begins with the lengths of its score and of its record (uint32 each).
	rankEntryHeader = 8
)

// ErrTop reports a corrupt ranking, or a corrupt accumulator of agg.TopN.
var ErrTop = errors.New("the accumulator is not a valid top-N list")

// RankEntry is a view of an entry.
type RankEntry struct{ Score, Record []byte }

// Contender is a record that may enter a Ranking.
type Contender interface {
	// Outranks reports whether the record ranks above a stored record with the same score.
	Outranks(record []byte) (bool, error)
}

// OpenRanking adds the header to an empty accumulator.
func OpenRanking(b []byte) (Ranking, error) {
	if len(b) == 0 {
		var header [rankHeader]byte
		return append(b, header[:]...), nil
	}
	if len(b) < rankHeader {
		return nil, ErrTop
	}
	return b, nil
}

// Skipped returns the number of records that had no score.
func (l Ranking) Skipped() int64 {
	if len(l) < rankHeader {
		return 0
	}
	return int64(min(binary.LittleEndian.Uint64(l), math.MaxInt64))
}

// Skip adds to the number of skipped records.
func (l Ranking) Skip(n int64) {
	binary.LittleEndian.PutUint64(l, binary.LittleEndian.Uint64(l)+uint64(n))
}

func (l Ranking) count() int { return int(binary.LittleEndian.Uint32(l[8:])) }

// entry returns the entry at an offset and the offset of the next entry.
func (l Ranking) entry(at int) (e RankEntry, next int, err error) {
	if len(l)-at < rankEntryHeader {
		return e, 0, ErrTop
	}
	score, record := uint64(binary.LittleEndian.Uint32(l[at:])), uint64(binary.LittleEndian.Uint32(l[at+4:]))
	at += rankEntryHeader
	if score+record > uint64(len(l)-at) {
		return e, 0, ErrTop
	}
	middle, next := at+int(score), at+int(score+record)
	return RankEntry{l[at:middle], l[middle:next]}, next, nil
}

// Entries returns all entries, the highest rank first.
func (l Ranking) Entries() ([]RankEntry, error) {
	if len(l) == 0 {
		return nil, nil
	}
	if len(l) < rankHeader || uint(l.count()) > uint(len(l)/rankEntryHeader) {
		return nil, ErrTop
	}
	all, at := make([]RankEntry, l.count()), rankHeader
	for i := len(all) - 1; i >= 0; i-- {
		var err error
		if all[i], at, err = l.entry(at); err != nil {
			return nil, err
		}
	}
	if at != len(l) {
		return nil, ErrTop
	}
	return all, nil
}

// Position returns the offset at which to insert a record, or false if the record is not among the
// n highest or there is an error. It is a binary search, because a comparison may decode a record.
func (l Ranking) Position(n int, score []byte, c Contender) (at int, ok bool, err error) {
	// The record outranks the entries before the index low, which end at the offset at. It does not
	// outrank those from the index high on.
	low, high, full := 0, l.count(), l.count() >= n
	for at = rankHeader; low < high; {
		probe := low + (high-low)/2
		if full && low == 0 {
			probe = 0
		}
		e, next := RankEntry{}, at
		for range probe - low + 1 {
			if e, next, err = l.entry(next); err != nil {
				return 0, false, err
			}
		}
		order := bytes.Compare(score, e.Score)
		above := order > 0
		if order == 0 {
			if above, err = c.Outranks(e.Record); err != nil {
				return 0, false, err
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

// Insert adds an entry at an offset that Position has returned. From a full list it first removes
// the lowest entry, so that the list needs no spare capacity.
func (l Ranking) Insert(n, at int, score, record []byte) Ranking {
	if l.count() >= n {
		_, next, _ := l.entry(rankHeader) // Position has read this entry.
		l, at = append(l[:rankHeader], l[next:]...), at-(next-rankHeader)
	} else {
		binary.LittleEndian.PutUint32(l[8:], uint32(l.count()+1))
	}
	size, end := rankEntryHeader+len(score)+len(record), len(l)
	l = slices.Grow(l, size)[:end+size]
	copy(l[at+size:], l[at:end])
	binary.LittleEndian.PutUint32(l[at:], Length(len(score)))
	binary.LittleEndian.PutUint32(l[at+4:], Length(len(record)))
	copy(l[at+rankEntryHeader:], score)
	copy(l[at+rankEntryHeader+len(score):], record)
	return l
}
