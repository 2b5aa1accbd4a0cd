package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// EncodedMapIn declares a map state whose storage the caller implements, and returns the encoding
// of its values. It sets the kind, the value format and the conversion of f; the caller sets the
// rest. The keys must have a fixed size. The options Codec and Migrate apply as they do to MapIn.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func EncodedMapIn[T any](r *Registry, f *entry.Field, opts ...Option) entry.Values[T] {
	o, e := collect(opts), new(encodedValues[T])
	f.Kind = entry.Map
	r.declare(f, o, func() (err error) {
		if e.repr, err = representationOf[T](o); err == nil {
			adoptEncodedMap(f, e.repr.place, &e.repr, o.migrations)
		}
		return err
	})
	return e
}

// adoptEncodedMap completes the field for a representation.
func adoptEncodedMap(f *entry.Field, place placement, values converter, chain migrations) {
	f.Format, f.Type = place.format, place.typ
	f.Format.Size, f.ItemSize = 0, place.format.Size
	f.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if !entry.SameFormat(stored.Key, f.Key) {
			return entry.Conversion{}, errMapKey
		}
		conv, err := values.from(stored.Format, chain)
		if err != nil {
			return entry.Conversion{}, err
		}
		return conv.field(false, func(dst, src []byte) ([]byte, error) {
			return conv.parts(dst, src, stored.TTL, &conversion{size: f.Key.Size}, f.Key.Size, f.ItemSize)
		}), nil
	}
}

// encodedValues implements entry.Values.
type encodedValues[T any] struct{ repr representation[T] }

func (e *encodedValues[T]) Encode(v *T) ([]byte, error) {
	return e.repr.canonical(v)
}

func (e *encodedValues[T]) Decode(src []byte, v *T) (err error) {
	f := &e.repr
	if f.place.layout != nil {
		return f.place.layout.Load(unsafe.Pointer(v), src)
	}
	if f.decoder == nil || !f.decoder.Decode(src, unsafe.Pointer(v)) {
		*v, err = f.decode(src, nil)
	}
	return err
}
