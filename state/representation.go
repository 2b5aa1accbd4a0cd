package state

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/alias"
	"github.com/weirstream/weir/internal/fixed"
	"github.com/weirstream/weir/internal/memory"
	"github.com/weirstream/weir/internal/snapshot"
)

// ErrNil is returned for an attempt to store a nil pointer or a nil interface in state.
var ErrNil = errors.New("state: nil cannot be kept; use Clear or leave it out")

// class is the way in which values of a type are stored in state memory.
type class uint8

const (
	// inline values are stored in the slot, in their Go memory layout.
	inline class = iota
	// block values are too large to be inline. The slot holds the handle of an arena block that
	// contains the value.
	block
	// str and byt are strings and byte slices, stored as a byteString.
	str
	byt
	// coded values are encoded by a codec and stored as a byteString.
	coded
)

// maxInline is the size in bytes up to which a value is inline.
const maxInline = 48

// representation describes how values of T are stored in a slot of state memory and in snapshots.
// An empty slot owns no memory, and its bytes are undefined.
type representation[T any] struct {
	class class
	// slot is the size of a slot, a multiple of 8. mem is the size of a T, at least 1.
	slot, mem uintptr
	// layout is the layout of a pointer-free T, and nil for other types.
	layout *fixed.Layout
	codec  codec.Codec[T]
	// copiesInput is true if the codec is given a copy of the stored bytes. A codec of
	// the user's, or a view, may return values that point into its input.
	copiesInput bool
	// nilable values are pointers or interfaces.
	nilable bool
	// fresh initializes an empty accumulator. It is nil for other values.
	fresh func(*T)
	// format is the encoding in snapshots.
	format codec.Format
	// scratch is where values are encoded, on the owner's goroutine only.
	scratch []byte
}

// newRepresentation chooses the representation of T. A non-nil c overrides the default.
func newRepresentation[T any](c codec.Codec[T]) (representation[T], error) {
	t := reflect.TypeFor[T]()
	nilable := nilable(t)
	if c != nil {
		return representation[T]{class: coded, slot: byteStringSize, codec: c, copiesInput: alias.HasPointers(t), nilable: nilable, format: c.Format()}, nil
	}
	if !containsEnum(t) {
		if f, err := memoryRepresentation[T](); err == nil {
			return f, nil
		}
	}
	switch {
	case t.Kind() == reflect.String:
		return representation[T]{class: str, slot: byteStringSize, format: codec.Format{ID: "string", Version: 1}}, nil
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !isEnum(t.Elem()):
		return representation[T]{class: byt, slot: byteStringSize, format: codec.Format{ID: "bytes", Version: 1}}, nil
	case t.Kind() == reflect.Interface:
		return representation[T]{}, fmt.Errorf("values of the interface type %v cannot be decoded; name a concrete type or give a Codec", t)
	}
	c, err := codec.For[T]()
	if err != nil {
		return representation[T]{}, fmt.Errorf("values of type %v cannot be encoded: %w", t, err)
	}
	return representation[T]{class: coded, slot: byteStringSize, codec: c, nilable: nilable, format: c.Format()}, nil
}

// representationOf chooses the representation of a state's values from its options.
func representationOf[T any](o options) (representation[T], error) {
	given, err := codecOf[T](o.codec)
	if err != nil {
		return representation[T]{}, err
	}
	if err := o.migrations.check(reflect.TypeFor[T]()); err != nil {
		return representation[T]{}, err
	}
	f, err := newRepresentation(given)
	if err != nil {
		return f, err
	}
	return f, o.migrations.distinct(reflect.TypeFor[T](), f.format, true)
}

// isEnum reports whether t is an integer type with text marshaling. Such values are stored by name,
// because their numbers change when a constant is inserted before others.
func isEnum(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr &&
		p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) &&
		p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// containsEnum reports whether t, or an array element or struct field within it, satisfies isEnum.
func containsEnum(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return containsEnum(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if containsEnum(t.Field(i).Type) {
				return true
			}
		}
		return false
	}
	return isEnum(t)
}

// accumulatorRepresentation returns the representation of accumulators. They keep their Go memory
// layout, so enumerations in them are stored by number.
func accumulatorRepresentation[Acc any]() (representation[Acc], error) {
	if reflect.TypeFor[Acc]() == reflect.TypeFor[[]byte]() {
		return newRepresentation[Acc](nil)
	}
	f, err := memoryRepresentation[Acc]()
	if err != nil {
		err = fmt.Errorf("accumulator: %w; keep it in a []byte", err)
	}
	return f, err
}

// memoryRepresentation returns the representation of a pointer-free T in its Go memory layout.
func memoryRepresentation[T any]() (representation[T], error) {
	t := reflect.TypeFor[T]()
	l, err := fixed.Of(t)
	if err != nil {
		return representation[T]{}, err
	}
	f := representation[T]{class: inline, layout: l, mem: max(t.Size(), 1), format: codec.Format{ID: l.String(), Version: 1, Size: l.Size()}}
	f.slot = align8(f.mem)
	if t.Size() > maxInline {
		f.class, f.slot = block, 8
	}
	if k := t.Kind(); k == reflect.Struct || k == reflect.Array {
		f.format.ID, f.format.Schema = k.String(), l.String()
	}
	return f, nil
}

// put stores v in a slot. held is true if the slot already holds a value. On an error, that value
// is unchanged.
func (f *representation[T]) put(p unsafe.Pointer, a *memory.Arena, held bool, v T) error {
	switch f.class {
	case inline:
		*(*T)(p) = v
		return nil
	case block:
		*(*T)(f.writable(p, a, held)) = v
		return nil
	}
	b, err := f.bytes(&v)
	if err != nil {
		return err
	}
	if held {
		byteStringAt(p).set(a, b)
	} else {
		byteStringAt(p).init(a, b, len(b))
	}
	return nil
}

