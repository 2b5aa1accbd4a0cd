package accformat

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

// A list of values is a sequence of entries, each a length (uvarint) and as many bytes. It is the accumulator
// of agg.Collect, and the body of that of agg.DistinctExact.

// ErrValues reports a corrupt list or set of values.
var ErrValues = errors.New("the accumulator is not a valid list of values")

// EndValue turns list[start:], which holds the bytes of a value, into an entry.
func EndValue(list []byte, start int) []byte {
	var length [binary.MaxVarintLen64]byte
	return slices.Insert(list, start, length[:binary.PutUvarint(length[:], uint64(len(list)-start))]...)
}

// Values returns views of the values of a list.
func Values(list []byte) (values [][]byte, err error) {
	for len(list) > 0 {
		length, n := binary.Uvarint(list)
		if n <= 0 || length > uint64(len(list)-n) {
			return nil, ErrValues
		}
		end := n + int(length)
		values, list = append(values, list[n:end:end]), list[end:]
	}
	return values, nil
}

// Set is empty, or a header and a list of values. The header is the size (uint64) of the part of the list that
// has no duplicates. Later entries may repeat any value. They are removed whenever the list has doubled, so that
// adding a value takes amortized logarithmic time.
type Set []byte

const (
	setHeader = 8
	// setSlack keeps a small set from being sorted for every few values.
	setSlack = 128
)

// OpenSet validates the header of an accumulator, and adds one if the accumulator is empty. The caller may append
// entries to the result, and must then call Trim.
func OpenSet(acc []byte) (Set, error) {
	if len(acc) == 0 {
		return binary.LittleEndian.AppendUint64(acc, 0), nil
	}
	_, err := Set(acc).List()
	return acc, err
}

// List returns the entries.
func (s Set) List() ([]byte, error) {
	switch {
	case len(s) == 0:
		return nil, nil
	case len(s) < setHeader || binary.LittleEndian.Uint64(s) > uint64(len(s)-setHeader):
		return nil, ErrValues
	}
	return s[setHeader:], nil
}

// Trim removes the duplicates of an open set if that is due.
func (s Set) Trim() (Set, error) {
	if uint64(len(s)-setHeader) <= 2*binary.LittleEndian.Uint64(s)+setSlack {
		return s, nil
	}
	values, err := slices.Clone(s).distinct()
	if err != nil {
		return s, err
	}
	s = s[:setHeader]
	for _, v := range values {
		s = append(binary.AppendUvarint(s, uint64(len(v))), v...)
	}
	binary.LittleEndian.PutUint64(s, uint64(len(s)-setHeader))
	return s, nil
}

// Len returns the number of different values.
func (s Set) Len() (int, error) {
	values, err := s.distinct()
	return len(values), err
}

func (s Set) distinct() ([][]byte, error) {
	list, err := s.List()
	if err != nil {
		return nil, err
	}
	values, err := Values(list)
	slices.SortFunc(values, bytes.Compare)
	return slices.CompactFunc(values, bytes.Equal), err
}
