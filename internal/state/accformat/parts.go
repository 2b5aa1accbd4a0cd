package accformat

import (
	"encoding/binary"
	"errors"
)

// PairHeader is the size of the header of a pair. The accumulator of a pair is empty before the first
// record. Afterwards it is a uint32 with the length of the first part, followed by the two parts.
const PairHeader = 4

var errPair = errors.New("the accumulator is not a valid pair")

// SplitPair returns views of the parts of a pair. The first cannot grow into the second.
func SplitPair(src []byte) (first, second []byte, err error) {
	if len(src) < PairHeader {
		return nil, nil, errPair
	}
	n := uint64(binary.LittleEndian.Uint32(src))
	if n > uint64(len(src)-PairHeader) {
		return nil, nil, errPair
	}
	end := PairHeader + int(n)
	return src[PairHeader:end:end], src[end:], nil
}

// JoinPair appends the accumulator of a pair with two encoded parts.
func JoinPair(dst, first, second []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, Length(len(first)))
	return append(append(dst, first...), second...)
}

// FlatHeader is the size of the length and the capacity (uint32 each) that precede a member of agg.Fields
// whose accumulator is a []byte.
const FlatHeader = 8

// CutFlat returns a view of the flat member at the start of src, which can grow up to its capacity, and the
// bytes after it. ok is false if the member is corrupt.
func CutFlat(src []byte) (member, rest []byte, ok bool) {
	if len(src) < FlatHeader {
		return nil, nil, false
	}
	sizes := binary.LittleEndian.Uint64(src)
	length, capacity := uint64(uint32(sizes)), sizes>>32
	if src = src[FlatHeader:]; length > capacity || capacity > uint64(len(src)) {
		return nil, nil, false
	}
	return src[:length:capacity], src[capacity:], true
}

// AppendFlat appends the header and the bytes of a flat member. The caller must add the unused capacity.
func AppendFlat(dst, member []byte, capacity int) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, Length(len(member)))
	return append(binary.LittleEndian.AppendUint32(dst, Length(capacity)), member...)
}
