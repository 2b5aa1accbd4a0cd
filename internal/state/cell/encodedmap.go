package cell

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// NewEncodedMap declares a map state whose storage the caller implements, and returns the encoding of its values. It
// sets the kind, the value format and the conversion of f; the caller sets the rest. The keys must have a fixed size.
// The options Codec and Migrate apply as they do to state.MapIn.
func NewEncodedMap(r *Registry, f *entry.Field, typ *anycodec.Type, o Options) entry.Encoding {
	e := new(encodedValues)
	f.Kind = entry.Map
	r.Declare(f, o, func() (err error) {
		if e.Representation, err = representationOf(r.shared(typ), o); err == nil {
			e.adopt(f, o.Migrations)
		}
		return err
	})
	return e
}

// encodedValues implements entry.Encoding.
type encodedValues struct{ Representation }

// adopt completes the field for the representation.
func (e *encodedValues) adopt(f *entry.Field, chain Migrations) {
	f.Format, f.Type = e.Place.Format, e.Place.Type
	f.Format.Size, f.ItemSize = 0, e.Place.Format.Size
	f.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if !entry.SameFormat(stored.Key, f.Key) {
			return entry.Conversion{}, errMapKey
		}
		conv, err := e.From(stored.Format, chain)
		if err != nil {
			return entry.Conversion{}, err
		}
		return conv.field(false, func(dst, src []byte) ([]byte, error) {
			return conv.parts(dst, src, stored.TTL, &Conversion{Size: f.Key.Size}, f.Key.Size, f.ItemSize)
		}), nil
	}
}

func (e *encodedValues) Type() *erased.Type { return e.Representation.Type.Type }

func (e *encodedValues) Encode(v erased.Ref) ([]byte, error) {
	if layout := e.Place.layout; layout != nil && layout.Plain() {
		return layout.Memory(v), nil
	}
	return e.canonical(v)
}

func (e *encodedValues) Decode(src []byte, v erased.Ref) error {
	return e.DecodeCanonical(src, nil, v)
}
