package datagen

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// Split holds the indices From, From+Step, From+2·Step and so on, up to but excluding To. Next is
// the first index that has not been emitted.
type Split struct {
	// Number identifies the split within its sequence, starting at 0.
	Number         int64
	From, To, Step int64
	Next           int64
}

// SplitID returns the split's number.
func (s Split) SplitID() string { return strconv.FormatInt(s.Number, 10) }

// Position returns the read position in human-readable form.
func (s Split) Position() string { return "record " + strconv.FormatInt(s.Next, 10) }

// left returns the number of records that remain.
func (s Split) left() int64 {
	if s.Next >= s.To {
		return 0
	}
	return (s.To-s.Next-1)/s.Step + 1
}

// advance moves the position forward by k records. k must not exceed left().
func (s *Split) advance(k int64) {
	if k == s.left() {
		s.Next = s.To // the next index could overflow int64
		return
	}
	s.Next += k * s.Step
}

// Enumeration is the enumerator's state: the total number of splits, and the splits that are not
// assigned. It is empty before the splits are created.
type Enumeration struct {
	Splits  int64
	Pending []Split
}

// makeSplits divides a sequence of n records into splits for p subtasks.
func makeSplits(n int64, p int, interleave, single bool) []Split {
	count := int64(p)
	if single {
		count = 1
	}
	if n < 0 {
		n, interleave = math.MaxInt64, true
	}
	count = min(count, n)
	splits := make([]Split, 0, count)
	for i := range count {
		s := Split{Number: i, From: i, To: n, Step: count}
		if !interleave {
			size, rest := n/count, n%count
			s.From = i*size + min(i, rest)
			s.To, s.Step = s.From+size, 1
			if i < rest {
				s.To++
			}
		}
		s.Next = s.From
		splits = append(splits, s)
	}
	return splits
}

type splitCodec struct{}

func (splitCodec) Format() codec.Format { return codec.Format{ID: "weir.datagen.split", Version: 1} }

func (splitCodec) Append(dst []byte, s Split) ([]byte, error) { return appendSplit(dst, s), nil }

func (splitCodec) Decode(src []byte) (Split, error) {
	r := &varint.Reader{Rest: src}
	s := readSplit(r)
	if err := r.End(); err != nil {
		return Split{}, fmt.Errorf("datagen split: %w", err)
	}
	return s, nil
}

type enumerationCodec struct{}

func (enumerationCodec) Format() codec.Format {
	return codec.Format{ID: "weir.datagen.enumeration", Version: 1}
}

func (enumerationCodec) Append(dst []byte, e Enumeration) ([]byte, error) {
	dst = binary.AppendVarint(dst, e.Splits)
	for _, s := range e.Pending {
		dst = appendSplit(dst, s)
	}
	return dst, nil
}

func (enumerationCodec) Decode(src []byte) (Enumeration, error) {
	r := &varint.Reader{Rest: src}
	e := Enumeration{Splits: r.Int64()}
	if e.Splits < 0 {
		r.Fail(fmt.Errorf("invalid number of splits %d", e.Splits))
	}
	for len(r.Rest) > 0 {
		s := readSplit(r)
		if s.Number >= e.Splits {
			r.Fail(fmt.Errorf("invalid split number %d: the state has %d splits", s.Number, e.Splits))
		}
		e.Pending = append(e.Pending, s)
	}
	if err := r.End(); err != nil {
		return Enumeration{}, fmt.Errorf("datagen enumerator: %w", err)
	}
	return e, nil
}

func appendSplit(dst []byte, s Split) []byte {
	for _, v := range [...]int64{s.Number, s.From, s.To, s.Step, s.Next} {
		dst = binary.AppendVarint(dst, v)
	}
	return dst
}

func readSplit(r *varint.Reader) Split {
	s := Split{Number: r.Int64(), From: r.Int64(), To: r.Int64(), Step: r.Int64(), Next: r.Int64()}
	if s.Number < 0 || s.From < 0 || s.To < s.From || s.Step < 1 || s.Next < s.From || s.Next > s.To {
		r.Fail(fmt.Errorf("invalid split: indices %d to %d, step %d, next index %d", s.From, s.To, s.Step, s.Next))
	}
	return s
}
