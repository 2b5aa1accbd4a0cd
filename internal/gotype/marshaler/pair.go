package marshaler

import "reflect"

// TextPair is Text, except that one type must declare both methods. A type that overrides only UnmarshalText
// of an embedded field does not read what it writes.
func TextPair(t reflect.Type) bool { return paired(t, marshalText, unmarshalText) }

// AppenderPair is TextPair for AppendText and UnmarshalText.
func AppenderPair(t reflect.Type) bool { return paired(t, appendText, unmarshalText) }

// BinaryPair is TextPair for MarshalBinary and UnmarshalBinary.
func BinaryPair(t reflect.Type) bool { return paired(t, marshalBinary, unmarshalBinary) }

// JSONPair is TextPair for MarshalJSON and UnmarshalJSON.
func JSONPair(t reflect.Type) bool { return paired(t, marshalJSON, unmarshalJSON) }

func paired(t reflect.Type, write, read method) bool {
	w, r := write.depth(t), read.depth(t)
	// Beside the embedded field there may be omitted fields, which only the type's own unmarshaler rebuilds.
	return w >= 0 && r >= 0 && (w == r || r == 0 && t.NumField() > 1)
}

// AnyText reports whether t has AppendText, MarshalText or UnmarshalText.
func AnyText(t reflect.Type) bool {
	return appendText.in(t) || marshalText.in(t) || unmarshalText.in(t)
}

// ReadsJSON reports whether t has an UnmarshalJSON for the whole value.
func ReadsJSON(t reflect.Type) bool { return unmarshalJSON.covers(t) }

// WritesJSON reports whether t has a MarshalJSON for the whole value.
func WritesJSON(t reflect.Type) bool { return marshalJSON.covers(t) }

// WritesTextOneWay reports whether t has MarshalText or AppendText, but no UnmarshalText.
func WritesTextOneWay(t reflect.Type) bool {
	return (marshalText.in(t) || appendText.in(t)) && !unmarshalText.in(t)
}

// ReadsJSONOneWay reports whether encoding/json reads t through a method that is declared closer to t than any
// method through which it writes t.
func ReadsJSONOneWay(t reflect.Type) bool {
	write, read := marshalJSON, unmarshalJSON
	if !write.in(t) {
		write = marshalText
	}
	if !read.in(t) {
		read = unmarshalText
	}
	return read.covers(t) && (!write.in(t) || write.depth(t) > read.depth(t))
}

// WritesJSONOneWay reports whether encoding/json writes t through a method, but reads it without one.
func WritesJSONOneWay(t reflect.Type) bool {
	return (marshalJSON.in(t) || marshalText.in(t)) && !unmarshalJSON.in(t) && !unmarshalText.in(t)
}
