package registry

import (
	"net/http"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type jsonOrder struct {
	ID     string `json:"id"`
	UserID int
}

func newJSONOrders(t *testing.T, r *Registry, opts ...Option) codec.Codec[jsonOrder] {
	t.Helper()
	c, err := JSON[jsonOrder](r, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestJSONWireFormat(t *testing.T) {
	const schema = `{"type":"object"}`
	s := newServer(t)
	s.SeedSchema("orders-value", 1, 7, sr.Schema{Schema: schema, Type: sr.TypeJSON})
	c := newJSONOrders(t, s.client(), Subject("orders-value"), Schema(schema), LookUp())
	b, err := c.Append([]byte("x"), jsonOrder{"a", 1})
	if want := "x\x00\x00\x00\x00\x07" + `{"id":"a","UserID":1}`; err != nil || string(b) != want {
		t.Fatalf("wrote %q, %v, want %q", b, err, want)
	}
	s.answer(http.StatusServiceUnavailable)
	_, err = c.Decode(b[1:])
	wantKind(t, err, true, false)
	s.answer(0)
	if got, err := c.Decode(b[1:]); err != nil || got != (jsonOrder{"a", 1}) {
		t.Errorf("got %+v, %v", got, err)
	}
	_, err = c.Decode(append(prefix(7), `{"id":1}`...))
	expect.Error(t, err, "decode json: at byte 12")
	for range 3 {
		_, err = c.Decode(prefix(8))
		wantKind(t, err, false, false)
	}
	if n := s.count("GET /schemas/ids/8"); n != 1 {
		t.Errorf("%d requests for an unknown id, want 1", n)
	}
}

func TestJSONOfAnotherType(t *testing.T) {
	for schema, want := range map[string]string{
		`{"properties":{"ID":{},"more":{}}}`:                                   "",
		`{"properties":{"more":{}},"allOf":[{"properties":{"id":{}}}]}`:        "",
		`{"$ref":"#/$defs/a","$defs":{"a":{"$ref":"#/$defs/a"}}}`:              "",
		`{"properties":{"sku":{}}}`:                                            "no field matches",
		`{"$ref":"#/$defs/Item","$defs":{"Item":{"properties":{"price":{}}}}}`: "no field matches",
		`{"properties":{"id":{},"user_id":{}}}`:                                `json:"user_id"`,
	} {
		s := newServer(t)
		s.SeedSchema("in", 1, 1, sr.Schema{Schema: schema, Type: sr.TypeJSON})
		_, err := newJSONOrders(t, s.client()).Decode(append(prefix(1), "{}"...))
		if want != "" {
			expect.Error(t, err, want)
			wantKind(t, err, false, false)
		} else if err != nil {
			t.Errorf("%s: %v", schema, err)
		}
	}
}

func TestInferredJSONSchema(t *testing.T) {
	type node struct {
		jsonOrder
		At   *time.Time `json:"at"`
		N    int        `json:"n,string"`
		Raw  []byte     `json:"raw"`
		Next *node      `json:"next"`
		Left int        `json:"-"`
	}
	const want = `{"$schema":"http://json-schema.org/draft-07/schema#","additionalProperties":false,"properties":{` +
		`"UserID":{"type":"integer"},"at":{"format":"date-time","type":["string","null"]},"id":{"type":"string"},` +
		`"n":{"type":"string"},"next":{},"raw":{"type":["string","null"]}},"title":"node","type":"object"}`
	if got, err := inferJSONSchema(reflect.TypeFor[node](), "node"); err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	_, err := inferJSONSchema(reflect.TypeFor[struct{ C chan int }](), "")
	expect.Error(t, err, "field C")
}

func TestNestedJSONProperties(t *testing.T) {
	type customer struct{ UserID int }
	type base struct{ Hidden customer }
	type order struct {
		base
		Hidden   any
		Customer *customer
		List     []customer
		ByName   map[string][]customer
		Next     *order
		At       time.Time
	}
	const bad, tag = `{"properties":{"user_id":{}}}`, `json:"user_id"`
	for _, c := range []struct{ properties, want string }{
		{`"customer":` + bad, `in property "customer": field UserID`},
		{`"customer":{"properties":{"sku":{}}}`, "no field matches"},
		{`"customer":{"$ref":"#/$defs/a~1b%20c"}`, tag},
		{`"customer":{"oneOf":[{"type":"null"},` + bad + `]}`, tag},
		{`"list":{"items":` + bad + `}`, tag},
		{`"list":{"prefixItems":[` + bad + `]}`, tag},
		{`"byName":{"additionalProperties":{"items":` + bad + `}}`, tag},
		{`"byName":{"patternProperties":{".":{"items":` + bad + `}}}`, tag},
		{`"next":{"properties":{"next":{"$ref":"#"},"customer":` + bad + `}}`, tag},
		{`"next":{"$ref":"#"},"customer":{"properties":{"userId":{},"more":{}}}`, ""},
		{`"customer":{"$ref":"#/properties/customer"},"list":{"items":true}`, ""},
		{`"customer":{"$ref":"other.json"},"next":{"anyOf":[{"type":["null"]},{}]}`, ""},
		{`"hidden":` + bad + `,"at":` + bad + `,"unread":` + bad, ""},
	} {
		err := checkProperties(`{"$defs":{"a/b c":`+bad+`},"properties":{`+c.properties+`}}`, reflect.TypeFor[order]())
		if c.want != "" {
			expect.Error(t, err, c.want)
		} else if err != nil {
			t.Errorf("%s: %v", c.properties, err)
		}
	}
}
