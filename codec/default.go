package codec

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// For returns the default codec of T:
//
//   - bool, integers, floats, strings, []byte, byte arrays, and types defined from them use the
//     codec of that name, such as Int64.
//   - Integer types that implement encoding.TextMarshaler and TextUnmarshaler use their text, even
//     inside another value. An enum is therefore stored by name and not by number.
//   - time.Time uses the encoding of Time.
//   - Other types that implement TextMarshaler and TextUnmarshaler, or else BinaryMarshaler and
//     BinaryUnmarshaler, with value or pointer receivers, use those methods.
//   - Structs, slices, arrays, maps and pointers use Avro with an inferred schema (see Avro), or
//     JSON if Avro cannot represent the type, as for maps with integer keys. With JSON, an avro tag
//     with an alias or a default is an error, because it would have no effect.
//
// A marshaler that a struct only inherits from an embedded field is ignored if the struct has other
// fields. A type that holds such a struct at any depth is stored as Avro in which each embedded
// field is a separate field. So is a type in which a field shadows a field of an embedded struct.
// Resolve reads the values that Lossy has written for these types, and so does Decode for bytes
// that are invalid in the new encoding.
//
// A nil slice or map may decode as empty, and a pointer to a nil pointer, slice or map may decode
// as a nil pointer. Except in the types of the previous paragraph, a nil embedded pointer decodes
// as a pointer to a zero struct; give the field a name if nil has a meaning.
//
// State and aggregators do not use this encoding where it would change a value, as JSON and Time do, even if
// they are given this codec. They store such a type field by field; see docs/reference/state-types.md.
//
// For returns an error if part of a value would be lost: unexported struct fields, interfaces,
// channels or functions. Give such types a custom codec, or omit the field deliberately with the
// tag avro:"-". For also refuses Protobuf messages: state stores them without a codec, and connectors
// take protobuf.For.
func For[T any]() (Codec[T], error) {
	t := avrotype.Of[T]()
	// State replaces the default codec of a time, so it must differ from a Time that the user has chosen.
	if c, ok := predeclared(t.Go).(Codec[T]); ok && t.Go != timeType {
		return c, nil
	}
	c, err := defaultCoder(t)
	return codecOf[T](c), err
}

// defaultCoder is For without its type parameter.
func defaultCoder(g avrotype.Type) (*coder, error) {
	c, err := chooseDefault(g)
	if err != nil {
		return nil, err
	}
	c.isDefault = true
	return c, nil
}

func chooseDefault(g avrotype.Type) (*coder, error) {
	t := g.Go
	switch c := scalarCoder(t); {
	case c != nil:
		return c, nil
	case t == timeType:
		return newCoder(t, Time().Format(), like(Time())), nil
	case marshaler.Text(t):
		return textCoder(t, marshaler.AppendsText(t), false), nil
	case !isTextual(t) && marshaler.Binary(t):
		return binaryCoder(t, false), nil
	}
	shape, err := inspect(t)
	if loss := defaultLoss(t, shape); loss != "" {
		lossy, _ := lossyCoder(g) // A type that it refuses has no old state.
		return fieldwiseCoder(t, lossy, "Lossy", loss)
	}
	if err != nil {
		return nil, err
	}
	return libraryCoder(g, shape)
}

// defaultLoss describes the part of a t that Lossy would lose, or returns "".
func defaultLoss(t reflect.Type, shape *shape) string {
	switch {
	case isTextual(t) || isBinary(t):
		return t.String() + " inherits a marshaler from an embedded field, which encodes only that field"
	case shape.needsJSON != "":
		return marshaler.JSONLoss(t)
	}
	return marshaler.AvroLoss(t)
}

// libraryCoder returns the coder of the Avro library, or of JSON if the shape needs it.
func libraryCoder(g avrotype.Type, shape *shape) (*coder, error) {
	t := g.Go
	switch {
	case shape.needsJSON != "" && shape.avroOnlyTag != "":
		return nil, fmt.Errorf("no default codec for %s: %s, which only applies to Avro, but the type is stored as JSON: %s; "+
			"keep the stored field name with a tag like json:\"Old\", or give it a codec of its own", t, shape.avroOnlyTag, shape.needsJSON)
	case shape.needsJSON != "":
		return jsonCoder(t), nil
	}
	return avroCoder(g, shape)
}
