package protoshape

import (
	"encoding/binary"
	"math"
)

// wireType is the encoding of a field, as its tag gives it.
type wireType uint8

const (
	varintWire wireType = iota
	fixed64Wire
	bytesWire
	startGroupWire
	endGroupWire
	fixed32Wire
)

// maxDepth is the limit of nesting that the Protobuf runtime applies.
const maxDepth = 10_000

// Encoded is one occurrence of a field in an encoded message.
type Encoded struct {
	Number int32
	// Bits holds a number. Content holds the bytes of a string, a message, a group or a packed list, and is nil
	// for a number.
	Bits    uint64
	Content []byte
	wire    wireType
}

// Split returns the fields of an encoded message, which alias src. It does not look into nested messages. ok is
// false if src is malformed.
func Split(src []byte) (fields []Encoded, ok bool) {
	for len(src) > 0 {
		var e Encoded
		if e, src, ok = cutField(src, 0); !ok || e.wire == endGroupWire {
			return nil, false
		}
		fields = append(fields, e)
	}
	return fields, true
}

func cutField(src []byte, depth int) (_ Encoded, rest []byte, ok bool) {
	tag, n := binary.Uvarint(src)
	if n <= 0 || tag>>3 == 0 || tag>>3 > math.MaxInt32 || depth > maxDepth {
		return Encoded{}, nil, false
	}
	return Encoded{Number: int32(tag >> 3), wire: wireType(tag & 7)}.cutValue(src[n:], depth)
}

// cutValue completes e, which has its number and its wire type, from the start of src.
func (e Encoded) cutValue(src []byte, depth int) (_ Encoded, rest []byte, ok bool) {
	n := 0
	switch {
	case e.wire == varintWire:
		e.Bits, n = binary.Uvarint(src)
	case e.wire == fixed32Wire && len(src) >= 4:
		e.Bits, n = uint64(binary.LittleEndian.Uint32(src)), 4
	case e.wire == fixed64Wire && len(src) >= 8:
		e.Bits, n = binary.LittleEndian.Uint64(src), 8
	case e.wire == bytesWire:
		if length, start := binary.Uvarint(src); start > 0 && length <= uint64(len(src)-start) {
			n = start + int(length)
			e.Content = src[start:n]
		}
	case e.wire == startGroupWire:
		return e.cutGroup(src, depth)
	case e.wire == endGroupWire:
		return e, src, true
	}
	return e, src[max(n, 0):], n > 0
}

func (e Encoded) cutGroup(src []byte, depth int) (_ Encoded, rest []byte, ok bool) {
	for rest = src; ; {
		e.Content = src[:len(src)-len(rest)]
		var inner Encoded
		if inner, rest, ok = cutField(rest, depth+1); !ok || inner.wire == endGroupWire {
			return e, rest, ok && inner.Number == e.Number
		}
	}
}

// Values returns the values of f that e holds: the elements of a packed list, or else e itself. ok is false if f
// cannot have written e.
func (f Field) Values(e Encoded) (values []Encoded, ok bool) {
	own := f.wireType()
	if e.wire == own || f.IsMessage() && e.wire == startGroupWire {
		return []Encoded{e}, true
	}
	if !f.Repeated || e.wire != bytesWire {
		return nil, false
	}
	for src := e.Content; len(src) > 0; values = append(values, e) {
		if e, src, ok = (Encoded{Number: e.Number, wire: own}).cutValue(src, 0); !ok {
			return nil, false
		}
	}
	return values, true
}

// IsMessage reports whether the values of f are messages.
func (f Field) IsMessage() bool { return f.Kind == "message" || f.Kind == "group" }

func (f Field) wireType() wireType {
	switch f.Kind {
	case "message", "group", "string", "bytes":
		return bytesWire
	case "fixed32", "sfixed32", "float":
		return fixed32Wire
	case "fixed64", "sfixed64", "double":
		return fixed64Wire
	}
	return varintWire
}

// Describe reports whether each field of an encoded message is one of these, by number and
// wire type. It does not look into nested messages.
func (written Fields) Describe(src []byte) bool {
	fields, ok := Split(src)
	for _, e := range fields {
		if f, known := written[e.Number]; !known || !f.mayHave(e.wire) {
			return false
		}
	}
	return ok
}

func (f Field) mayHave(wire wireType) bool {
	if f.Kind == "" {
		return wire != fixed32Wire && wire != fixed64Wire
	}
	// A repeated field may be packed.
	return wire == f.wireType() || f.Repeated && wire == bytesWire || f.IsMessage() && wire == startGroupWire
}
