// Package avrotype gives code without type parameters access to the schema inference of the Avro library,
// which the library offers only as a generic function.
package avrotype

import (
	"reflect"

	"github.com/twmb/avro"
)

// Type is a type T with the functions that infer its schema.
type Type struct {
	Go reflect.Type
	// Box is a record with one field of the type T, named BoxName. It adds no bytes to the encoding or to
	// the value in memory.
	Box                   reflect.Type
	SchemaOf, SchemaOfBox func(...avro.SchemaOpt) (*avro.Schema, error)
}

// BoxName is the name of both the record and the field of a box in a schema.
const BoxName = "value"

type box[T any] struct {
	V T `avro:"value"`
}

// Of returns the description of T.
//
//go:noinline
func Of[T any]() Type {
	return Type{reflect.TypeOf((*T)(nil)).Elem(), reflect.TypeOf((*box[T])(nil)).Elem(), avro.SchemaFor[T], avro.SchemaFor[box[T]]}
}
