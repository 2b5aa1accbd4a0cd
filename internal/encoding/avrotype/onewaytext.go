package avrotype

import (
	"encoding"
	"fmt"
	"reflect"
	"strings"
)

// textMethods reports whether the Avro library can write t as text, and whether it can read it from text.
func textMethods(t reflect.Type) (writes, reads bool) {
	pointer := reflect.PointerTo(t)
	writes = pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextAppender]())
	return writes, pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// WritesText reports whether the Avro library can write t as text.
func WritesText(t reflect.Type) bool {
	writes, _ := textMethods(t)
	return writes
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// RefuseOneWayText returns an error if a field of the struct t, at any depth, has a type that only writes text or only
// reads it. The library infers a string for such a field, which it then cannot both write and read. The types for
// which accepted returns true are no error.
func RefuseOneWayText(t reflect.Type, accepted func(reflect.Type) bool) error {
	w := oneWayWalk{accepted: accepted, seen: map[reflect.Type]bool{}, expanded: map[reflect.Type]bool{}}
	return w.fields(t)
}

type oneWayWalk struct {
	accepted func(reflect.Type) bool
	// seen has the types of values, and expanded the structs whose fields are checked. The methods of an embedded
	// struct do not count, so it is only in the second set.
	seen, expanded map[reflect.Type]bool
}

func (w oneWayWalk) fields(t reflect.Type) error {
	if w.expanded[t] {
		return nil
	}
	w.expanded[t] = true
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("avro"), ",")
		target := pointee(f.Type)
		inlined := target.Kind() == reflect.Struct && (f.Anonymous && name == "" || options == "inline")
		var err error
		switch {
		case name == "-":
		case inlined:
			err = w.fields(target)
		case f.IsExported() && !hasBinaryType(options, target):
			err = w.value(f.Type)
		}
		if err != nil {
			return fmt.Errorf("field %s: %w", f.Name, err)
		}
	}
	return nil
}

// hasBinaryType reports whether the options of a tag give t a logical type that is not a string.
func hasBinaryType(options string, t reflect.Type) bool {
	options, _, _ = strings.Cut(options, "default=") // A default takes the rest of the tag.
	for option := range strings.SplitSeq(options, ",") {
		isTime := option == "date" || strings.HasPrefix(option, "time") || strings.HasPrefix(option, "local-time")
		if isTime || option == "uuid" && t.Kind() == reflect.Array {
			return true
		}
	}
	return false
}

func (w oneWayWalk) value(t reflect.Type) error {
	if w.seen[t] {
		return nil
	}
	w.seen[t] = true
	kind := t.Kind()
	needsNoMethod := kind == reflect.String || kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8
	switch writes, reads := textMethods(t); {
	case needsNoMethod, kind == reflect.Interface, writes && reads:
		return nil
	case writes != reads && w.accepted(t):
		return nil
	case writes:
		return fmt.Errorf("type %s implements TextMarshaler but not TextUnmarshaler, so its text could not be read; "+
			"add UnmarshalText", t)
	case reads:
		return fmt.Errorf("type %s implements TextUnmarshaler but not TextMarshaler, so it could not be written as text; "+
			"add MarshalText", t)
	case kind == reflect.Struct:
		return w.fields(t)
	case kind == reflect.Array && t.Elem().Kind() == reflect.Uint8: // It is a fixed, whatever methods its bytes have.
		return nil
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return w.value(t.Elem())
	}
	return nil
}
