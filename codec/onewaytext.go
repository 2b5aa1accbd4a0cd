package codec

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// hasOneWayText reports whether t only reads text or only writes it, so that an Avro string cannot store it. The Avro
// library needs no methods for strings and bytes, and inferSchema declares the field types of this package as numbers.
func hasOneWayText(t reflect.Type) bool {
	isBytes := t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
	if t.Kind() == reflect.String || isBytes || fieldTypes[t] != nil {
		return false
	}
	pointer := reflect.PointerTo(t)
	writes := pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || appendsText(t)
	reads := pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	return writes != reads
}

// refuseOneWayText returns an error if the inference takes one of the types, for which hasOneWayText is true, for a
// string. Version 1.11 of the Avro library never does. Version 1.12 does, and a job would then write state that it
// cannot restore.
func refuseOneWayText(infer inferFunc, name string, options []avro.SchemaOpt, types []reflect.Type) error {
	// The library alone knows which fields it omits, inlines or encodes by their tags. A mark in place of the type shows
	// whether its methods would decide.
	const mark = "go-one-way-text"
	for _, t := range types {
		marked := avro.CustomType{GoType: t, AvroType: "string", LogicalType: mark}
		schema, err := infer(append(slices.Clip(options), avro.WithName(name), marked)...)
		if err == nil && strings.Contains(schema.String(), mark) {
			return fmt.Errorf("type %s implements only one of TextMarshaler and TextUnmarshaler, so its text could not be "+
				"both written and read; implement both, or give it a codec of its own", t)
		}
	}
	return nil
}
