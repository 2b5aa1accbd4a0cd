package parquet

import (
	"encoding/binary"
	"errors"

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
	for header := s.byte(); header != 0; header = s.byte() {
		if header>>4 == 0 {
			s.varint()
		}
		if typ := header & 15; typ != thriftTrue && typ != thriftFalse {
			s.value(typ, depth+1)
		}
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