// bytes returns the bytes to store in a byteString for v. They are valid until the next call.
func (f *representation[T]) bytes(v *T) ([]byte, error) {
	switch f.class {
	case str:
		s := *(*string)(unsafe.Pointer(v))
		return unsafe.Slice(unsafe.StringData(s), len(s)), nil
	case byt:
		return *(*[]byte)(unsafe.Pointer(v)), nil
	}
	if f.nilable && isNil(v) {
		return nil, ErrNil
	}
	b, err := f.codec.Append(f.scratch[:0], *v)
	if err != nil {
		return nil, fmt.Errorf("state: encode a %s: %w", typeName[T](), err)
	}
	if cap(b) <= maxScratch {
		f.scratch = b
	}
	if f.format.Size > 0 && len(b) != f.format.Size {
		return nil, fmt.Errorf("state: the codec of %s declares a size of %d bytes but wrote %d", typeName[T](), f.format.Size, len(b))
	}
	return b, nil
}

// maxScratch is the largest buffer kept for the next encoding, in bytes.
const maxScratch = 1 << 20

func nilable(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface
}

// isNil reports whether a value of a nilable type is nil.
func isNil[T any](v *T) bool { return *(*unsafe.Pointer)(unsafe.Pointer(v)) == nil }

// decode is the inverse of bytes; the value does not alias b.
func (f *representation[T]) decode(b []byte) (T, error) {
	switch f.class {
	case str:
		s := string(b)
		return *(*T)(unsafe.Pointer(&s)), nil
	case byt:
		c := append(make([]byte, 0, len(b)), b...)
		return *(*T)(unsafe.Pointer(&c)), nil
	}
	v, err := f.codec.Decode(f.input(b))
	if err != nil {
		return v, fmt.Errorf("state: decode a %s: %w", typeName[T](), err)
	}
	return v, nil
}

// input returns the stored bytes to pass to the codec, copied if necessary.
func (f *representation[T]) input(b []byte) []byte {
	if f.copiesInput {
		return bytes.Clone(b)
	}
	return b
}

// get reads the value that a slot holds.
func (f *representation[T]) get(p unsafe.Pointer, a *memory.Arena) (T, error) {
	switch f.class {
	case inline:
		return *(*T)(p), nil
	case block:
		return *(*T)(f.blockAt(p, a)), nil
	}
	return f.decode(byteStringAt(p).bytes(a))
}

func (f *representation[T]) blockAt(p unsafe.Pointer, a *memory.Arena) unsafe.Pointer {
	return a.At(*(*memory.Handle)(p))
}

// writable returns the address at which to write the value of an inline or block slot. It copies a
// block that a snapshot still reads, preserving its contents.
func (f *representation[T]) writable(p unsafe.Pointer, a *memory.Arena, held bool) unsafe.Pointer {
	if f.class == inline {
		return p
	}
	h := (*memory.Handle)(p)
	switch {
	case !held:
		*h = a.Alloc(int(f.mem))
	case !a.Writable(*h):
		own := a.Alloc(int(f.mem))
		copy(a.Bytes(own, int(f.mem)), a.Bytes(*h, int(f.mem)))
		a.Free(*h)
		*h = own
	}
	return f.blockAt(p, a)
}

// drop frees the memory that a slot's value owns.
func (f *representation[T]) drop(p unsafe.Pointer, a *memory.Arena) {
	switch f.class {
	case inline:
	case block:
		a.Free(*(*memory.Handle)(p))
	default:
		byteStringAt(p).drop(a)
	}
}

// append appends the value of a slot in its snapshot encoding.
func (f *representation[T]) append(dst []byte, p unsafe.Pointer, v memory.View) []byte {
	switch f.class {
	case inline:
		return f.layout.Append(dst, p)
	case block:
		return f.layout.Append(dst, start(v.Bytes(*(*memory.Handle)(p), int(f.mem))))
	}
	return append(dst, byteStringAt(p).frozen(v)...)
}

// appendItem is append with the length in front, unless it is fixed.
func (f *representation[T]) appendItem(dst []byte, p unsafe.Pointer, v memory.View) []byte {
	if f.format.Size > 0 {
		return f.append(dst, p, v)
	}
	return snapshot.AppendItem(dst, 0, byteStringAt(p).frozen(v))
}

// load decodes exactly src into a slot that is empty.
func (f *representation[T]) load(src []byte, p unsafe.Pointer, a *memory.Arena) error {
	if f.format.Size > 0 && len(src) != f.format.Size {
		return fmt.Errorf("invalid length of %d bytes: a %s takes %d", len(src), typeName[T](), f.format.Size)
	}
	if f.layout == nil {
		byteStringAt(p).init(a, src, len(src))
		return nil
	}
	to := f.writable(p, a, false)
	err := f.layout.Load(to, src)
	if err != nil {
		f.drop(p, a)
	}
	return err
}

// touch prefetches the memory that the slot refers to. For a block it loads both the first and the
// last byte, because the processor fetches cache lines in pairs.
func (f *representation[T]) touch(p unsafe.Pointer, v memory.View) byte {
	if f.class == block {
		b := v.Bytes(*(*memory.Handle)(p), int(f.mem))
		return b[0] + b[len(b)-1]
	}
	return byteStringAt(p).touch(v)
}

var errTruncated = errors.New("the stored value is truncated")

func start(b []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b)) }

func align8(n uintptr) uintptr { return (n + 7) &^ 7 }

func typeName[T any]() string { return reflect.TypeFor[T]().String() }
