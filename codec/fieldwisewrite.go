package codec

import (
	"encoding"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/encoding/timetext"
)

// maxValueDepth bounds the nesting of a value, so that a cycle or corrupt bytes
// cause an error and not a stack overflow.
const maxValueDepth = 10_000

var errTooDeep = fmt.Errorf("the value is nested more than %d levels deep, or refers to itself", maxValueDepth)

// write appends the Avro encoding of v, which must be addressable. The varints of
// package binary are those of Avro.
func (n *fieldPlan) write(dst []byte, v reflect.Value, depth int) (_ []byte, err error) {
	if depth > maxValueDepth {
		return nil, errTooDeep
	}
	switch n.kind {
	case boolNode:
		if v.Bool() {
			return append(dst, 1), nil
		}
		return append(dst, 0), nil
	case intNode:
		return binary.AppendVarint(dst, v.Int()), nil
	case uintNode:
		return binary.AppendVarint(dst, int64(v.Uint())), nil
	case float32Node:
		return binary.LittleEndian.AppendUint32(dst, *(*uint32)(v.Addr().UnsafePointer())), nil
	case float64Node:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Float())), nil
	case stringNode:
		return append(binary.AppendVarint(dst, int64(v.Len())), v.String()...), nil
	case bytesNode:
		return append(binary.AppendVarint(dst, int64(v.Len())), v.Bytes()...), nil
	case fixedNode:
		return append(dst, v.Bytes()...), nil
	case pointerNode, optionalNode, nilableNode:
		return n.writeUnion(dst, v, depth+1)
	case listNode:
		return n.writeList(dst, v, depth+1)
	case mapNode:
		return n.writeMap(dst, v, depth+1)
	case recordNode:
		for _, f := range n.fields {
			field := fieldOf(v, f.index)
			if f.zeroIfNil && field.IsNil() {
				field = reflect.New(field.Type().Elem())
			}
			if dst, err = f.node.write(dst, field, depth+1); err != nil {
				return nil, err
			}
		}
		return dst, nil
	}
	return n.writeMarshaled(dst, v)
}

func (n *fieldPlan) writeUnion(dst []byte, v reflect.Value, depth int) ([]byte, error) {
	for ; !v.IsNil(); n, v = n.elem, v.Elem() {
		if !n.continuesUnion() {
			if n.kind != nilableNode {
				v = v.Elem()
			}
			return n.elem.write(binary.AppendVarint(dst, 1), v, depth)
		}
	}
	return append(dst, 0), nil
}

// continuesUnion reports whether the target of a pointer is a pointer that shares its union.
func (n *fieldPlan) continuesUnion() bool { return n.kind == pointerNode && n.elem.kind == pointerNode }

// fieldOf returns a field of an addressable struct for reading and writing, also
// if it is an embedded field of an unexported type.
func fieldOf(v reflect.Value, index int) reflect.Value {
	f := v.Field(index)
	if f.CanSet() {
		return f
	}
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

func (n *fieldPlan) writeMarshaled(dst []byte, v reflect.Value) (_ []byte, err error) {
	if n.zeroIsEmpty && v.IsZero() {
		return append(dst, 0), nil
	}
	start := len(dst)
	var b []byte
	switch target := v.Addr().Interface(); n.kind {
	case timeNode:
		dst = timetext.AppendStandard(dst, *target.(*time.Time))
	case exactTimeNode:
		dst = timetext.Append(dst, *(*time.Time)(v.Addr().UnsafePointer()))
	case zonedTimeNode:
		dst = timetext.AppendZoned(dst, *(*time.Time)(v.Addr().UnsafePointer()))
	case anyJSONNode:
		b, err = marshalKeepingFloats(v)
	case messageNode:
		dst, err = n.message.Append(dst, v.Addr().UnsafePointer())
	case appendedTextNode:
		dst, err = target.(encoding.TextAppender).AppendText(dst)
	case textNode:
		b, err = target.(encoding.TextMarshaler).MarshalText()
	case binaryNode:
		b, err = target.(encoding.BinaryMarshaler).MarshalBinary()
	default:
		b, err = target.(json.Marshaler).MarshalJSON()
	}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", v.Type(), err)
	}
	dst = append(dst, b...)
	var length [binary.MaxVarintLen64]byte
	return slices.Insert(dst, start, binary.AppendVarint(length[:0], int64(len(dst)-start))...), nil
}

// maxEmptyItems bounds the length of a list whose elements take no bytes, which
// the length of the input cannot bound.
const maxEmptyItems = 1 << 16

func (n *fieldPlan) writeList(dst []byte, v reflect.Value, depth int) (_ []byte, err error) {
	if v.Len() == 0 {
		return append(dst, 0), nil
	}
	dst = binary.AppendVarint(dst, int64(v.Len()))
	start := len(dst)
	for i := range v.Len() {
		if dst, err = n.elem.write(dst, v.Index(i), depth); err != nil {
			return nil, err
		}
	}
	if len(dst) == start && v.Len() > maxEmptyItems {
		return nil, fmt.Errorf("a list of %d empty elements exceeds the limit of %d; store the count instead", v.Len(), maxEmptyItems)
	}
	return append(dst, 0), nil
}

func (n *fieldPlan) writeMap(dst []byte, v reflect.Value, depth int) (_ []byte, err error) {
	if v.Len() == 0 {
		return append(dst, 0), nil
	}
	dst = binary.AppendVarint(dst, int64(v.Len()))
	key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for it := v.MapRange(); it.Next(); {
		key.SetIterKey(it)
		value.SetIterValue(it)
		if dst, err = n.key.write(dst, key, depth); err != nil {
			return nil, err
		}
		if dst, err = n.elem.write(dst, value, depth); err != nil {
			return nil, err
		}
	}
	return append(dst, 0), nil
}
