// Package avrotype gives code without type parameters access to the schema inference of the Avro library,
// which the library offers only as a generic function.
package avrotype

import (
	"reflect"

	"github.com/twmb/avro"
)

// infer is avro.SchemaFor of a type.
type infer = func(...avro.SchemaOpt) (*avro.Schema, error)

// Type is a type T with the functions that infer its schema.
type Type struct {
	Go reflect.Type
	// Box is a record with one field of the type T, named BoxName. It adds no bytes to the encoding or to
	// the value in memory.
	Box reflect.Type

	// Each of these is an infer. No field or method of Type mentions avro.Schema, because each package that can
	// reach a Type would then compile the 300 generic functions behind the fields of a schema.
	schemaOfBox, schemaOf, schemaOfFields any
}

// BoxName is the name of both the record and the field of a box in a schema.
const BoxName = "value"

type box[T any] struct {
	V T `avro:"value"`
}

// fields has the fields of T without its methods.
type fields[T any] struct {
	V T `avro:",inline"`
}

// Of returns the description of T.
//
//go:noinline
func Of[T any]() Type {
	return Type{
		reflect.TypeOf((*T)(nil)).Elem(), reflect.TypeOf((*box[T])(nil)).Elem(),
		avro.SchemaFor[box[T]], avro.SchemaFor[T], avro.SchemaFor[fields[T]],
	}
}

// SchemaOfBox infers the record of t.Box. The options must name it.
func SchemaOfBox(t Type, options ...avro.SchemaOpt) (*avro.Schema, error) {
	return t.schemaOfBox.(infer)(options...)
}

// SchemaOfRecord infers the record of a struct, or of a pointer to one. The options must name it.
func SchemaOfRecord(t Type, options ...avro.SchemaOpt) (*avro.Schema, error) {
	if writes, reads := textMethods(pointee(t.Go)); writes || reads { // The library would infer a string.
		return t.schemaOfFields.(infer)(options...)
	}
	return t.schemaOf.(infer)(options...)
}
