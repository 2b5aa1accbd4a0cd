package jsonloss

import (
	"encoding/hex"
	"encoding/json"
	"reflect"
	"testing"
)

// label writes an unexported field, and can refer to itself.
type label struct {
	text string
	next *label
}

func (l label) MarshalJSON() ([]byte, error) { return json.Marshal(l.text) }

// digest holds binary data in a string.
type digest struct{ raw string }

func (d digest) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(d.raw)), nil }

// hexID and HexName marshal themselves as valid text, but JSON does not always call their methods.
type (
	hexID   string
	HexName struct{ Name string }
	rawKey  struct{ text string }
)

func (id hexID) MarshalText() ([]byte, error)  { return hex.AppendEncode(nil, []byte(id)), nil }
func (n HexName) MarshalText() ([]byte, error) { return hexID(n.Name).MarshalText() }
func (k rawKey) MarshalText() ([]byte, error)  { return []byte(k.text), nil }
func (rawKey) MarshalJSON() ([]byte, error)    { return []byte("0"), nil }

// ambiguous has no method MarshalText, because both embedded types have one.
type ambiguous struct {
	HexName
	hexID
}

func TestInvalidStrings(t *testing.T) {
	const invalid = "a\xffb"
	type record struct {
		Data     any
		Excluded string `json:"-"`
		hidden   string
	}
	cycle := &label{text: "\ufffd"}
	cycle.next = cycle
	for name, c := range map[string]struct {
		record record
		want   bool
	}{
		"replacement character":    {record{Data: "\ufffd"}, false},
		"omitted fields":           {record{Excluded: invalid, hidden: invalid}, false},
		"cycle":                    {record{Data: cycle}, false},
		"binary data as text":      {record{Data: []any{digest{invalid}, "\ufffd"}}, false},
		"element":                  {record{Data: []any{nil, [1]string{invalid}}}, true},
		"map key":                  {record{Data: map[string]int{invalid: 1}}, true},
		"string key with a method": {record{Data: map[hexID]int{invalid: 1}}, true},
		"binary key as text":       {record{Data: map[HexName]string{{invalid}: "\ufffd"}}, false},
		"text of a key":            {record{Data: map[rawKey]int{{invalid}: 1}}, true},
		"embedded marshaler":       {record{Data: ambiguous{HexName{invalid}, ""}}, true},
		"field of a marshaler":     {record{Data: label{text: invalid}}, true},
	} {
		if got := HasInvalidString(reflect.ValueOf(&c.record)); got != c.want {
			t.Errorf("%s: HasInvalidString is %t, want %t", name, got, c.want)
		}
	}
}
