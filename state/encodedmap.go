package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// EncodedMapIn declares a map state whose storage the caller implements, and returns the encoding
// of its values. It sets the kind, the value format and the conversion of f; the caller sets the
// rest. The keys must have a fixed size. The options Codec and Migrate apply as they do to MapIn.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func EncodedMapIn[T any](r *Registry, f *entry.Field, opts ...Option) entry.Values[T] {
	return entry.Values[T]{Encoding: newEncodedMap(r, f, anycodec.TypeOf[T](), opts)}
}

func newEncodedMap(r *Registry, f *entry.Field, typ *anycodec.Type, opts []Option) entry.Encoding {
	o, e := collect(opts), new(encodedValues)
	f.Kind = entry.Map
	r.declare(f, o, func() (err error) {
		if e.representation, err = representationOf(typ, o); err == nil {
			e.adopt(f, o.migrations)
		}
		return err
	})
	return e
}

// encodedValues implements entry.Encoding.
type encodedValues struct{ representation }

// adopt completes the field for the representation.
func (e *encodedValues) adopt(f *entry.Field, chain migrations) {
	f.Format, f.Type = e.place.format, e.place.typ
	f.Format.Size, f.ItemSize = 0, e.place.format.Size
	f.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if !entry.SameFormat(stored.Key, f.Key) {
			return entry.Conversion{}, errMapKey
		}
		conv, err := e.from(stored.Format, chain)
		if err != nil {
			return entry.Conversion{}, err
		}
		return conv.field(false, func(dst, src []byte) ([]byte, error) {
			return conv.parts(dst, src, stored.TTL, &conversion{size: f.Key.Size}, f.Key.Size, f.ItemSize)
		}), nil
	}
}

func (e *encodedValues) Type() *erased.Type                        { return e.typ.Type }
func (e *encodedValues) Encode(v unsafe.Pointer) ([]byte, error)   { return e.canonical(v) }
func (e *encodedValues) Decode(src []byte, v unsafe.Pointer) error { return e.stored(src, nil, v) }
