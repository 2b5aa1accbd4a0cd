package state

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// ErrNil is returned for an attempt to store a nil pointer or a nil interface in state.
var ErrNil = errors.New("state: nil cannot be kept; use Clear or leave it out")

// representation moves values of T into and out of slots of state memory.
//
// It and the other generic types of this package hold their parts without type parameters in named
// fields. Embedding would compile a wrapper of each promoted method for every T.
type representation[T any] struct {
	place placement
	codec codec.Codec[T]
	// plan and decoder are the fast path of codec, or nil. They are set only for the values of a
	// keyed state, which one goroutine uses.
	plan    *avroplan.Plan
	decoder *avroplan.Decoder
	// copiesInput is true if the codec is given a copy of the stored bytes. A codec of
	// the user's, or a view, may return values that point into its input.
	copiesInput bool
	// nilable values are pointers or interfaces.
	nilable bool
	// fresh initializes an empty accumulator. It is nil for other values.
	fresh func(*T)
	// scratch is where values are encoded, on the owner's goroutine only.
	scratch []byte
	// spare is a zero variable for the next Update, or nil.
	spare *T
}

// newRepresentation chooses the representation of T. A non-nil c overrides the default.
func newRepresentation[T any](c codec.Codec[T]) (representation[T], error) {
	t := reflect.TypeFor[T]()
	nilable := nilable(t)
	if c != nil {
		return representation[T]{place: inByteString(t, coded, c.Format()), codec: c, copiesInput: alias.HasPointers(t), nilable: nilable}, nil
	}
	if !containsEnum(t) {
		if place, err := inMemoryLayout(t); err == nil {
			return representation[T]{place: place}, nil
		}
	}
	switch {
	case t.Kind() == reflect.String:
		return representation[T]{place: inByteString(t, str, codec.Format{ID: "string", Version: 1})}, nil
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !isEnum(t.Elem()):
		return representation[T]{place: inByteString(t, byt, codec.Format{ID: "bytes", Version: 1})}, nil
	case t.Kind() == reflect.Interface:
		return representation[T]{}, fmt.Errorf("values of the interface type %v cannot be decoded; name a concrete type or give a Codec", t)
	}
	c, err := codec.For[T]()
	if err != nil {
		return representation[T]{}, fmt.Errorf("values of type %v cannot be encoded: %w", t, err)
	}
	return representation[T]{place: inByteString(t, coded, c.Format()), codec: c, nilable: nilable}, nil
}

// representationOf chooses the representation of a keyed state's values from its options.
func representationOf[T any](o options) (representation[T], error) {
	given, err := codecOf[T](o.codec)
	if err != nil {
		return representation[T]{}, err
	}
	if err := o.migrations.check(reflect.TypeFor[T]()); err != nil {
		return representation[T]{}, err
	}
	f, err := newRepresentation(given)
	f.place.format.Size = max(f.place.format.Size, 0) // A negative size also means that the size varies.
	if err != nil {
		return f, err
	}
	f.plan, f.decoder = planOf(f.codec)
	return f, o.migrations.distinct(reflect.TypeFor[T](), f.place.format, true)
}

// planOf returns the plan of an Avro codec of package codec and a new decoder for it. For any other
// codec, including a wrapper, both are nil.
func planOf(c any) (*avroplan.Plan, *avroplan.Decoder) {
	if c, ok := c.(interface{ AvroPlan() *avroplan.Plan }); ok && c.AvroPlan() != nil {
		return c.AvroPlan(), c.AvroPlan().NewDecoder()
	}
	return nil, nil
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
	place, err := inMemoryLayout(reflect.TypeFor[Acc]())
	if err != nil {
		err = fmt.Errorf("accumulator: %w; keep it in a []byte", err)
	}
	return representation[Acc]{place: place}, err
}

