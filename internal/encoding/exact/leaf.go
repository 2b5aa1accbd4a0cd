package exact

import (
	"encoding/json"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Leaf is the encoding of a type that is stored without regard to its kind or its fields.
type Leaf uint8

const (
	// NoLeaf is for all other types.
	NoLeaf Leaf = iota
	// Time is for a type with the memory of a time.Time.
	Time
	// AppendedText calls AppendText and UnmarshalText.
	AppendedText
	// Text calls MarshalText and UnmarshalText.
	Text
	// Binary calls MarshalBinary and UnmarshalBinary.
	Binary
	// JSON calls encoding/json.
	JSON
	// Message is for a generated Protobuf message to which none of the others applies.
	Message
)

func (l *Layout) leaf(t reflect.Type) Leaf {
	if leaf := l.pair(t); leaf != NoLeaf {
		return leaf
	}
	switch {
	case l.replacesJSON() && !l.inlined[t] && l.needsJSON(t):
		return JSON
	case typewalk.MessageOf(t) != nil:
		return Message
	}
	return NoLeaf
}

// needsJSON reports whether a form in place of JSON must leave t to JSON. UnmarshalJSON may rebuild what the fields
// lack, such as an index. MarshalJSON may leave out what would never end, such as the pointer to a parent.
func (l *Layout) needsJSON(t reflect.Type) bool {
	return marshaler.ReadsJSON(t) && !l.whole(t) || marshaler.WritesJSON(t) && mayCycle(t, jsonfields.Reachable) || containsItself(t)
}

// pair is leaf for a time, and for a type that needs its complete pair of marshalers.
func (l *Layout) pair(t reflect.Type) Leaf {
	kind, text := t.Kind(), marshaler.TextPair(t)
	isStruct, isInteger := kind == reflect.Struct, reflect.Int <= kind && kind <= reflect.Uint64
	switch {
	case isTime(t):
		return Time
	case l.inlined[t], t == l.Root && kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return NoLeaf // The base ignores the marshalers.
	case l.replacesJSON() && marshaler.JSONPair(t) && (text || isInteger):
		return JSON // JSON prefers these methods, and stores an enumeration by name.
	case text && marshaler.AppendsText(t), l.Form.Base == schema.AvroBase && marshaler.AppenderPair(t) && !isStruct:
		return AppendedText
	case text:
		return Text
	case !isStruct:
		return NoLeaf
	case marshaler.BinaryPair(t) && (hasUnexported(t) || l.Form.Base == schema.MarshalerBase):
		return Binary
	case l.Form.Base == schema.MessageJSONBase && typewalk.MessageOf(t) != nil:
		return NoLeaf // JSON would lose the value of a renamed field.
	case marshaler.JSONPair(t) && hasUnexported(t):
		return JSON
	}
	return NoLeaf
}

// isTime reports whether t is defined as time.Time, or only embeds such a type.
func isTime(t reflect.Type) bool {
	if t.Kind() == reflect.Struct && t.NumField() == 1 && t.Field(0).Anonymous {
		return isTime(t.Field(0).Type)
	}
	return typewalk.IsTime(t)
}

// baseCallsOneWay reports whether a base other than JSON calls a method of t that lacks its inverse, or
// refuses some values of t.
func (l *Layout) baseCallsOneWay(t reflect.Type, leaf Leaf) bool {
	switch kind := t.Kind(); {
	case marshaler.Text(t):
		return !marshaler.TextPair(t)
	case l.Form.Base == schema.MarshalerBase:
		return marshaler.Binary(t) && !marshaler.BinaryPair(t) || marshaler.JSON(t) && !marshaler.JSONPair(t) && hasUnexported(t)
	case leaf != NoLeaf || l.Form.Base != schema.AvroBase:
		return false
	case t == reflect.TypeFor[json.Number]():
		return true
	case kind == reflect.Pointer:
		return t.Elem().Kind() == reflect.Map // The library may take the only key for the branch of a union.
	case kind == reflect.Struct && t != l.Root, kind == reflect.String, kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return marshaler.AnyText(t)
	}
	return false
}
