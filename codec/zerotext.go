package codec

import (
	"reflect"

	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// zeroTextDecoder returns a decoder for a format of the Avro library, or nil if t needs none. The library calls
// UnmarshalText itself, so it fails on a part that refuses the text of its zero value; see marshaler.Pair.
func zeroTextDecoder(t reflect.Type, stored Format, from marshaler.Origin) decoder {
	l := exact.Of(t, schema.Form{Base: schema.AvroBase})
	needed := false
	for part := range l.Parts {
		refuses := isTextual(part) && marshaler.ByText.RefusesZero(part)
		needed = needed || refuses && (from == marshaler.Stored || marshaler.ZeroMeansNull(part))
	}
	if !needed {
		return nil
	}
	c := exactCoder(l, nil)
	if c == nil {
		return nil
	}
	if from == marshaler.Input {
		root := c.reference.(fieldwise).root
		c.avro = nil
		c.reference = referenceFuncs{c.reference.append, func(src []byte, v any) error {
			return root.decodeWith(fieldReader{from: from, likeLibrary: true}, src, reflect.ValueOf(v).Elem())
		}}
	}
	decode, notes, err := c.reading(c.convert(stored, false))
	if err != nil || notes != nil {
		return nil
	}
	return decode
}
