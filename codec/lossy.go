package codec

import (
	"fmt"
	"reflect"
)

// Lossy returns the codec that For returned in releases that took a marshaler
// promoted from an embedded field for the struct's own. Of
//
//	struct{ time.Time; N int }
//
// it stores only the time. For other types it equals For.
//
// For reads such state by itself. Lossy is needed only for a type that For
// refuses: give it to state.Migrate or Migrate as the old codec. Fields that were
// not stored decode as zero.
func Lossy[T any]() (Codec[T], error) {
	t := reflect.TypeFor[T]()
	if t == timeType {
		return any(Time()).(Codec[T]), nil
	}
	if c := scalarFor[T](t); c != nil {
		return c, nil
	}
	return lossyComposite[T]()
}

// lossyComposite is Lossy for a type that is neither a scalar nor a time.
func lossyComposite[T any]() (Codec[T], error) {
	t := reflect.TypeFor[T]()
	switch {
	case isTextual(t):
		return guarded[T]{textual[T]{appends: appendsText(t), allocates: true}}, nil
	case isBinary(t):
		return guarded[T]{binaryForm[T]{allocates: true}}, nil
	}
	shape, err := inspect(t)
	if err != nil {
		return nil, err
	}
	c, err := libraryCodec[T](shape)
	if err != nil {
		return nil, err
	}
	return guarded[T]{c}, nil
}

// guarded turns a panic in Decode into an error. An unmarshaler that is promoted
// from an embedded pointer is called on nil.
type guarded[T any] struct{ Codec[T] }

func (g guarded[T]) Decode(src []byte) (v T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &DecodeError{Format: g.Format().ID, Offset: len(src), Err: fmt.Errorf(
				"an unmarshaler in %T panicked, which happens if it is promoted from a nil embedded pointer: %v; read the old state with a type that embeds the value instead of a pointer", v, p)}
		}
	}()
	return g.Codec.Decode(src)
}

// allocateEmbedded allocates the embedded pointers of v through which a method of
// iface is promoted.
func allocateEmbedded(v reflect.Value, iface reflect.Type) {
	for seen := map[reflect.Type]bool{}; v.Kind() == reflect.Struct && !seen[v.Type()]; {
		seen[v.Type()] = true
		for f := range v.Type().Fields() {
			if !f.Anonymous || !f.Type.Implements(iface) && !reflect.PointerTo(f.Type).Implements(iface) {
				continue
			}
			if v = fieldOf(v, f.Index[0]); v.Kind() == reflect.Pointer {
				v.Set(reflect.New(f.Type.Elem()))
				v = v.Elem()
			}
			break
		}
	}
}
