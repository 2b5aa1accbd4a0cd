package codec

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/marshaler"
)

// For returns the default codec of T:
//
//   - bool, integers, floats, strings, []byte, byte arrays, and types defined from them use the
//     codec of that name, such as Int64.
//   - Integer types that implement encoding.TextMarshaler and TextUnmarshaler use their text, even
//     inside another value. An enum is therefore stored by name and not by number.
//   - time.Time uses Time.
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
// For returns an error if part of a value would be lost: unexported struct fields, interfaces,
// channels or functions. Give such types a custom codec, or omit the field deliberately with the
// tag avro:"-".
func For[T any]() (Codec[T], error) {
	t := reflect.TypeFor[T]()
	if t == reflect.TypeFor[time.Time]() {
		return any(Time()).(Codec[T]), nil
	}
	if c := scalarFor[T](t); c != nil {
		return c, nil
	}
	return compositeFor[T]()
}

// compositeFor is For for a type that is neither a scalar nor a time.
func compositeFor[T any]() (Codec[T], error) {
	t := reflect.TypeFor[T]()
	switch {
	case marshaler.Text(t):
		return textual[T]{appends: marshaler.AppendsText(t)}, nil
	case !isTextual(t) && marshaler.Binary(t):
		return binaryForm[T]{}, nil
	}
	shape, err := inspect(t)
	if loss := defaultLoss(t, shape); loss != "" {
		lossy, _ := lossyComposite[T]() // A type that it refuses has no old state.
		return newFieldwise(lossy, "Lossy", loss)
	}
	if err != nil {
		return nil, err
	}
	return libraryCodec[T](shape)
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

// libraryCodec returns the codec of the Avro library, or JSON if the shape needs it.
func libraryCodec[T any](shape *shape) (Codec[T], error) {
	t := reflect.TypeFor[T]()
	switch {
	case shape.needsJSON != "" && shape.avroOnlyTag != "":
		return nil, fmt.Errorf("no default codec for %s: %s, which only applies to Avro, but the type is stored as JSON: %s; "+
			"keep the stored field name with a tag like json:\"Old\", or give it a codec of its own", t, shape.avroOnlyTag, shape.needsJSON)
	case shape.needsJSON != "":
		return JSON[T](), nil
	}
	return libraryAvro[T](shape)
}

// scalarFor returns the codec of a bool, number, string, byte slice or byte array, and nil for
// other types.
func scalarFor[T any](t reflect.Type) Codec[T] {
	switch t.Kind() {
	case reflect.Bool:
		return boolean[T]{}
	case reflect.Float32:
		return word32[T]{"float32"}
	case reflect.Float64:
		return word64[T]{"float64"}
	case reflect.String:
		return text[T]{}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 && !isTextual(t.Elem()) {
			return blob[T]{}
		}
	case reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 && t.Len() > 0 && !isTextual(t.Elem()) {
			return array[T]{}
		}
	}
	return integerFor[T](t)
}

func integerFor[T any](t reflect.Type) Codec[T] {
	var c Codec[T]
	switch t.Kind() {
	case reflect.Int:
		c = machineInt[T]{}
	case reflect.Int8:
		c = word8[T]{"int8"}
	case reflect.Int16:
		c = word16[T]{"int16"}
	case reflect.Int32:
		c = word32[T]{"int32"}
	case reflect.Int64:
		c = word64[T]{"int64"}
	case reflect.Uint:
		c = machineUint[T]{}
	case reflect.Uint8:
		c = word8[T]{"uint8"}
	case reflect.Uint16:
		c = word16[T]{"uint16"}
	case reflect.Uint32:
		c = word32[T]{"uint32"}
	case reflect.Uint64:
		c = word64[T]{"uint64"}
	default:
		return nil
	}
	if isTextual(t) {
		return textual[T]{appends: appendsText(t)}
	}
	return c
}
