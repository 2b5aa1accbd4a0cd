package cell

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// Representation moves values of one type into and out of slots of state memory. No method keeps the
// address of a value, so the typed handles pass their variables with erased.Borrow.
type Representation struct {
	Place Placement
	Type  *anycodec.Type
	// Codec is nil unless the class is coded.
	Codec *anycodec.Codec
	// plan and decoder are the fast path of codec, or nil. They are set only for the values of a
	// keyed state, which one goroutine uses.
	plan    *avroplan.Plan
	decoder *avroplan.Decoder
	// copiesInput is true if the codec is given a copy of the stored bytes. A codec of
	// the user's, or a view, may return values that point into its input.
	copiesInput bool
	// refusesRowForm is the error for a snapshot with the row form, or nil.
	refusesRowForm error
	// nilable values are pointers or interfaces.
	nilable bool
	// rows is true for the rows of a table, whether or not their type has a row form.
	rows bool
	// fresh initializes an empty accumulator. It is nil for other values.
	fresh func(erased.Ref)
	// scratch is where values are encoded, on the owner's goroutine only.
	scratch []byte
	// Spare is a zero variable for the next Update, or nil.
	Spare erased.Ref
}

// newRepresentation chooses the representation of a type. A non-nil c overrides the default.
func newRepresentation(typ *anycodec.Type, c *anycodec.Codec) (Representation, error) {
	if c == anycodec.Rows {
		return rowRepresentation(typ)
	}
	t := typ.Reflect
	f := Representation{Type: typ, Codec: c, nilable: Nilable(t)}
	if c != nil {
		f.Place, f.copiesInput = inByteString(t, Coded, c.Format), alias.HasPointers(t)
		return f, nil
	}
	if place, err := inMemoryLayout(t); err == nil && !marshaler.ContainsEnum(t) {
		f.Place = place
		return f, nil
	}
	switch {
	case t.Kind() == reflect.String:
		f.Place = inByteString(t, String, codec.Format{ID: "string", Version: 1})
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !marshaler.IsEnum(t.Elem()):
		f.Place = inByteString(t, Bytes, codec.Format{ID: "bytes", Version: 1})
	case t.Kind() == reflect.Interface:
		return f, fmt.Errorf("values of the interface type %v cannot be decoded; name a concrete type or give a Codec", t)
	default:
		var err error
		if f.Codec, err = typ.State(); err != nil {
			return f, fmt.Errorf("values of type %v cannot be encoded: %w", t, err)
		}
		f.Place = inByteString(t, Coded, f.Codec.Format)
	}
	return f, nil
}

// representationOf chooses the representation of a keyed state's values from its options.
func representationOf(typ *anycodec.Type, o Options) (Representation, error) {
	if err := cmp.Or(checkCodec(o.Codec, typ.Reflect), o.Migrations.Check(typ.Reflect)); err != nil {
		return Representation{Type: typ}, err
	}
	for _, m := range o.Migrations {
		m.keyed = true
	}
	f, err := newRepresentation(typ, o.Codec)
	f.Place.Format.Size = max(f.Place.Format.Size, 0) // A negative size also means that the size varies.
	if err != nil {
		return f, err
	}
	if f.Codec != nil && f.Codec.Plan != nil {
		f.plan, f.decoder = f.Codec.Plan, f.Codec.Plan.NewDecoder()
		if o.Packing == 0 { // The packed form is faster, but longer.
			f.Place.packed = f.plan.Packed()
		}
		if f.Place.packed != nil {
			f.decoder = f.Place.packed.NewDecoder()
		}
	}
	if f.rows {
		if ambiguous := o.Migrations.distinctIn(anycodec.Rows, typ); ambiguous != nil { // The default form may tell the types apart.
			o.Codec = nil
			f, err = representationOf(typ, o)
			f.refusesRowForm = ambiguous
			return f, err
		}
		return f, o.Migrations.distinctIn(nil, typ)
	}
	return f, o.Migrations.distinct(typ.Reflect, f.Place.Format, true)
}

// IsVerbatim reports whether the type has only numbers, booleans and strings, and each of its values has an encoding
// from which it is decoded unchanged. It is false for a type that is stored in its memory layout.
func (f *Representation) IsVerbatim() bool {
	if f.Codec == nil {
		return f.Place.Class == String
	}
	return f.Codec.Plan != nil && f.Codec.Plan.IsVerbatim()
}

// ReadsBackVerbatim reports whether a single value with these options is encoded, and a read has no other effect than to
// return an equal copy of the value that was stored last.
func ReadsBackVerbatim(r *Registry, typ *anycodec.Type, o Options) bool {
	if o.Codec != nil || o.TTL.On() {
		return false
	}
	f, err := newRepresentation(r.shared(typ), nil)
	return err == nil && f.IsVerbatim()
}

// put stores *v in a slot of some width. held is true if the slot already holds a value. On an error, that value
// is unchanged.
//
// Only a value that replaces another is packed. A value that is written once is read by many snapshots, each
// of which would have to convert it.
func (f *Representation) put(p unsafe.Pointer, width uintptr, a *memory.Arena, held bool, v erased.Ref) error {
	if f.Place.Class <= Block {
		f.Type.Set(f.valueAt(f.Place.Writable(p, a, held)), v)
		return nil
	}
	if held && f.Place.packed != nil && !(f.nilable && IsNil(f.Type.Reflect, v)) {
		if b, ok := f.Place.packed.Append(f.scratch[:0], v.Raw(f.Type.Reflect)); ok {
			f.keepScratch(b)
			memory.ByteStringAt(p).Set(a, b, width)
			return nil
		}
	}
	b, err := f.Bytes(v)
	if err != nil {
		return err
	}
	f.Place.store(p, width, a, held, b)
	return nil
}

