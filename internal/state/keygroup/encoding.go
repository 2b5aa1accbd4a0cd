package keygroup

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/codec"
)

// Encoding is the canonical encoding of keys of type K: two keys are equal exactly if their
// encodings are equal. Numbers and bools are little-endian and of fixed width (int and uint take 8
// bytes). Strings and byte arrays are their bytes. Structs and other arrays are their parts in
// order, and each string among the parts is prefixed with its length as a uvarint. All NaNs are one
// key, and so are -0 and +0. A time is its instant, in the encoding of codec.Time.
//
// An Encoding is immutable and safe for concurrent use.
type Encoding[K comparable] struct{ plan *plan }

// NewEncoding returns the encoding of K, or an error if K holds anything that
// has no stable encoding: pointers, interfaces, channels, complex numbers.
func NewEncoding[K comparable]() (Encoding[K], error) {
	p, err := newPlan(reflect.TypeFor[K]())
	return Encoding[K]{p}, err
}

// Format returns the format that snapshots store for the encoding. Its ID is, for example, "int64",
// "string", "bytes16" or "struct{int64;string}". Types with the same ID have the same encoding. For
// a struct, the schema also holds the field names; see CompatibleKeys.
func (e Encoding[K]) Format() codec.Format { return e.plan.format() }

func (p *plan) format() codec.Format {
	f := codec.Format{ID: p.id, Version: 1, Schema: p.names}
	if !p.varies {
		f.Size = p.fixed
	}
	return f
}

// InMemory reports whether the memory of a K is its encoding, byte for byte,
// so that it may be copied and compared without encoding.
func (e Encoding[K]) InMemory() bool { return e.plan.canonical }

// Append appends the encoding of k to dst.
func (e Encoding[K]) Append(dst []byte, k K) []byte {
	p := unsafe.Pointer(&k)
	if e.plan.text {
		return append(dst, *(*string)(p)...)
	}
	return e.plan.append(dst, p)
}

// Decode decodes a key from exactly src. The key does not alias src.
func (e Encoding[K]) Decode(src []byte) (K, error) {
	var k K
	p := unsafe.Pointer(&k)
	if e.plan.text {
		*(*string)(p) = string(src)
		return k, nil
	}
	rest, err := e.plan.decode(p, src)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes", len(rest))
	}
	if err != nil {
		var zero K
		return zero, fmt.Errorf("key of format %s: %w", e.plan.id, err)
	}
	return k, nil
}

func (p *plan) append(dst []byte, base unsafe.Pointer) []byte {
	for i := range p.steps {
		s := &p.steps[i]
		at := unsafe.Add(base, s.off)
		switch s.op {
		case opRaw:
			dst = append(dst, unsafe.Slice((*byte)(at), s.size)...)
		case opNumber:
			dst = appendNumber(dst, at, s.size)
		case opWord:
			dst = binary.LittleEndian.AppendUint64(dst, uint64(*(*int)(at)))
		case opUWord:
			dst = binary.LittleEndian.AppendUint64(dst, uint64(*(*uint)(at)))
		case opBool:
			dst = append(dst, *(*byte)(at))
		case opFloat32:
			dst = binary.LittleEndian.AppendUint32(dst, canonical32(*(*float32)(at)))
		case opFloat64:
			dst = binary.LittleEndian.AppendUint64(dst, canonical64(*(*float64)(at)))
		case opString:
			text := *(*string)(at)
			dst = binary.AppendUvarint(dst, uint64(len(text)))
			dst = append(dst, text...)
		case opTime:
			dst = appendTime(dst, (*time.Time)(at))
		}
	}
	return dst
}

func appendNumber(dst []byte, at unsafe.Pointer, size uintptr) []byte {
	switch size {
	case 2:
		return binary.LittleEndian.AppendUint16(dst, *(*uint16)(at))
	case 4:
		return binary.LittleEndian.AppendUint32(dst, *(*uint32)(at))
	default:
		return binary.LittleEndian.AppendUint64(dst, *(*uint64)(at))
	}
}

func (p *plan) decode(base unsafe.Pointer, src []byte) ([]byte, error) {
	for i := range p.steps {
		s := &p.steps[i]
		at := unsafe.Add(base, s.off)
		n := s.size
		switch s.op {
		case opWord, opUWord:
			n = 8
		case opString:
			length, k := binary.Uvarint(src)
			if k <= 0 || length > uint64(len(src)-k) {
				return nil, fmt.Errorf("a string has an invalid length or is truncated")
			}
			*(*string)(at) = string(src[k : k+int(length)])
			src = src[k+int(length):]
			continue
		}
		if uintptr(len(src)) < n {
			return nil, fmt.Errorf("truncated: %d bytes remain, but %d are needed", len(src), n)
		}
		if err := s.load(at, src[:n]); err != nil {
			return nil, err
		}
		src = src[n:]
	}
	return src, nil
}

// load decodes one part of fixed size.
func (s *step) load(at unsafe.Pointer, src []byte) error {
	switch s.op {
	case opRaw:
		copy(unsafe.Slice((*byte)(at), s.size), src)
	case opBool:
		if src[0] > 1 {
			return fmt.Errorf("byte %#x is not a valid bool", src[0])
		}
		*(*bool)(at) = src[0] == 1
	case opWord:
		v := int64(binary.LittleEndian.Uint64(src))
		if int64(int(v)) != v {
			return fmt.Errorf("%d does not fit into an int on this architecture", v)
		}
		*(*int)(at) = int(v)
	case opUWord:
		v := binary.LittleEndian.Uint64(src)
		if uint64(uint(v)) != v {
			return fmt.Errorf("%d does not fit into a uint on this architecture", v)
		}
		*(*uint)(at) = uint(v)
	case opFloat32:
		*(*float32)(at) = math.Float32frombits(binary.LittleEndian.Uint32(src))
	case opFloat64:
		*(*float64)(at) = math.Float64frombits(binary.LittleEndian.Uint64(src))
	case opNumber:
		loadNumber(at, src)
	case opTime:
		return loadTime((*time.Time)(at), src)
	}
	return nil
}

func loadNumber(at unsafe.Pointer, src []byte) {
	switch len(src) {
	case 2:
		*(*uint16)(at) = binary.LittleEndian.Uint16(src)
	case 4:
		*(*uint32)(at) = binary.LittleEndian.Uint32(src)
	case 8:
		*(*uint64)(at) = binary.LittleEndian.Uint64(src)
	}
}

// canonical32 and canonical64 map all NaNs to one bit pattern, and -0 to +0.
func canonical32(f float32) uint32 {
	switch {
	case f != f:
		return 0x7FC00000
	case f == 0:
		return 0
	}
	return math.Float32bits(f)
}

func canonical64(f float64) uint64 {
	switch {
	case f != f:
		return 0x7FF8000000000000
	case f == 0:
		return 0
	}
	return math.Float64bits(f)
}
