package registry

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestAvroWithASelectedSchema(t *testing.T) {
	type cart struct {
		Orders []*order         `avro:"orders"`
		At     codec.UnixMillis `avro:"at"`
		Note   string           `avro:"-"`
	}
	const orders, at = `{"name":"orders","type":{"type":"array","items":["null","com.example.Order"]}}`, `{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}`
	s := newServer(t)
	s.SeedSchema("order", 1, 1, sr.Schema{Schema: orderSchema})
	s.SeedSchema("order", 2, 2, sr.Schema{Schema: strings.Replace(orderSchema, "amount", "sum", 1)})
	s.SeedSchema("json", 1, 3, sr.Schema{Schema: "{}", Type: sr.TypeJSON})
	seed := func(version, orderVersion int, fields string) {
		s.SeedSchema("cart", version, 10+version, sr.Schema{
			Schema:     `{"type":"record","name":"Cart","fields":[` + fields + `]}`,
			References: []sr.SchemaReference{{Name: "com.example.Order", Subject: "order", Version: orderVersion}},
		})
	}
	seed(1, 1, orders)
	seed(2, 2, orders+","+at)
	seed(3, 1, orders+","+at)
	seed(4, 1, at+","+orders)
	for id, opts := range map[int][]Option{13: {UseID(13)}, 14: {Subject("cart"), UseLatest()}} {
		c := newAvro[cart](t, s.client(), opts...)
		for range 2 {
			b, err := c.Append(nil, cart{Orders: []*order{{"a", 5}}, At: 7})
			if err != nil || !bytes.HasPrefix(b, prefix(id)) {
				t.Fatalf("wrote %x with schema %d: %v", b, id, err)
			}
			if got, err := c.Decode(b); err != nil || got.At != 7 || *got.Orders[0] != (order{"a", 5}) {
				t.Errorf("got %+v, %v", got, err)
			}
		}
	}
	if n := s.count("GET /subjects/cart/versions/latest"); n != 1 {
		t.Errorf("the latest version was fetched %d times", n)
	}
	for want, option := range map[string]Option{
		"the schema lacks field at": UseID(11), `order has no field with the name or avro tag "sum"`: UseID(12),
		"of type JSON, not AVRO": UseID(3), "check the id": UseID(99), "leave out registry.UseLatest": UseLatest(),
	} {
		_, err := newAvro[cart](t, s.client(), Subject("absent"), option).Append(nil, cart{})
		expect.Error(t, err, want)
		if !errors.Is(err, connector.ErrFatal) {
			t.Errorf("the error is not fatal: %v", err)
		}
	}
}

func TestJSONWithASelectedSchema(t *testing.T) {
	for schema, want := range map[string]string{
		`{"properties":{"ID":{},"note":{}},"required":["ID"]}`:  "",
		`{"properties":{"ID":{}},"additionalProperties":false}`: "no property for field Amount",
		`{"properties":{"id":{}}}`:                              `needs the tag json:"id"`,
		`{"properties":{"ID":{"type":"integer"}}}`:              `property "ID" as string, but the schema requires "integer"`,
		`{"properties":{"Amount":{"type":["null","number"]}}}`:  "",
		`{"required":["note"]}`:                                 `required property "note"`,
	} {
		s := newServer(t)
		s.SeedSchema("s", 1, 7, sr.Schema{Schema: schema, Type: sr.TypeJSON})
		c, err := JSON[order](s.client(), Subject("s"), UseLatest())
		if err != nil {
			t.Fatal(err)
		}
		if b, err := c.Append(nil, order{"a", 1}); want != "" {
			expect.Error(t, err, "cannot write with schema 7", want)
		} else if string(b) != string(prefix(7))+`{"ID":"a","Amount":1}` {
			t.Errorf("wrote %q, %v", b, err)
		}
	}
}

func TestContradictoryOptions(t *testing.T) {
	r := newServer(t).client()
	for want, opts := range map[string][]Option{
		"pass only one": {UseID(1), UseLatest()}, "each set the schema": {UseID(1), Schema("{}")},
		"needs a subject": {UseLatest()}, "invalid schema id -1": {UseID(-1)},
	} {
		_, err := Avro[order](r, opts...)
		expect.Error(t, err, want)
		_, err = JSON[order](r, opts...)
		expect.Error(t, err, want)
	}
}

const guidPrefix, guidPath = "\x010123456789abcdef", "/schemas/guids/30313233-3435-3637-3839-616263646566"

func TestUnknownGUID(t *testing.T) {
	for missing, want := range map[string]string{"nothing": "is this the registry", guidPath: "does not support schema GUIDs", "/": "check sr.URLs"} {
		s := newServer(t)
		s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasPrefix(r.URL.Path, missing) {
				return false
			}
			http.NotFound(w, r)
			return true
		})
		_, err := newAvro[order](t, s.client()).Decode([]byte(guidPrefix))
		expect.Error(t, err, "30313233-", want)
		if errors.Is(err, codec.ErrUnavailable) != (missing == "/") {
			t.Errorf("without %s, the error has the wrong kind: %v", missing, err)
		}
	}
}
