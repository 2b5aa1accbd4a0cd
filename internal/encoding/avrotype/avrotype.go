// Package avrotype gives code without type parameters access to the schema inference of the Avro library,
// which the library offers only as a generic function.
package avrotype

import (
	"reflect"

	"github.com/twmb/avro"
)

// Infer is avro.SchemaFor of a type.
type Infer func(...avro.SchemaOpt) (*avro.Schema, error)

// Type is a type T with the functions that infer its schema.
type Type struct {
	Go reflect.Type
	// Box is a record with one field of the type T, named BoxName. It adds no bytes to the encoding or to
	// the value in memory.
	Box         reflect.Type
	SchemaOfBox Infer

	schemaOf, schemaOfFields Infer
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

// SchemaOfRecord infers the record of a struct, or of a pointer to one. The options must name it.
func (t Type) SchemaOfRecord(options ...avro.SchemaOpt) (*avro.Schema, error) {
	if writes, reads := textMethods(pointee(t.Go)); writes || reads { // The library would infer a string.
		return t.schemaOfFields(options...)
	}
	return t.schemaOf(options...)
}
