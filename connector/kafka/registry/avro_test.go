package registry

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestAvroRecordWithoutARequiredColumnIsUndecodable(t *testing.T) {
	type (
		required struct {
			ID    string
			Cents int64
		}
		optional struct {
			ID    string
			Cents int64 `avro:",default=0"`
			Note  *string
			Own   []string `avro:"-"`
		}
	)
	s := newServer(t)
	s.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: orderSchema})
	src := record(t, 1, orderSchema, order{"a", 1})
	_, err := newAvro[*required](t, s.client()).Decode(src)
	expect.Error(t, err, "no column for field Cents")
	if errors.Is(err, codec.ErrUnavailable) {
		t.Errorf("a source could not set the record aside: %v", err)
	}
	c, log := withLog(t, newAvro[optional](t, s.client()))
	if got, err := c.Decode(src); err != nil || got.ID != "a" || log.Len() > 0 {
		t.Errorf("got %+v, %v and the log %q", got, err, log)
	}
}

func TestAvroSchemasAndReferencesOfTheRegistry(t *testing.T) {
	const notFound = `{"error_code":40402,"message":"Version not found"}`
	decode := func(schema string, status int, reference string) (string, error) {
		r, err := New(sr.HTTPClient(&http.Client{Transport: answering(func(r *http.Request) (int, string) {
			switch {
			case r.URL.Path == "/schemas/ids/1":
				return http.StatusOK, schema
			case r.URL.Query().Get("deleted") == "true":
				return status, reference
			}
			return http.StatusNotFound, notFound
		})}))
		if err != nil {
			t.Fatal(err)
		}
		return newAvro[string](t, r).Decode(append(prefix(1), 0))
	}
	const refers = `{"schema":"\"my-db.Kind\"","references":[{"name":"my-db.Kind","subject":"kind","version":1}]}`
	if got, err := decode(refers, http.StatusOK, `{"schema":"{\"type\":\"enum\",\"name\":\"my-db.Kind\",\"symbols\":[\"A\"]}"}`); err != nil || got != "A" {
		t.Errorf("soft-deleted reference: %q, %v", got, err)
	}
	_, err := decode(refers, http.StatusNotFound, notFound)
	expect.Error(t, err, "version 1 of kind", "restore")
	wantKind(t, err, true, true)
	_, err = decode(refers, http.StatusBadGateway, "")
	wantKind(t, err, true, false)
	_, err = decode("{}", 0, "")
	wantKind(t, err, true, true)
	_, err = decode("<html>", 0, "")
	wantKind(t, err, true, false)
	_, err = decode(`{"schema":"{}","schemaType":"JSON"}`, 0, "")
	expect.Error(t, err, "of type JSON, not Avro")
	wantKind(t, err, false, false)
}

func TestAvroWritesNumericFieldTypes(t *testing.T) {
	type numbers struct {
		S    codec.UnixSeconds
		Ms   codec.UnixMillis
		Us   *codec.UnixMicros
		N    []codec.LenientInt
		F    codec.LenientFloat
		Time time.Time
	}
	r := newServer(t).client()
	want := numbers{1.5, 2000, new(codec.UnixMicros(3)), []codec.LenientInt{4}, 5.5, time.Unix(6, 0).UTC()}
	c := newAvro[numbers](t, r, Subject("numbers-value"))
	b, err := c.Append(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got, err := newAvro[struct{ Ms, Us time.Time }](t, r).Decode(b); err != nil || got.Ms.UnixMilli() != 2000 || got.Us.UnixMicro() != 3 {
		t.Errorf("as times: %+v, %v", got, err)
	}
}

func TestAvroWritesAnEpochTypeWithALogicalTypeInItsTag(t *testing.T) {
	type tagged struct {
		At codec.UnixMillis `avro:",timestamp-millis"`
	}
	r := newServer(t).client()
	b, err := newAvro[tagged](t, r, Subject("tagged-value")).Append(nil, tagged{2000})
	expect.NoError(t, err)
	if got, err := newAvro[struct{ At time.Time }](t, r).Decode(b); err != nil || got.At.UnixMilli() != 2000 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// Price has a MarshalText, which a struct that embeds it inherits.
type Price struct{ Cents int64 }

func (p Price) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%d cents", p.Cents), nil }

// The Avro library alone would infer a string for this struct.
func TestAvroLosesNoFieldBesideAnEmbeddedMarshaler(t *testing.T) {
	type offer struct {
		Price
		Item string
	}
	r := newServer(t).client()
	c := newAvro[offer](t, r, Subject("offer-value"))
	b, err := c.Append(nil, offer{Price{5}, "tea"})
	expect.NoError(t, err)
	if !bytes.Contains(b, []byte("tea")) {
		t.Errorf("the message %q lacks the item", b)
	}
}

// phase is an integer that is written by name.
type phase int

func (p phase) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "P%d", int(p)), nil }

func (p *phase) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "P%d", (*int)(p))
	return err
}

func TestAvroDefaultsOfNamedAndCompositeTypes(t *testing.T) {
	type place struct {
		City string `avro:"city"`
		Zip  int    `avro:"zip,default=7"`
		Next *place `avro:"next"`
	}
	type wider struct {
		ID     string
		Phase  phase            `avro:"phase,default=P2"`
		Phases []phase          `avro:"phases,default=[\"P3\"]"`
		Home   place            `avro:"home,default={\"city\":\"x\"}"`
		Trips  []place          `avro:"trips,default=[{\"city\":\"y\",\"next\":{\"city\":\"z\"}}]"`
		Pair   [2]int32         `avro:"pair,default=[1,2]"`
		Gaps   []*int           `avro:"gaps,default=[null,1]"`
		At     codec.UnixMillis `avro:"at,default=5"`
	}
	wantDecoded(t, wider{
		ID: "a", Phase: 2, Phases: []phase{3}, Home: place{"x", 7, nil}, Trips: []place{{"y", 7, &place{"z", 7, nil}}},
		Pair: [2]int32{1, 2}, Gaps: []*int{nil, new(1)}, At: 5,
	}, orderSchema, order{"a", 1})
}

// selfAware keeps the address at which it was decoded.
type selfAware struct {
	text string
	self *selfAware
}

func (s *selfAware) UnmarshalText(text []byte) error {
	s.text, s.self = string(text), s
	return nil
}

func TestAvroValuesOutliveLaterRecords(t *testing.T) {
	const text, list = `"string"`, `{"type":"array","items":"string"}`
	s := newServer(t)
	s.SeedSchema("texts", 1, 1, sr.Schema{Schema: text})
	s.SeedSchema("lists", 1, 2, sr.Schema{Schema: list})
	if got, err := newAvro[selfAware](t, s.client()).Decode(record(t, 1, text, "a")); err != nil || got.self.text != "a" {
		t.Errorf("the unmarshaler's receiver became %+v (error %v)", got.self, err)
	}
	c := newAvro[[]string](t, s.client())
	first, _ := c.Decode(record(t, 2, list, []string{"a"}))
	second, err := c.Decode(record(t, 2, list, []string{"b"}))
	if fmt.Sprint(first, second) != "[a] [b]" {
		t.Errorf("got %v and %v (error %v)", first, second, err)
	}
}
