package schema

// This file reads the schemas that releases until 0e1bc81a have stored if they were built with twmb/avro 1.12. They
// declare a string for a number that only reads text, such as codec.UnixMillis, although the bytes are a number.
//
// Such a schema equals that of a field that really was a string. Only the values can show the difference, so each is
// converted, and one that does not end where it should fails the restore.

import (
	"encoding"
	"errors"
	"reflect"
	"strings"
)

// mayBeMislabeled reports whether a stored schema may declare a string for the numbers of t.
func mayBeMislabeled(t reflect.Type) bool {
	hasKind := t.Kind() == reflect.Int64 || t.Kind() == reflect.Float64
	pointer := reflect.PointerTo(t)
	return hasKind && pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) &&
		!pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// relabel gives the stored string w the kind of the number r, if that is what its bytes may be.
func (c *compiler) relabel(w, r *Node) {
	isPlainString := w.Kind == String && w.ID == ""
	if !c.fromLibrary || !r.mayBeMislabeled || !isPlainString {
		return
	}
	w.Kind = Long
	if r.Kind == Float64 {
		w.Kind = Float64
	}
	w.relabeled = true
	c.relabeled = true
}

var errWasString = errors.New("a field that is declared as a string in the snapshot is a number now; " +
	"if it really was a string, add a migration from the old type")

// relabeledFloat copies a float. A string of seven bytes has the same size, so it refuses one that is a number's text.
// As a float, those bytes would be less than 1e-30.
func (c *compiler) relabeledFloat(w *Node) step {
	const textSize = 7
	raw := c.raw(w)
	return func(dst, src []byte) ([]byte, []byte, error) {
		text, _, err := cutBytes(src)
		if err == nil && len(text) == textSize && strings.Trim(string(text), "0123456789+-.eE") == "" {
			return nil, nil, errors.New("the value is a text")
		}
		return raw(dst, src)
	}
}
