package frame

import (
	"encoding/binary"
	"errors"
)

// ErrMalformed is the error of a frame that does not have the fields of its type.
var ErrMalformed = errors.New("malformed frame")

// Body builds the body of a frame. The zero value is empty.
type Body []byte

// Int appends an integer.
func (b Body) Int(v int64) Body { return binary.BigEndian.AppendUint64(b, uint64(v)) }

// Bool appends 1 or 0.
func (b Body) Bool(v bool) Body {
	if v {
		return b.Int(1)
	}
	return b.Int(0)
}

// Text appends a string.
func (b Body) Text(s string) Body { return append(b.Int(int64(len(s))), s...) }

// Bytes appends bytes as a string.
func (b Body) Bytes(s []byte) Body { return append(b.Int(int64(len(s))), s...) }

// Fields reads the fields of a body in order. After an error, all reads return zero values.
type Fields struct {
	rest []byte
	err  error
}

// Parse returns the fields of a body.
func Parse(body []byte) *Fields { return &Fields{rest: body} }

// Int reads an integer.
func (f *Fields) Int() int64 {
	if b := f.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// Bool reads an integer and reports whether it is not 0.
func (f *Fields) Bool() bool { return f.Int() != 0 }

// Text reads a string.
func (f *Fields) Text() string { return string(f.Bytes()) }

// Bytes reads a string as a part of the body.
func (f *Fields) Bytes() []byte { return f.take(f.Int()) }

// Rest returns the bytes that have not been read. They are a part of the body.
func (f *Fields) Rest() []byte { return f.rest }

// Err returns ErrMalformed if a read went beyond the end of the body.
func (f *Fields) Err() error { return f.err }

func (f *Fields) take(n int64) []byte {
	if f.err != nil || n < 0 || n > int64(len(f.rest)) {
		f.rest, f.err = nil, ErrMalformed
		return nil
	}
	b := f.rest[:n]
	f.rest = f.rest[n:]
	return b
}

// Header begins the body of an Element, as five big-endian uint32 and one byte. The host reads only Link, To
// and Records.
type Header struct {
	// Link is the index of the edge in the host's graph. From is the index of the producing subtask, and To that of
	// the host's task which runs the consumer.
	Link, From, To uint32
	// Records is the number of records in the payload.
	Records uint32
	// Edge is the index of the edge between stages. A link can carry several.
	Edge uint32
	// Kind is a stage.Kind.
	Kind uint8
}

const headerSize = 21

// Append appends the header to dst.
func (h Header) Append(dst []byte) []byte {
	for _, v := range [...]uint32{h.Link, h.From, h.To, h.Records, h.Edge} {
		dst = binary.BigEndian.AppendUint32(dst, v)
	}
	return append(dst, h.Kind)
}

// ParseElement splits the body of an Element.
func ParseElement(body []byte) (h Header, payload []byte, err error) {
	if len(body) < headerSize {
		return h, nil, ErrMalformed
	}
	u := binary.BigEndian.Uint32
	return Header{u(body), u(body[4:]), u(body[8:]), u(body[12:]), u(body[16:]), body[20]}, body[headerSize:], nil
}
