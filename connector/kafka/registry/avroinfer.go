package registry

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// inferRecord returns the result of infer, unless that schema cannot hold the values of t.
func inferRecord(t reflect.Type, infer func() (*avro.Schema, error)) (*avro.Schema, error) {
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("no Avro schema for %s, which is not a struct: set the schema with registry.Schema", t)
	}
	schema, err := infer()
	if err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w; set the schema with registry.Schema", t, err)
	}
	// The AppendText that codec.Timestamp inherits agrees with its own MarshalText.
	if loss := marshaler.VisibleAvroLoss(t, reflect.TypeFor[codec.Timestamp]()); loss != "" {
		return nil, fmt.Errorf("the inferred Avro schema would lose a part of %s: %s; "+
			"give the embedded field a name, or set the schema with registry.Schema", t, loss)
	}
	return schema, nil
}

// numericTypes are the numeric field types of package codec. The library would infer a string for them, because they
// read text. They do not write it.
var numericTypes = []avro.CustomType{
	{GoType: reflect.TypeFor[codec.UnixSeconds](), AvroType: "double"},
	{GoType: reflect.TypeFor[codec.UnixMillis](), AvroType: "long", LogicalType: "timestamp-millis"},
	{GoType: reflect.TypeFor[codec.UnixMicros](), AvroType: "long", LogicalType: "timestamp-micros"},
	{GoType: reflect.TypeFor[codec.LenientInt](), AvroType: "long"},
	{GoType: reflect.TypeFor[codec.LenientFloat](), AvroType: "double"},
}

func isWritable(t reflect.Type) bool {
	return avrotype.WritesText(t) || slices.ContainsFunc(numericTypes, func(c avro.CustomType) bool { return c.GoType == t })
}

// inferSchema returns the schema of a struct, or of a pointer to one.
func inferSchema(g avrotype.Type, namespace, name string) (*avro.Schema, error) {
	if err := avrotype.RefuseOneWayText(pointee(g.Go), isWritable); err != nil {
		return nil, err
	}
	options := []avro.SchemaOpt{avro.WithNamespace(namespace), avro.WithName(name)}
	// The library refuses a custom type for a field with a logical type in its tag. If all have one, none is needed.
	if avrotype.RefuseOneWayText(pointee(g.Go), avrotype.WritesText) == nil {
		return avrotype.SchemaOfRecord(g, options...)
	}
	for _, c := range numericTypes {
		options = append(options, c)
	}
	schema, err := avrotype.SchemaOfRecord(g, options...)
	if err != nil {
		return nil, err
	}
	return avro.Parse(schema.String()) // The custom types would match every long and double.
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
