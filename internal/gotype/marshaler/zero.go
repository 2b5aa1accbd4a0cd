package marshaler

import (
	"bytes"
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"reflect"
)

// Pair is a marshaler with its unmarshaler. Both take a pointer to the value.
type Pair uint8

// The pairs.
const (
	ByText Pair = iota
	ByBinary
	ByJSON
)

// Origin is where encoded bytes come from.
type Origin uint8

const (
	// Stored bytes were written by the job itself.
	Stored Origin = iota
	// Input may be invalid.
	Input
)

// Unmarshal calls the unmarshaler of v with a copy of src, which the method may retain or change.
//
// Some types refuse what they write for their zero value: uuid.NullUUID writes the text "null", and reads only
// UUIDs. Such bytes give the zero value if they are stored. In input they do so only if that value means null,
// because an enumeration refuses its zero value on purpose.
func (p Pair) Unmarshal(src []byte, v any, from Origin) error {
	return p.AcceptZero(src, v, from, p.unmarshal(bytes.Clone(src), v))
}

// AcceptZero completes Unmarshal for a caller that has called the unmarshaler itself, with the result err.
func (p Pair) AcceptZero(src []byte, v any, from Origin, err error) error {
	if err == nil {
		return nil
	}
	target := reflect.ValueOf(v).Elem()
	if zero, ok := p.marshalZero(target.Type()); !ok || !bytes.Equal(zero, src) {
		return err
	}
	if from == Input && !ZeroMeansNull(target.Type()) {
		return err
	}
	target.SetZero()
	return nil
}

// ZeroMeansNull reports whether the zero value of t stands for an absent value. That is so if it is null as text, in
// JSON or in SQL, if t has a field Valid as sql.Null does, or if t only wraps such a type.
func ZeroMeansNull(t reflect.Type) bool {
	if t.Kind() == reflect.Struct {
		if valid, ok := t.FieldByName("Valid"); ok && valid.Type.Kind() == reflect.Bool {
			return true
		}
		if t.NumField() == 1 && ZeroMeansNull(t.Field(0).Type) {
			return true
		}
	}
	return ByText.writesNull(t) || ByJSON.writesNull(t) || isNullInSQL(t)
}

func (p Pair) writesNull(t reflect.Type) bool {
	zero, ok := p.marshalZero(t)
	return ok && bytes.EqualFold(zero, []byte("null"))
}

func isNullInSQL(t reflect.Type) bool {
	defer func() { _ = recover() }() // A method need not expect the zero value.
	valuer, ok := reflect.New(t).Interface().(driver.Valuer)
	if !ok {
		return false
	}
	v, err := valuer.Value()
	return v == nil && err == nil
}

// RefusesZero reports whether the unmarshaler of t refuses what the marshaler writes for the zero value.
func (p Pair) RefusesZero(t reflect.Type) bool {
	defer func() { _ = recover() }() // A method need not expect the zero value.
	zero, ok := p.marshalZero(t)
	return ok && p.unmarshal(bytes.Clone(zero), reflect.New(t).Interface()) != nil
}

func (p Pair) unmarshal(src []byte, v any) error {
	switch p {
	case ByBinary:
		return v.(encoding.BinaryUnmarshaler).UnmarshalBinary(src)
	case ByJSON:
		return v.(json.Unmarshaler).UnmarshalJSON(src)
	}
	return v.(encoding.TextUnmarshaler).UnmarshalText(src)
}

// marshalZero reports false if the marshaler is missing, fails or panics.
func (p Pair) marshalZero(t reflect.Type) (zero []byte, ok bool) {
	defer func() { _ = recover() }()
	v := reflect.New(t).Interface()
	var err error
	switch {
	case p == ByBinary:
		zero, err = v.(encoding.BinaryMarshaler).MarshalBinary()
	case p == ByJSON:
		zero, err = v.(json.Marshaler).MarshalJSON()
	case marshalText.in(t):
		zero, err = v.(encoding.TextMarshaler).MarshalText()
	default:
		zero, err = v.(encoding.TextAppender).AppendText(nil)
	}
	return zero, err == nil
}
