package wire

import (
	"encoding"
	"net/netip"
	"reflect"
	"unsafe"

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
func zeroed(t reflect.Type, p unsafe.Pointer) any {
	v := reflect.NewAt(t, p)
	v.Elem().SetZero()
	return v.Interface()
}

func binaryCodec(t reflect.Type) Custom {
	if t == reflect.TypeFor[netip.Addr]() { // Addresses are common, and MarshalBinary allocates.
		return Custom{
			Format: "binary",
			Append: func(dst []byte, p unsafe.Pointer) ([]byte, error) { return (*netip.Addr)(p).AppendBinary(dst) },
			Decode: func(src []byte, p unsafe.Pointer) error { return (*netip.Addr)(p).UnmarshalBinary(src) },
		}
	}
	return Custom{
		Format: "binary",
		Append: func(dst []byte, p unsafe.Pointer) ([]byte, error) {
			data, err := reflect.NewAt(t, p).Interface().(encoding.BinaryMarshaler).MarshalBinary()
			return append(dst, data...), err
		},
		Decode: func(src []byte, p unsafe.Pointer) error {
			return zeroed(t, p).(encoding.BinaryUnmarshaler).UnmarshalBinary(src)
		},
	}
}

func textCodec(t reflect.Type) Custom {
	return Custom{
		Format: "text",
		Append: func(dst []byte, p unsafe.Pointer) ([]byte, error) {
			data, err := reflect.NewAt(t, p).Interface().(encoding.TextMarshaler).MarshalText()
			return append(dst, data...), err
		},
		Decode: func(src []byte, p unsafe.Pointer) error {
			return zeroed(t, p).(encoding.TextUnmarshaler).UnmarshalText(src)
		},
	}
}
