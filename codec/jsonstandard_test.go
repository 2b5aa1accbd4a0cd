package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"
)

// byValue and byPointer have marshalers with a value and a pointer receiver.
type (
	byValue   struct{ N int }
	byPointer struct{ N int }
	textHook  struct{ N int }
)

func (v byValue) MarshalJSON() ([]byte, error)    { return fmt.Appendf(nil, `"v%d"`, v.N), nil }
func (p *byPointer) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"p%d"`, p.N), nil }
func (p *byPointer) UnmarshalJSON(b []byte) error {
	_, err := fmt.Sscanf(string(b), `"p%d"`, &p.N)
	return err
}
func (h *textHook) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "t%d", h.N), nil }
func (h *textHook) UnmarshalText(b []byte) error {
	_, err := fmt.Sscanf(string(b), "t%d", &h.N)
	return err
}

type (
	quoted struct {
		F  float64     `json:"f,string"`
		I  int         `json:"i,omitempty,string"`
		Nr json.Number `json:"nr,string"`
		H  textHook    `json:"h,string"` //nolint:staticcheck // it does nothing in encoding/json
	}
	deepPointer struct{ A []map[string][1]**byValue }
	recursive   struct {
		Next *recursive
		P    **byPointer
	}
)

// sameAsStandard encodes a value and decodes inputs as encoding/json does.
func sameAsStandard[T any](t *testing.T, v T, inputs ...string) {
	t.Helper()
	// Go 1.27 decodes "NaN" in quotes, and only the text of a NaN equals itself.
	same := func(a, b T) bool { return reflect.DeepEqual(a, b) || fmt.Sprintf("%#v", a) == fmt.Sprintf("%#v", b) }
	c := JSON[T]()
	want, wantErr := json.Marshal(&v)
	got, err := c.Append(nil, v)
	if !bytes.Equal(got, want) || (err == nil) != (wantErr == nil) {
		t.Errorf("%T: encoded as %s, %v; encoding/json has %s, %v", v, got, err, want, wantErr)
	}
	for _, in := range append(inputs, string(want)) {
		var want T
		wantErr := UnmarshalInput([]byte(in), &want)
		got, err := c.Decode([]byte(in))
		if (err == nil) != (wantErr == nil) || err == nil && !same(got, want) {
			t.Errorf("%T: %s decoded as %+v, %v; encoding/json has %+v, %v", v, in, got, err, want, wantErr)
		}
		many, err := c.(BatchDecoder[T]).DecodeBatch(nil, [][]byte{[]byte(in)})
		if (err == nil) != (wantErr == nil) || err == nil && !same(many[0], want) {
			t.Errorf("%T: %s decoded in a batch as %+v, %v; encoding/json has %+v, %v", v, in, many, err, want, wantErr)
		}
	}
}

func TestJSONWhereTheLibraryDiffers(t *testing.T) {
	v := &byValue{1}
	p := &byPointer{2}
	h := &textHook{3}
	sameAsStandard(t, v)
	sameAsStandard(t, p, `null`, `"p7"`)
	sameAsStandard(t, &p, `null`, `"p7"`)
	sameAsStandard(t, &h, `null`, `"t7"`)
	sameAsStandard(t, deepPointer{[]map[string][1]**byValue{{"a": {&v}}}})
	sameAsStandard(t, recursive{&recursive{P: &p}, nil}, `{"Next":{"P":"p5"}}`)
	sameAsStandard(t, quoted{F: 1.5, I: 2, Nr: "3", H: *h},
		`{"f":"NaN"}`, `{"f":"Inf"}`, `{"f":".1"}`, `{"f":"+1"}`, `{"i":"+1"}`, `{"nr":"+1"}`, `{"nr":"NaN"}`, `{"nr":"12"}`, `{"h":"t4"}`, `{"f":null}`, `{"i":""}`)
	sameAsStandard(t, map[string]byPointer{"a": *p}, `{"a":"p7"}`, `{"a":null}`)
	sameAsStandard(t, map[string]struct{ A [2]textHook }{"a": {}}, `{"a":{"A":["t1","t2"]}}`)
	sameAsStandard(t, map[textHook]int{}, `{"t1":1}`)
	// These types do not need the fallback to encoding/json.
	sameAsStandard(t, map[string]time.Time{"a": time.Unix(1, 0).UTC()}, `{"a":null}`, `{"a":"x"}`)
	sameAsStandard(t, []byPointer{*p}, `["p7",null]`)
	sameAsStandard(t, byPointer{4}, `"p7"`)
}
