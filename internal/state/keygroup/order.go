package keygroup

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"github.com/weirstream/weir/internal/gotype/typewalk"
	"math"
	"reflect"
)

// Order compares encoded keys in the natural order of their type: numbers by value with NaN first,
// false before true, strings and byte arrays bytewise, and arrays and structs lexicographically by
// their parts. The zero Order compares the encodings bytewise.
type Order struct{ parts []part }

// part is a part of an encoded key.
type part struct {
	kind partKind
	// size is the number of encoded bytes, 0 if they vary.
	size int
}

type partKind uint8

const (
	unsignedPart partKind = iota
	signedPart
	floatPart
	bytesPart
	// stringPart is prefixed with its length.
	stringPart
)

// OrderOf returns the order of K, which must have an Encoding.
func OrderOf[K comparable]() Order { return orderOf(reflect.TypeFor[K]()) }

func orderOf(t reflect.Type) Order {
	if t.Kind() == reflect.String {
		return Order{}
	}
	return Order{appendParts(nil, t)}
}

func appendParts(parts []part, t reflect.Type) []part {
	switch kind := t.Kind(); kind {
	case reflect.Bool, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return append(parts, part{unsignedPart, int(t.Size())})
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return append(parts, part{signedPart, int(t.Size())})
	case reflect.Int:
		return append(parts, part{signedPart, 8})
	case reflect.Uint:
		return append(parts, part{unsignedPart, 8})
	case reflect.Float32, reflect.Float64:
		return append(parts, part{floatPart, int(t.Size())})
	case reflect.String:
		return append(parts, part{stringPart, 0})
	case reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return append(parts, part{bytesPart, t.Len()})
		}
		for range t.Len() {
			parts = appendParts(parts, t.Elem())
		}
	case reflect.Struct:
		if typewalk.IsTime(t) {
			return append(parts, part{signedPart, 8}, part{unsignedPart, 4})
		}
		for i := range t.NumField() {
			if f := t.Field(i); f.Name != "_" {
				parts = appendParts(parts, f.Type)
			}
		}
	}
	return parts
}

// Exact reports whether distinct keys always have distinct ranks.
func (o Order) Exact() bool { return len(o.parts) == 1 && o.parts[0].kind < bytesPart }

// Rank returns a sort prefix of an encoded key. If Rank(a) < Rank(b), a comes before b. Equal ranks
// need Compare, unless the order is Exact.
func (o Order) Rank(key []byte) uint64 {
	if len(o.parts) == 0 {
		return prefix(key)
	}
	p := o.parts[0]
	head, _ := p.cut(key)
	return p.rank(head)
}

// Compare returns -1 if the encoded key a comes before b, 0 if they are equal, and 1 otherwise.
func (o Order) Compare(a, b []byte) int {
	if len(o.parts) == 0 {
		return bytes.Compare(a, b)
	}
	for _, p := range o.parts {
		var x, y []byte
		x, a = p.cut(a)
		y, b = p.cut(b)
		var c int
		if p.kind < bytesPart {
			c = cmp.Compare(p.rank(x), p.rank(y))
		} else {
			c = bytes.Compare(x, y)
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

// AppendSortable appends a form of an encoded key whose bytes compare as Compare compares the keys. The
// result is stored; see docs/internals/format/native.md.
func (o Order) AppendSortable(dst, key []byte) []byte {
	if len(o.parts) == 0 {
		return append(dst, key...)
	}
	for _, p := range o.parts {
		var head []byte
		head, key = p.cut(key)
		switch p.kind {
		case bytesPart:
			dst = append(dst, head...)
		case stringPart:
			for _, b := range head {
				dst = append(dst, b)
				if b == 0 {
					dst = append(dst, 1)
				}
			}
			dst = append(dst, 0, 0)
		default:
			dst = binary.BigEndian.AppendUint64(dst, p.rank(head))
		}
	}
	return dst
}

// cut splits this part off the front of an encoded key. For a truncated key it returns the bytes
// that are present.
func (p part) cut(key []byte) (head, rest []byte) {
	n := p.size
	if p.kind == stringPart {
		length, k := binary.Uvarint(key)
		if k <= 0 {
			return nil, nil
		}
		key = key[k:]
		n = int(min(length, uint64(len(key))))
	}
	n = min(n, len(key))
	return key[:n], key[n:]
}

// rank returns a number that orders the values of a part. For strings and byte arrays it covers
// only the first 8 bytes.
func (p part) rank(value []byte) uint64 {
	if p.kind >= bytesPart {
		return prefix(value)
	}
	var w [8]byte
	copy(w[:], value)
	v := binary.LittleEndian.Uint64(w[:])
	switch shift := 64 - 8*p.size; {
	case p.kind == signedPart:
		return SignedRank(int64(v<<shift) >> shift)
	case p.kind == floatPart && p.size == 4:
		return floatRank(float64(math.Float32frombits(uint32(v))))
	case p.kind == floatPart:
		return floatRank(math.Float64frombits(v))
	}
	return v
}

// SignedRank returns the rank of a signed integer.
func SignedRank(v int64) uint64 { return uint64(v) ^ 1<<63 }

func floatRank(f float64) uint64 {
	b := math.Float64bits(f)
	switch {
	case f != f:
		return 0
	case b>>63 != 0:
		return ^b
	}
	return b | 1<<63
}

// prefix returns the first 8 bytes as a big-endian number, padded with zeros.
func prefix(b []byte) uint64 {
	var w [8]byte
	copy(w[:], b)
	return binary.BigEndian.Uint64(w[:])
}
