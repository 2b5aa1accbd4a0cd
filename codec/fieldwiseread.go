package codec

import (
	"bytes"
	"encoding"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/timetext"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// decode decodes exactly src into v, which must be addressable and zero.
func (n *fieldPlan) decode(src []byte, v reflect.Value) error {
	return n.decodeWith(fieldReader{}, src, v)
}

// decodeWith is decode with the settings of r.
func (n *fieldPlan) decodeWith(r fieldReader, src []byte, v reflect.Value) error {
	r.rest, r.toJSON = src, n.toJSON
	r.read(n, v, 0)
	if len(r.rest) > 0 {
		r.fail(fmt.Errorf("%d trailing bytes", len(r.rest)))
	}
	if r.err != nil {
		return &DecodeError{Format: "avro", Offset: len(src) - len(r.rest), Err: r.err}
	}
	return nil
}

// fieldReader reads the encoding of fieldPlan.write. After the first error it consumes no more
// input.
type fieldReader struct {
	rest   []byte
	err    error
	toJSON bool
	from   marshaler.Origin
	// likeLibrary validates as the Avro library does: empty text can be invalid, and UnmarshalText applies even
	// without a MarshalText.
	likeLibrary bool
}

func (r *fieldReader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *fieldReader) long() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail(errors.New("a number is truncated or too long"))
	}
	if r.err != nil {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// take returns the next n bytes, or nil after an error.
func (r *fieldReader) take(n int64) []byte {
	if n < 0 || n > int64(len(r.rest)) {
		r.fail(fmt.Errorf("invalid length %d: %d bytes remain", n, len(r.rest)))
	}
	if r.err != nil {
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *fieldReader) read(n *fieldPlan, v reflect.Value, depth int) {
	if depth > maxValueDepth {
		r.fail(errTooDeep)
	}
	if r.err != nil {
		return
	}
	if r.likeLibrary && (n.kind == stringNode || n.kind == bytesNode) {
		if _, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
			r.marshaled(n, v)
			return
		}
	}
	switch n.kind {
	case boolNode, intNode, uintNode, float32Node, float64Node:
		r.number(n.kind, v)
	case stringNode:
		v.SetString(string(r.take(r.long())))
	case bytesNode:
		v.SetBytes(bytes.Clone(r.take(r.long())))
		if r.toJSON && v.Len() == 0 && v.Type() == reflect.TypeFor[json.RawMessage]() {
			v.SetBytes([]byte("null")) // JSON stores a nil message as null.
		}
	case fixedNode:
		copy(v.Bytes(), r.take(int64(v.Len())))
	case pointerNode, optionalNode, nilableNode:
		r.union(n, v, depth+1)
	case listNode:
		r.list(n, v, depth+1)
	case mapNode:
		r.mapping(n, v, depth+1)
	case recordNode:
		for _, f := range n.fields {
			r.read(f.node, fieldOf(v, f.index), depth+1)
		}
	default:
		r.marshaled(n, v)
	}
	for _, path := range n.writable {
		if m := exact.FieldAt(v, path); m.IsNil() {
			m.Set(reflect.MakeMap(m.Type()))
		}
	}
}

func (r *fieldReader) number(kind nodeKind, v reflect.Value) {
	switch kind {
	case boolNode:
		b := r.take(1)
		if r.err == nil {
			if b[0] > 1 {
				r.fail(fmt.Errorf("invalid bool %#x", b[0]))
			}
			v.SetBool(b[0] == 1)
		}
	case float32Node:
		b := r.take(4)
		if r.err == nil {
			*(*uint32)(v.Addr().UnsafePointer()) = binary.LittleEndian.Uint32(b)
		}
	case float64Node:
		b := r.take(8)
		if r.err == nil {
			v.SetFloat(math.Float64frombits(binary.LittleEndian.Uint64(b)))
		}
	default:
		switch x := r.long(); {
		case kind == intNode && !v.OverflowInt(x):
			v.SetInt(x)
		case kind == uintNode && !v.OverflowUint(uint64(x)):
			v.SetUint(uint64(x))
		default:
			r.fail(fmt.Errorf("value %d overflows %v", x, v.Type()))
		}
	}
}

func (r *fieldReader) marshaled(n *fieldPlan, v reflect.Value) {
	b := r.take(r.long())
	if r.err != nil || len(b) == 0 && (n.zeroIsEmpty || n.kind == jsonNode) {
		return
	}
	var err error
	switch target := v.Addr().Interface(); n.kind {
	case timeNode, exactTimeNode:
		*(*time.Time)(v.Addr().UnsafePointer()), err = timetext.Parse(b)
	case zonedTimeNode:
		*(*time.Time)(v.Addr().UnsafePointer()), err = timetext.ParseZoned(b)
	case anyJSONNode:
		err = json.Unmarshal(bytes.Clone(b), target) // A method may retain or change its argument.
		if err == nil {
			err = restoreIntegers(b, target)
		}
	case messageNode:
		err = n.message.Decode(b, v.Addr().UnsafePointer())
	case binaryNode:
		err = marshaler.ByBinary.Unmarshal(b, target, r.from)
	case jsonNode:
		err = marshaler.ByJSON.Unmarshal(b, target, r.from)
		if err == nil && n.dropped != nil && r.from == marshaler.Stored {
			n.dropped.Check(b, target)
		}
	default:
		err = marshaler.ByText.Unmarshal(b, target, r.from)
	}
	switch {
	case err == nil:
	case len(b) == 0 && !r.likeLibrary:
		v.SetZero() // The conversion of older values leaves a new field empty.
	default:
		r.fail(fmt.Errorf("%v: %w", v.Type(), err))
	}
}

func (r *fieldReader) union(n *fieldPlan, v reflect.Value, depth int) {
	switch branch := r.long(); branch {
	case 0:
	case 1:
		for ; n.kind != nilableNode; n = n.elem {
			v.Set(reflect.New(v.Type().Elem()))
			v = v.Elem()
			if !n.continuesUnion() {
				break
			}
		}
		r.read(n.elem, v, depth)
	default:
		r.fail(fmt.Errorf("invalid branch %d of an optional value", branch))
	}
}

// items calls item once for each item in the blocks of an Avro array or map.
func (r *fieldReader) items(item func()) {
	empty := 0
	for count := r.long(); count != 0; count = r.long() {
		if count < 0 {
			count = -count
			r.long() // The size of the block in bytes.
		}
		for ; count > 0 && r.err == nil; count-- {
			before := len(r.rest)
			item()
			if len(r.rest) == before {
				empty++
			}
			if empty > maxEmptyItems {
				r.fail(fmt.Errorf("more than %d empty elements", maxEmptyItems))
			}
		}
	}
}

func (r *fieldReader) list(n *fieldPlan, v reflect.Value, depth int) {
	isSlice, count := v.Kind() == reflect.Slice, 0
	if isSlice {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}
	r.items(func() {
		if isSlice {
			v.Grow(1)
			v.SetLen(count + 1)
		}
		if count == v.Len() {
			r.fail(fmt.Errorf("too many elements for %v", v.Type()))
			return
		}
		r.read(n.elem, v.Index(count), depth)
		count++
	})
	// An array that was added to the type has no stored elements.
	if count != 0 && count != v.Len() {
		r.fail(fmt.Errorf("%d elements for %v", count, v.Type()))
	}
}

func (r *fieldReader) mapping(n *fieldPlan, v reflect.Value, depth int) {
	v.Set(reflect.MakeMap(v.Type()))
	key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	r.items(func() {
		key.SetZero()
		value.SetZero()
		r.read(n.key, key, depth)
		r.read(n.elem, value, depth)
		if r.err == nil {
			v.SetMapIndex(key, value)
		}
	})
}
