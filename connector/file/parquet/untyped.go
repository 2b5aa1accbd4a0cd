package parquet

import (
	"reflect"

	meta "github.com/parquet-go/parquet-go/format"
)

// mapValue plans the value of a map's entry. In a row of type any, programs rely
// on the types that parquet-go gives such values: the stored type, behind a
// pointer if the column is optional.
func (p *plan) mapValue(n *node, t reflect.Type, tag tag) (decoder, error) {
	stored := storedType(n)
	if !p.untyped || stored == nil {
		return p.field(n, t, tag)
	}
	unsignedType := reflect.TypeFor[uint64]()
	if n.width == 4 {
		unsignedType = reflect.TypeFor[uint32]()
	}
	// Without its logical type, the column is read as it is stored.
	raw := *n
	if n.storedAsInteger() {
		raw.kind = kindInt
	}
	if n.repetition == meta.Optional {
		stored, unsignedType = reflect.PointerTo(stored), reflect.PointerTo(unsignedType)
	}
	decode, err := p.field(&raw, stored, tag)
	decode = boxed(stored, decode)
	if n.kind != kindUint {
		return decode, err
	}
	return func(dst reflect.Value) error {
		err := decode(dst)
		if v := reflect.Indirect(dst.Elem()); v.IsValid() && v.Int() < 0 {
			dst.Set(asUnsigned(v, unsignedType))
		}
		return err
	}, err
}

// asUnsigned returns the bits of v as t, an unsigned integer or a pointer to one.
func asUnsigned(v reflect.Value, t reflect.Type) reflect.Value {
	if t.Kind() != reflect.Pointer {
		return v.Convert(t)
	}
	pointer := reflect.New(t.Elem())
	pointer.Elem().Set(v.Convert(t.Elem()))
	return pointer
}

// storedType returns the Go type of a leaf's physical type, or nil if n is no
// single value or that type would misrepresent it.
func storedType(n *node) reflect.Type {
	const maxArrayBytes = 1 << 20 // an array is allocated before the limit of a row applies
	if !n.leaf || n.repetition == meta.Repeated || !n.valid() || n.kind == kindDecimal {
		return nil
	}
	switch n.physical {
	case meta.Boolean:
		return reflect.TypeFor[bool]()
	case meta.Int32:
		return reflect.TypeFor[int32]()
	case meta.Int64:
		return reflect.TypeFor[int64]()
	case meta.Float:
		return reflect.TypeFor[float32]()
	case meta.Double:
		return reflect.TypeFor[float64]()
	case meta.ByteArray:
		return reflect.TypeFor[[]byte]()
	case meta.FixedLenByteArray:
		if n.kind != kindFloat && n.width <= maxArrayBytes {
			return reflect.ArrayOf(n.width, reflect.TypeFor[byte]())
		}
	}
	return nil
}
