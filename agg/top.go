package agg

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/accformat"
)

// TopN keeps the n records with the greatest scores, encoded by c. The result is in descending
// order of score; among equal scores the earlier record comes first. Records whose score is NaN are
// skipped and counted. There is no result if no other record was added. If c cannot decode a kept
// record, Result panics, which fails the task. A restore converts the records of an older T as
// codec.Resolve describes, and keeps their scores. It accepts another n.
//
// Prefer [Top], whose result does not depend on the order of arrival, unless you need your own codec.
func TopN[T any](n int, score func(T) float64, c codec.Codec[T]) Aggregator[T, []byte, []T] {
	t := &topN[T]{n: n, score: score, codec: newRecordCodec(c)}
	if n < 1 {
		t.err = fmt.Errorf("top %d: it must be at least 1", n)
	}
	return t
}

// The accumulator of TopN is empty, or holds the number of skipped records (uint64) followed by the
// entries in descending order of score. An entry is the score (float64), the length (uint32) and
// the encoded record. The length has revisedBit set if the codec is revised.
const (
	topHeader   = 8
	entryHeader = 12
	revisedBit  = 1 << 31
)

type topN[T any] struct {
	n     int
	score func(T) float64
	codec recordCodec[T]
	err   error
}

func (t *topN[T]) Err() error { return t.err }

func (*topN[T]) Init(acc *[]byte) { *acc = (*acc)[:0] }

func (t *topN[T]) Add(acc *[]byte, in T) error {
	b, err := t.withHeader(*acc)
	if err != nil {
		return err
	}
	score := t.score(in)
	if score != score {
		setU64(b, 0, u64(b, 0)+1)
		*acc = b
		return nil
	}
	at, ok := t.insertOffset(b, score)
	if !ok {
		*acc = b
		return nil
	}
	end := len(b)
	b = append(b, make([]byte, entryHeader)...)
	if b, err = t.codec.Append(b, in); err != nil {
		return fmt.Errorf("top %d: %w", t.n, err)
	}
	setF64(b, end, score)
	t.setLength(b[end:])
	*acc = t.trim(rotate(b, at, end))
	return nil
}

// setLength writes the length of the record into the entry that fills e.
func (t *topN[T]) setLength(e []byte) {
	length := accformat.LengthUpTo(len(e)-entryHeader, revisedBit-1)
	if t.codec.revised() {
		length |= revisedBit
	}
	binary.LittleEndian.PutUint32(e[8:], length)
}

// withHeader validates an accumulator and adds the header if it is empty.
func (t *topN[T]) withHeader(b []byte) ([]byte, error) {
	if len(b) == 0 {
		return append(b, make([]byte, topHeader)...), nil
	}
	if !validTop(b) {
		return nil, accformat.ErrTop
	}
	return b, nil
}

func validTop(b []byte) bool {
	if len(b) < topHeader {
		return len(b) == 0
	}
	for b = b[topHeader:]; len(b) > 0; {
		if len(b) < entryHeader || uint64(len(b)-entryHeader) < uint64(binary.LittleEndian.Uint32(b[8:])&^revisedBit) {
			return false
		}
		b = b[entrySize(b, 0):]
	}
	return true
}

// entrySize is the size of the entry at an offset.
func entrySize(b []byte, at int) int {
	return entryHeader + int(binary.LittleEndian.Uint32(b[at+8:])&^revisedBit)
}

// insertOffset returns the offset at which to insert an entry with the score, or false if the entry
// is not among the first n.
func (t *topN[T]) insertOffset(b []byte, score float64) (at int, ok bool) {
	at = topHeader
	for i := 0; i < t.n; i++ {
		if at == len(b) || f64(b, at) < score {
			return at, true
		}
		at += entrySize(b, at)
	}
	return 0, false
}

// rotate moves b[end:] in front of b[at:end].
func rotate(b []byte, at, end int) []byte {
	slices.Reverse(b[at:end])
	slices.Reverse(b[end:])
	slices.Reverse(b[at:])
	return b
}

// trim drops all entries after the first n.
func (t *topN[T]) trim(b []byte) []byte {
	at := topHeader
	for i := 0; i < t.n && at < len(b); i++ {
		at += entrySize(b, at)
	}
	return b[:at]
}

func (t *topN[T]) Merge(acc, other *[]byte) error {
	o := *other
	if !validTop(o) {
		return accformat.ErrTop
	}
	if len(o) == 0 {
		return nil
	}
	b, err := t.withHeader(*acc)
	if err != nil {
		return err
	}
	setU64(b, 0, u64(b, 0)+u64(o, 0))
	for from := topHeader; from < len(o); from += entrySize(o, from) {
		at, ok := t.insertOffset(b, f64(o, from))
		if !ok {
			break
		}
		end := len(b)
		b = append(b, o[from:from+entrySize(o, from)]...)
		b = t.trim(rotate(b, at, end))
	}
	*acc = b
	return nil
}

func (t *topN[T]) Result(acc *[]byte) ([]T, bool) {
	b := *acc
	if !validTop(b) {
		panic(unreadable(t.Kind(), accformat.ErrTop))
	}
	if len(b) <= topHeader {
		return nil, false
	}
	var out []T
	for at := topHeader; at < len(b) && len(out) < t.n; at += entrySize(b, at) {
		revised := binary.LittleEndian.Uint32(b[at+8:])&revisedBit != 0
		v, err := t.codec.decode(b[at+entryHeader:at+entrySize(b, at)], revised)
		if err != nil {
			panic(unreadable(t.Kind(), err))
		}
		out = append(out, v)
	}
	return out, true
}

func (*topN[T]) Skipped(acc *[]byte) int64 {
	if len(*acc) < topHeader {
		return 0
	}
	return int64(min(u64(*acc, 0), math.MaxInt64))
}

func (t *topN[T]) Kind() string {
	return fmt.Sprintf("top(%d,%s)", t.n, t.codec.id())
}
