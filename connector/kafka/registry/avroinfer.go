package registry

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// inferFunc is avro.SchemaFor of a type.
type inferFunc func(...avro.SchemaOpt) (*avro.Schema, error)

// inferRecord returns the result of infer, unless that schema cannot hold the values of t.
func inferRecord(t reflect.Type, infer func() (*avro.Schema, error)) (*avro.Schema, error) {
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("no Avro schema for %s, which is not a struct: set the schema with registry.Schema", t)
	}
	schema, err := infer()
	if err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w; set the schema with registry.Schema", t, err)
	}
	encoded := t
	if schema.Root().Type != "record" {
		// Version 1.12 of the library calls the text methods of the struct itself, as it does for an element.
		encoded = reflect.SliceOf(t)
	}
	// The AppendText that codec.Timestamp inherits agrees with its own MarshalText.
	if loss := marshaler.VisibleAvroLoss(encoded, reflect.TypeFor[codec.Timestamp]()); loss != "" {
		return nil, fmt.Errorf("the inferred Avro schema would lose a part of %s: %s; "+
			"give the embedded field a name, or set the schema with registry.Schema", t, strings.TrimPrefix(loss, "[]"))
	}
	return schema, nil
}

// inferSchema returns the schema of a struct. The numeric field types of package codec read text but do not write it.
// Depending on its version, the library refuses such a type or infers a string, so they are given their Avro types.
func inferSchema(infer inferFunc, namespace, name string) (*avro.Schema, error) {
	schema, err := infer(avro.WithNamespace(namespace), avro.WithName(name),
		avro.CustomType{GoType: reflect.TypeFor[codec.UnixSeconds](), AvroType: "double"},
		avro.CustomType{GoType: reflect.TypeFor[codec.UnixMillis](), AvroType: "long", LogicalType: "timestamp-millis"},
		avro.CustomType{GoType: reflect.TypeFor[codec.UnixMicros](), AvroType: "long", LogicalType: "timestamp-micros"},
		avro.CustomType{GoType: reflect.TypeFor[codec.LenientInt](), AvroType: "long"},
		avro.CustomType{GoType: reflect.TypeFor[codec.LenientFloat](), AvroType: "double"})
	if err == nil {
		return avro.Parse(schema.String()) // The custom types would match every long and double.
	}
	// The library refuses a custom type for a field that has a logical type in its tag. Such a field needs none.
	if tagged, taggedErr := infer(avro.WithNamespace(namespace), avro.WithName(name)); taggedErr == nil {
		return tagged, nil
	}
	return nil, err
}

// recordName converts the name of a type to a valid Avro name.
func recordName(name string) string {
	name = avrotype.SanitizeName(name)
	if name == "" {
		return "Record"
	}
	return name
}

// splitName splits a full name at its last dot.
func splitName(full string) (namespace, name string) {
	dot := strings.LastIndexByte(full, '.')
	return full[:max(dot, 0)], full[dot+1:]
}

// pointee returns the type to which t points, or t if it is not a pointer.
func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
