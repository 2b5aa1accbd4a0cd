package parquet

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/thrift"
)

var (
	errThriftShort   = errors.New("the metadata ends too early")
	errThriftInvalid = errors.New("the metadata is not valid Thrift")
)

// The types of Thrift's compact protocol.
const (
	thriftTrue = iota + 1
	thriftFalse
	thriftByte
	thriftInt16
	thriftInt32
	thriftInt64
	thriftDouble
	thriftBinary
	thriftList
	thriftSet
	thriftMap
	thriftStruct
	thriftUUID
)

const maxThriftDepth = 32

// decodeThrift decodes a struct that measureThrift has accepted.
func decodeThrift(data []byte, into any) error {
	return thrift.NewDecoder(new(thrift.CompactProtocol).NewReaderFromBytes(data)).Decode(into)
}

// measureThrift returns the length of the struct that data begins with, and
// estimates the memory of its lists. The library allocates whatever a list claims
// to need and recurses without limit, so it gets only what has been measured.
func measureThrift(data []byte) (length int, memory int64, err error) {
	s := thriftScanner{rest: data}
	s.fields(0)
	return len(data) - len(s.rest), s.memory, s.err
}

type thriftScanner struct {
	rest   []byte
	memory int64
	err    error
	// path holds the ids of the fields that enclose the position.
	path [maxThriftDepth + 1]int16
	// valueless holds, for each metadata entry of a footer that lacks its value, the number of bytes
	// from the entry's stop byte to the end of the data.
	valueless []int
}

// withMetadataValues gives an empty value to each metadata entry of a measured footer that has no
// value. The value is optional in Parquet, but the library requires it.
func withMetadataValues(footer []byte) []byte {
	s := thriftScanner{rest: footer}
	s.fields(0)
	if len(s.valueless) == 0 {
		return footer
	}
	var out []byte
	for _, rest := range s.valueless {
		at := len(footer) - rest
		out = append(append(out, footer[:at]...), thriftBinary, metadataValueID<<1, 0)
		footer = footer[at:]
	}
	return append(out, footer...)
}

const metadataValueID = 2

// isMetadataEntry reports whether a path leads to an element of key_value_metadata, of the file or
// of a column chunk. A list adds 0 to the path.
func isMetadataEntry(path []int16) bool {
	return slices.Equal(path, []int16{5, 0}) || slices.Equal(path, []int16{4, 0, 1, 0, 3, 8, 0})
}

func (s *thriftScanner) fail(err error) {
	if s.err == nil {
		s.rest, s.err = nil, err
	}
}

func (s *thriftScanner) skip(n uint64) {
	if n > uint64(len(s.rest)) {
		s.fail(errThriftShort)
		return
	}
	s.rest = s.rest[n:]
}

func (s *thriftScanner) byte() (b byte) {
	if len(s.rest) > 0 {
		b = s.rest[0]
	}
	s.skip(1)
	return b
}

func (s *thriftScanner) varint() uint64 {
	v, n := binary.Uvarint(s.rest)
	switch {
	case n == 0:
		s.fail(errThriftShort)
	case n < 0:
		s.fail(errThriftInvalid)
	default:
		s.rest = s.rest[n:]
	}
	return v
}

func (s *thriftScanner) fields(depth int) {
	id, hasValue := int16(0), false
	for header := s.byte(); header != 0; header = s.byte() {
		id += int16(header >> 4)
		if header>>4 == 0 {
			zigzag := s.varint()
			id = int16(zigzag>>1) ^ -int16(zigzag&1)
		}
		s.path[depth], hasValue = id, hasValue || id == metadataValueID
		if typ := header & 15; typ != thriftTrue && typ != thriftFalse {
			s.value(typ, depth+1)
		}
	}
	if !hasValue && s.err == nil && isMetadataEntry(s.path[:depth]) {
		s.valueless = append(s.valueless, len(s.rest)+1)
	}
}

func (s *thriftScanner) value(typ byte, depth int) {
	if depth > maxThriftDepth {
		s.fail(errThriftInvalid)
		return
	}
	switch typ {
	case thriftTrue, thriftFalse, thriftByte:
		s.skip(1)
	case thriftInt16, thriftInt32, thriftInt64:
		s.varint()
	case thriftDouble:
		s.skip(8)
	case thriftUUID:
		s.skip(16)
	case thriftBinary:
		s.skip(s.varint())
	case thriftList, thriftSet:
		s.list(depth)
	case thriftStruct:
		s.fields(depth)
	default: // Parquet has no Thrift maps
		s.fail(errThriftInvalid)
	}
}

func (s *thriftScanner) list(depth int) {
	s.path[depth] = 0
	header := s.byte()
	n, typ := uint64(header>>4), header&15
	if n == 15 {
		n = s.varint()
	}
	each := int64(32)
	if typ == thriftStruct && depth <= 3 { // schema elements, row groups, column chunks
		each = 512
	}
	for ; n > 0 && s.err == nil; n-- {
		s.memory += each
		s.value(typ, depth+1)
	}
}
