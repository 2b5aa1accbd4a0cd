package jsonplan

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

// These types have hooks, which the tests never call.
type (
	byValue   struct{ N int }
	byPointer struct{ N int }
	textHook  struct{ N int }
	level     int
)

func (byValue) MarshalJSON() ([]byte, error)    { return nil, nil }
func (*byPointer) MarshalJSON() ([]byte, error) { return nil, nil }
func (*byPointer) UnmarshalJSON([]byte) error   { return nil }
func (*textHook) MarshalText() ([]byte, error)  { return nil, nil }
func (*textHook) UnmarshalText([]byte) error    { return nil }
func (level) MarshalText() ([]byte, error)      { return nil, nil }
func (*level) UnmarshalText([]byte) error       { return nil }

type (
	click struct {
		Key  string `json:"key"`
		TS   int64  `json:"ts,omitempty"`
		Left string `json:"-"`
	}
	nested   struct{ Inner click }
	document struct {
		I   any
		Raw json.RawMessage
		Num json.Number
		ML  map[level]string
		Ds  []document
	}
	chain struct {
		N    int
		Next *chain
		More map[string][]chain
	}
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
	embeds struct{ quoted }
	hidden struct {
		p **byValue //nolint:unused // it must not count
		A **byValue `json:"-"`
		N int
	}
)

func TestPlanCovers(t *testing.T) {
	type hooked struct{ L level }
	type twice struct {
		A int `json:"x"`
		B int `json:"X"`
	}
	for _, c := range []struct {
		v    any
		want bool
	}{
		{click{}, true}, {nested{}, true}, {struct{}{}, true},
		{hooked{}, true}, {twice{}, false}, {document{}, true}, {struct{ nested }{}, true}, {struct{ *nested }{}, false}, {struct{ P *int }{}, true},
		{struct {
			N int `json:"n,string"`
		}{}, true},
		{struct {
			N int `json:"ñ"`
		}{}, true},
		{struct {
			N int `json:"n,omitzero"`
		}{}, true},
		{struct{ N json.Number }{}, true}, {level(1), true}, {map[string]int{}, true}, {map[bool]int{}, false}, {[]any{}, true},
		{[]error{}, false}, {map[json.Number]int{}, false}, {map[any]int{}, false}, {quoted{}, false},
		{struct {
			N int `json:"a&b"`
		}{}, false},
	} {
		if got := Compile(reflect.TypeOf(c.v), nil) != nil; got != c.want {
			t.Errorf("plan for %T: %v", c.v, got)
		}
	}
}

func TestNeedsStandard(t *testing.T) {
	for _, c := range []struct {
		t    reflect.Type
		want bool
	}{
		{reflect.TypeFor[click](), false},
		{reflect.TypeFor[document](), false},
		{reflect.TypeFor[chain](), false},
		{reflect.TypeFor[map[string]time.Time](), false},
		{reflect.TypeFor[map[netip.Addr]*byPointer](), false},
		{reflect.TypeFor[map[string][]byPointer](), false}, // addressable
		{reflect.TypeFor[**int](), false},
		{reflect.TypeFor[hidden](), false},
		{reflect.TypeFor[**byValue](), true},
		{reflect.TypeFor[***byPointer](), true},
		{reflect.TypeFor[**textHook](), true},
		{reflect.TypeFor[deepPointer](), true},
		{reflect.TypeFor[recursive](), true},
		{reflect.TypeFor[quoted](), true},
		{reflect.TypeFor[embeds](), true},
		{reflect.TypeFor[map[string]byPointer](), true},
		{reflect.TypeFor[map[string]struct{ A [2]textHook }](), true},
	} {
		if got := NeedsStandard(c.t); got != c.want {
			t.Errorf("%v: %v", c.t, got)
		}
	}
}
