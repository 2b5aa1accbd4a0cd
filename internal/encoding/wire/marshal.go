package wire

import (
	"encoding"
	"net/netip"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// hasMarshaler reports whether a marshaler of n describes the whole value.
func hasMarshaler(n *typewalk.Node) bool {
	return (n.Whole.Binary || n.Whole.Text) && !omitsByTag(n)
}

// omitsByTag reports whether a promoted marshaler may count as whole only because a tag omits the
// other fields. Tags have no meaning here.
func omitsByTag(n *typewalk.Node) bool {
	var embeds, omits bool
	for _, f := range n.Fields {
		embeds = embeds || f.Anonymous
		omits = omits || f.Name != "_" && marshaler.Omitted(f.StructField) || f.Anonymous && omitsByTag(f.Node)
	}
	return embeds && omits
}

// zeroed sets the value at p to zero and returns the pointer to it.
func zeroed(t reflect.Type, p erased.Ref) any {
	v := p.Reflect(t)
	v.Elem().SetZero()
	return v.Interface()
}

func binaryCodec(t reflect.Type) Custom {
	if t == reflect.TypeFor[netip.Addr]() { // Addresses are common, and MarshalBinary allocates.
		return Custom{
			Format: "binary",
			Append: func(dst []byte, p erased.Ref) ([]byte, error) { return erased.As[netip.Addr](p).AppendBinary(dst) },
			Decode: func(src []byte, p erased.Ref) error { return erased.As[netip.Addr](p).UnmarshalBinary(src) },
		}
	}
	return Custom{
		Format: "binary",
		Append: func(dst []byte, p erased.Ref) ([]byte, error) {
			data, err := p.Reflect(t).Interface().(encoding.BinaryMarshaler).MarshalBinary()
			return append(dst, data...), err
		},
		Decode: func(src []byte, p erased.Ref) error {
			return marshaler.ByBinary.Unmarshal(src, zeroed(t, p), marshaler.Stored)
		},
	}
}

func textCodec(t reflect.Type) Custom {
	return Custom{
		Format: "text",
		Append: func(dst []byte, p erased.Ref) ([]byte, error) {
			data, err := p.Reflect(t).Interface().(encoding.TextMarshaler).MarshalText()
			return append(dst, data...), err
		},
		Decode: func(src []byte, p erased.Ref) error {
			return marshaler.ByText.Unmarshal(src, zeroed(t, p), marshaler.Stored)
		},
	}
}