// Bytes returns the bytes to store in a memory.ByteString for *v. They are valid until the next call.
func (f *Representation) Bytes(v erased.Ref) ([]byte, error) {
	switch f.Place.Class {
	case String:
		s := *erased.As[string](v)
		return unsafe.Slice(unsafe.StringData(s), len(s)), nil
	case Bytes:
		return *f.asBytes(v), nil
	case Varints:
		return f.varintsOf(v), nil
	}
	if f.nilable && IsNil(f.Type.Reflect, v) {
		return nil, ErrNil
	}
	if f.plan != nil {
		if b, ok := f.plan.Append(f.scratch[:0], v.Raw(f.Type.Reflect)); ok {
			f.keepScratch(b)
			return b, nil
		}
	}
	b, err := f.Codec.Append(f.scratch[:0], v)
	if err != nil {
		return nil, fmt.Errorf("state: encode a %s: %w", f.Type, err)
	}
	if cap(b) <= maxScratch {
		f.scratch = b
	}
	if f.Place.Format.Size > 0 && len(b) != f.Place.Format.Size {
		return nil, fmt.Errorf("state: the codec of %s declares a size of %d bytes but wrote %d", f.Type, f.Place.Format.Size, len(b))
	}
	return b, nil
}

// asBytes returns a value of the class Bytes, whose elements may have a defined type.
func (f *Representation) asBytes(v erased.Ref) *[]byte { return (*[]byte)(v.Raw(f.Type.Reflect)) }

// canonical is like Bytes, but returns the snapshot encoding for every class.
func (f *Representation) canonical(v erased.Ref) ([]byte, error) {
	if f.Place.layout == nil {
		return f.Bytes(v)
	}
	f.scratch = f.Place.layout.Append(f.scratch[:0], v)
	return f.scratch, nil
}

// DecodeCanonical is the inverse of canonical. Its arguments are those of Decode.
func (f *Representation) DecodeCanonical(src []byte, a *memory.Arena, v erased.Ref) error {
	if f.Place.layout == nil {
		return f.Decode(src, a, v)
	}
	return f.Place.layout.Load(v, src)
}

// maxScratch is the largest buffer kept for the next encoding, in bytes.
const maxScratch = 1 << 20

// keepScratch keeps the result of a plan as the next buffer, if the plan had to grow the current one.
func (f *Representation) keepScratch(b []byte) {
	if cap(b) > cap(f.scratch) && cap(b) <= maxScratch {
		f.scratch = b
	}
}

// Nilable reports whether t is a pointer or an interface, whose nil value cannot be stored.
func Nilable(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface
}

// IsNil reports whether a value of the nilable type t is nil.
func IsNil(t reflect.Type, v erased.Ref) bool { return *(*unsafe.Pointer)(v.Raw(t)) == nil }

// Decode is the inverse of Bytes for a type with pointers. It sets the zero value *v, which does not alias b. a is as for FailOnPanic.
func (f *Representation) Decode(b []byte, a *memory.Arena, v erased.Ref) error {
	switch {
	case f.decoder != nil:
		if f.decoder.Decode(b, v) {
			return nil
		}
		f.Type.Clear(v)
		if f.Place.packed != nil {
			b = f.Place.packed.AppendAvro(nil, b)
		}
	case f.Place.Class == String:
		*erased.As[string](v) = string(b)
		return nil
	case f.Place.Class == Bytes:
		*f.asBytes(v) = append(make([]byte, 0, len(b)), b...)
		return nil
	}
	defer FailOnPanic(a)
	if err := f.Codec.Decode(f.input(b), v); err != nil {
		return fmt.Errorf("%w a %s: %w", entry.ErrDecode, f.Type, err)
	}
	return nil
}

// FailOnPanic makes the panic of a decoder a failure of the store, which user code cannot recover. a is nil
// if no user function is on the stack.
func FailOnPanic(a *memory.Arena) {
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
func (f *Representation) input(b []byte) []byte {
	if f.copiesInput {
		return bytes.Clone(b)
	}
	return b
}

// TakeSpare returns a zero variable. It allocates only for the first call and for nested calls.
func (f *Representation) TakeSpare() (p erased.Ref) {
	p, f.Spare = f.Spare, erased.Ref{}
	if p.IsNil() {
		return f.Type.New()
	}
	return p
}

// valueAt returns the value that is stored at p in its Go memory layout.
func (f *Representation) valueAt(p unsafe.Pointer) erased.Ref {
	return erased.FromRaw(f.Type.Reflect, p)
}

// Get reads the value that a slot holds into the zero value *v.
func (f *Representation) Get(p unsafe.Pointer, a *memory.Arena, v erased.Ref) error {
	switch f.Place.Class {
	case Inline:
		f.Type.Set(v, f.valueAt(p))
	case Block:
		f.Type.Set(v, f.valueAt(f.Place.BlockAt(p, a)))
	case Varints:
		f.scratch = f.Place.append(f.scratch[:0], p, a.View())
		return f.Place.layout.Load(v, f.scratch)
	default:
		return f.Decode(f.Place.stored(p, a.View()), a, v)
	}
	return nil
}

var errTruncated = errors.New("the stored value is truncated")

// Start returns the address of the first byte of b.
func Start(b []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b)) }

func align8(n uintptr) uintptr { return (n + 7) &^ 7 }
