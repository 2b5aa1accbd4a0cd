package codec

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/gotype/marshaler"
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
	t := avrotype.Of[T]()
	if c, ok := predeclared(t.Go).(Codec[T]); ok {
		return c, nil
	}
	c, err := lossyCoder(t)
	return codecOf[T](c), err
}

// lossyCoder is Lossy for a type other than time.Time.
func lossyCoder(g avrotype.Type) (*coder, error) {
	t := g.Go
	switch c := scalarCoder(t); {
	case c != nil:
		return c, nil
	case isTextual(t):
		return textCoder(t, appendsText(t), true).guard(), nil
	case isBinary(t):
		return binaryCoder(t, true).guard(), nil
	}
	shape, err := inspect(t)
	if err != nil {
		return nil, err
	}
	c, err := libraryCoder(g, shape)
	if err != nil {
		return nil, err
	}
	return c.guard(), nil
}

// guard returns a copy of c that turns a panic during decoding into an error. An
// unmarshaler that is promoted from an embedded pointer is called on nil.
func (c *coder) guard() *coder {
	g := *c
	g.guarded, g.reference = true, guarded{c.reference, c}
	return &g
}

// decodeGuarded declines after a panic, which the reference then reports.
func (c *coder) decodeGuarded(from marshaler.Origin, src []byte, v unsafe.Pointer) (ok bool) {
	defer func() { _ = recover() }()
	return c.avro != nil && c.avro.DecodeFrom(from, src, v) || c.json != nil && c.json.Decode(src, v)
}

// guarded is the reference of a guarded coder.
type guarded struct {
	reference
	of *coder
}

func (g guarded) decode(src []byte, v any) error { return g.decodeFrom(marshaler.Stored, src, v) }

func (g guarded) decodeFrom(from marshaler.Origin, src []byte, v any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &DecodeError{Format: g.of.format.ID, Offset: len(src), Err: fmt.Errorf(
				"an unmarshaler in %v panicked, which happens if it is promoted from a nil embedded pointer: %v; read the old state with a type that embeds the value instead of a pointer", g.of.typ, p)}
		}
	}()
	return decodeFrom(g.reference, from, src, v)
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