// put stores v in a slot. held is true if the slot already holds a value. On an error, that value
// is unchanged.
func (f *representation[T]) put(p unsafe.Pointer, a *memory.Arena, held bool, v *T) error {
	switch f.place.class {
	case inline:
		*(*T)(p) = *v
		return nil
	case block:
		*(*T)(f.place.writable(p, a, held)) = *v
		return nil
	}
	b, err := f.bytes(v)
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
	switch f.place.class {
	case str:
		s := *(*string)(unsafe.Pointer(v))
		return unsafe.Slice(unsafe.StringData(s), len(s)), nil
	case byt:
		return *(*[]byte)(unsafe.Pointer(v)), nil
	}
	if f.nilable && isNil(v) {
		return nil, ErrNil
	}
	if f.plan != nil {
		if b, ok := f.plan.Append(f.scratch[:0], unsafe.Pointer(v)); ok {
			if cap(b) > cap(f.scratch) && cap(b) <= maxScratch {
				f.scratch = b
			}
			return b, nil
		}
	}
	b, err := f.codec.Append(f.scratch[:0], *v)
	if err != nil {
		return nil, fmt.Errorf("state: encode a %s: %w", typeName[T](), err)
	}
	if cap(b) <= maxScratch {
		f.scratch = b
	}
	if f.place.format.Size > 0 && len(b) != f.place.format.Size {
		return nil, fmt.Errorf("state: the codec of %s declares a size of %d bytes but wrote %d", typeName[T](), f.place.format.Size, len(b))
	}
	return b, nil
}

// canonical is like bytes, but returns the snapshot encoding for every class.
func (f *representation[T]) canonical(v *T) ([]byte, error) {
	if f.place.layout == nil {
		return f.bytes(v)
	}
	f.scratch = f.place.layout.Append(f.scratch[:0], unsafe.Pointer(v))
	return f.scratch, nil
}

// stored is the inverse of canonical. a is as for failOnPanic.
func (f *representation[T]) stored(src []byte, a *memory.Arena) (v T, err error) {
	if f.place.layout == nil {
		return f.decode(src, a)
	}
	err = f.place.layout.Load(unsafe.Pointer(&v), src)
	return v, err
}

// maxScratch is the largest buffer kept for the next encoding, in bytes.
const maxScratch = 1 << 20

func nilable(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface
}

// isNil reports whether a value of a nilable type is nil.
func isNil[T any](v *T) bool { return *(*unsafe.Pointer)(unsafe.Pointer(v)) == nil }

// decode is the inverse of bytes; the value does not alias b. a is as for failOnPanic.
func (f *representation[T]) decode(b []byte, a *memory.Arena) (T, error) {
	if f.decoder != nil {
		var v T
		if f.decoder.Decode(b, unsafe.Pointer(&v)) {
			return v, nil
		}
	}
	switch f.place.class {
	case str:
		s := string(b)
		return *(*T)(unsafe.Pointer(&s)), nil
	case byt:
		c := append(make([]byte, 0, len(b)), b...)
		return *(*T)(unsafe.Pointer(&c)), nil
	}
	defer failOnPanic(a)
	v, err := f.codec.Decode(f.input(b))
	if err != nil {
		return v, fmt.Errorf("%w a %s: %w", entry.ErrDecode, typeName[T](), err)
	}
	return v, nil
}

// failOnPanic makes the panic of a decoder a failure of the store, which user code cannot recover. a is nil
// if no user function is on the stack.
func failOnPanic(a *memory.Arena) {
	if a == nil {
		return
	}
	if p := recover(); p != nil {
		err, ok := p.(error)
		if !ok {
			err = fmt.Errorf("%v", p)
		}
		a.Fail(err)
	}
}

// input returns the stored bytes to pass to the codec, copied if necessary.
func (f *representation[T]) input(b []byte) []byte {
	if f.copiesInput {
		return bytes.Clone(b)
	}
	return b
}

// borrow returns a variable that holds v. It allocates only for the first call and for nested calls.
func (f *representation[T]) borrow(v T) *T {
	p := f.spare
	if f.spare = nil; p == nil {
		p = new(T)
	}
	*p = v
	return p
}

// giveBack ends the use of a borrowed variable and returns its value.
func (f *representation[T]) giveBack(p *T) (v T) {
	v, *p = *p, v
	f.spare = p
	return v
}

// get reads the value that a slot holds.
func (f *representation[T]) get(p unsafe.Pointer, a *memory.Arena) (T, error) {
	switch f.place.class {
	case inline:
		return *(*T)(p), nil
	case block:
		return *(*T)(f.place.blockAt(p, a)), nil
	}
	return f.decode(byteStringAt(p).bytes(a), a)
}

var errTruncated = errors.New("the stored value is truncated")

func start(b []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b)) }

func align8(n uintptr) uintptr { return (n + 7) &^ 7 }

func typeName[T any]() string { return reflect.TypeFor[T]().String() }
