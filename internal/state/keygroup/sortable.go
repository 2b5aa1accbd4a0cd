package keygroup

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Sortable converts between keys and the form of Order.AppendSortable. It is immutable.
type Sortable struct {
	typ   reflect.Type
	plan  *plan
	order Order
}

// NewSortable returns the Sortable of a type, or the error of NewEncoding.
func NewSortable(t reflect.Type) (*Sortable, error) {
	p, err := newPlan(t)
	if err != nil {
		return nil, err
	}
	return &Sortable{t, p, orderOf(t)}, nil
}

// Append appends the sortable form of *key to dst.
func (s *Sortable) Append(dst []byte, key erased.Ref) []byte {
	if s.plan.text {
		return append(dst, *(*string)(key.Raw(s.typ))...)
	}
	first := len(dst)
	dst = s.plan.append(dst, key.Raw(s.typ))
	end := len(dst)
	dst = s.order.AppendSortable(dst, dst[first:end])
	return append(dst[:first], dst[end:]...)
}

// Of returns the sortable form of a key, which is not nil.
func (s *Sortable) Of(key any) []byte {
	p := reflect.New(s.typ)
	p.Elem().Set(reflect.ValueOf(key))
	return s.Append(make([]byte, 0, 32), erased.RefOf(p))
}

// Key is the inverse of Of. src must be a result of Of or Append.
func (s *Sortable) Key(src []byte) (_ any, err error) {
	p := reflect.New(s.typ)
	if s.plan.text {
		p.Elem().SetString(string(src))
	} else {
		var room [64]byte
		_, err = s.plan.decode(p.UnsafePointer(), s.order.appendEncoded(room[:0], src))
	}
	return p.Elem().Interface(), err
}

// Prefix returns the bytes with which the keys begin whose first fields equal those of key.
func (s *Sortable) Prefix(key any, fields int) ([]byte, error) {
	head, err := s.head(fields)
	if err != nil {
		return nil, err
	}
	p := reflect.New(s.typ)
	p.Elem().Set(reflect.ValueOf(key))
	return sortableHead(head, s.plan.append(nil, p.UnsafePointer())), nil
}

// ParsePrefix is Prefix for a JSON array with the values of the first fields, as codec.ParseText reads them.
func (s *Sortable) ParsePrefix(text string) ([]byte, error) {
	var values []json.RawMessage
	if json.Unmarshal([]byte(text), &values) != nil {
		return nil, errors.New(`write the first fields of the key as a JSON array, such as ["north"]`)
	}
	head, err := s.head(len(values))
	if err != nil {
		return nil, err
	}
	p, _ := newPlan(head) // The fields are those of a key.
	encoded, err := codec.ParseText(p.format(), text)
	if err != nil {
		return nil, err
	}
	return sortableHead(head, encoded), nil
}

func (s *Sortable) hasFields() bool { return s.typ.Kind() == reflect.Struct && !typewalk.IsTime(s.typ) }

// FieldNames returns the fields of the key in the order of a prefix. It returns nil if the key allows no prefix.
func (s *Sortable) FieldNames() (names []string) {
	if !s.hasFields() {
		return nil
	}
	for f := range s.typ.Fields() {
		if f.Name != "_" {
			names = append(names, f.Name)
		}
	}
	return names
}

// head returns a struct type with the types of the first fields of the key.
func (s *Sortable) head(n int) (reflect.Type, error) {
	if !s.hasFields() {
		return nil, fmt.Errorf("a prefix needs a struct as the key, but the key has the type %v; give the bounds of a range instead", s.typ)
	}
	var fields []reflect.StructField
	for f := range s.typ.Fields() {
		if f.Name != "_" {
			fields = append(fields, reflect.StructField{Name: "F" + strconv.Itoa(len(fields)), Type: f.Type})
		}
	}
	if n < 1 || n > len(fields) {
		return nil, fmt.Errorf("a prefix of the key %v must have 1 to %d fields, but it has %d", s.typ, len(fields), n)
	}
	return reflect.StructOf(fields[:n]), nil
}

// sortableHead returns the sortable form of the part of an encoded key that has the type head.
func sortableHead(head reflect.Type, encoded []byte) []byte {
	if o := orderOf(head); len(o.parts) > 0 {
		return o.AppendSortable([]byte{}, encoded)
	}
	return []byte{}
}

// appendEncoded is the inverse of AppendSortable for a key that is not a string.
func (o Order) appendEncoded(dst, src []byte) []byte {
	for _, p := range o.parts {
		switch p.kind {
		case bytesPart:
			dst, src = append(dst, src[:p.size]...), src[p.size:]
		case stringPart:
			dst, src = appendEncodedString(dst, src)
		default:
			dst = binary.LittleEndian.AppendUint64(dst, p.unrank(binary.BigEndian.Uint64(src)))
			dst, src = dst[:len(dst)-8+p.size], src[8:]
		}
	}
	return dst
}

func appendEncodedString(dst, src []byte) (_, rest []byte) {
	end, length := 0, 0
	for ; src[end] != 0 || src[end+1] != 0; end, length = end+1, length+1 {
		if src[end] == 0 {
			end++
		}
	}
	dst = binary.AppendUvarint(dst, uint64(length))
	for i := 0; i < end; i++ {
		dst = append(dst, src[i])
		if src[i] == 0 {
			i++
		}
	}
	return dst, src[end+2:]
}

// unrank returns the bits of the number that has a rank.
func (p part) unrank(rank uint64) uint64 {
	if p.kind == unsignedPart {
		return rank
	}
	bits := rank ^ 1<<63
	if p.kind == signedPart {
		return bits
	}
	if rank>>63 == 0 { // The number is negative, or NaN.
		bits = ^rank
	}
	if p.size == 4 {
		return uint64(canonical32(float32(math.Float64frombits(bits))))
	}
	return canonical64(math.Float64frombits(bits))
}
