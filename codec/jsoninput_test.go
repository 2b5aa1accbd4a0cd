package codec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type purchase struct {
	UserID string
	ID     int `json:"id"`
	Total  int `json:"total_cents"`
	Parts  []purchase
	ByName map[string]*struct{ ShopID int }
}

// purchases maps a document to a part of its error, or to "".
var purchases = map[string]string{
	`{}`: "", `null`: "", `{"userid":"a","extra":{"user_id":1}}`: "", `{"_id":1,"id":2}`: "", `{"id":0,"":1,"__":2}`: "",
	`{"parts":[{"other":1}]}`: "", `{"ByName":{"user_id":{"other":1}}}`: "",
	`{"user_id":"a"}`:                  `json:"user_id"`,
	`{"id":1,"user\u005fid":"a"}`:      `json:"user_id"`,
	`{"id":1,"_USER ID-":"a"}`:         `field UserID`,
	`{"id":1,"totalCents":1}`:          `json:"totalCents"`,
	`{"id":1,"parts":[{"_id":1}]}`:     `json:"_id"`,
	`{"ByName":{"a":{"shop-id":1}}}`:   `json:"shop-id"`,
	`{"payload":{"id":1},"schema":{}}`: `inside the member "payload"`,
	` { "count" : 5 } `:                `no field matches`,
}

func TestJSONRefusesInputThatLeavesAFieldZero(t *testing.T) {
	c := JSON[purchase]()
	for document, want := range purchases {
		src := []byte(document)
		_, single := c.Decode(src)
		_, batch := c.(BatchDecoder[purchase]).DecodeBatch(nil, [][]byte{[]byte(`{"id":1}`), src})
		_, pointer := JSON[*purchase]().Decode(src)
		_, unplanned := WithoutPlan(c).Decode(src)
		for i, err := range []error{single, batch, pointer, unplanned} {
			if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: way %d gives %v, want %q", document, i, err, want)
			}
		}
	}
}

func TestJSONChecksTheLastFieldsOfAWideStruct(t *testing.T) {
	var fields []reflect.StructField
	for i := range 130 {
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: reflect.TypeFor[int]()})
	}
	c := jsonCoder(reflect.StructOf(fields))
	for i := 1; i < len(fields); i++ {
		src := fmt.Appendf(nil, `{"F%d":1,"F%d":1,"f_%d":1}`, (i+64)%130, (i+66)%130, i)
		if c.decodeFast(marshaler.Input, src, reflect.New(c.typ).UnsafePointer()) {
			t.Errorf("the plan accepts %s", src)
		}
	}
}

// A member that only resembles a filled field must not cost a second pass.
func TestJSONPlanHandlesASimilarMemberBesideTheRightOne(t *testing.T) {
	if !coderOf(JSON[purchase]()).decodeFast(marshaler.Input, []byte(`{"_id":"x","id":2}`), unsafe.Pointer(new(purchase))) {
		t.Error("the plan declines")
	}
}

func TestStoredJSONIsNotChecked(t *testing.T) {
	c := JSON[purchase]()
	for document := range purchases {
		var want purchase
		expect.NoError(t, json.Unmarshal([]byte(document), &want))
		for _, c := range []Codec[purchase]{c, struct{ Codec[purchase] }{c}} {
			if got, err := readback.Decode(c, []byte(document)); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %T reads back %+v, %v", document, c, got, err)
			}
		}
	}
}

// inputOnly has no marshaler.
type inputOnly struct{ N int }

func (o *inputOnly) UnmarshalText(text []byte) error {
	o.N = len(text)
	return nil
}

func TestJSONPlanReadsATypeWithoutAMarshaler(t *testing.T) {
	type record struct{ A inputOnly }
	if !HasPlan(JSON[record]()) {
		t.Error("the type has no plan")
	}
	sameAsStandard(t, record{inputOnly{1}}, `{"A":"abc"}`, `{"A":null}`, `{"A":1}`)
}

type (
	Origin struct {
		Host string
		*Zone
	}
	Zone struct {
		ZoneID int `json:",string"`
		Tags   []string
	}
	Cycle struct{ *Cycle }
)

func TestJSONPlanReadsThroughEmbeddedPointers(t *testing.T) {
	type record struct {
		ID int
		*Origin
	}
	c := JSON[record]()
	for _, document := range []string{
		`{"id":1}`, `{"host":"a","id":1}`, `{"host":null}`, `{"tags":["x"],"host":"a\n","zoneid":"7","other":1}`, `{"host":"a","host":"b"}`,
	} {
		var want record
		expect.NoError(t, json.Unmarshal([]byte(document), &want))
		got, src := new(record), []byte(document)
		handled := coderOf(c).decodeFast(marshaler.Input, src, unsafe.Pointer(got))
		clear(src)
		if !handled || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: the plan gives %+v (%v), want %+v", document, *got, handled, want)
		}
		sameAsStandard(t, want)
	}
	_, err := c.Decode([]byte(`{"id":1,"zone_id":"7"}`))
	expect.Error(t, err, `json:"zone_id"`)
	if HasPlan(JSON[Cycle]()) {
		t.Error("a type that embeds itself has a plan")
	}
}

func TestIntegerInAnInterfaceKeepsItsDigits(t *testing.T) {
	type inner struct{ V any }
	type record struct {
		Any    any
		Map    map[string]any
		Nested map[int][]*inner
		Number json.Number
	}
	const layout = `{"Any":%s,"Map":{"a":[1,null,{"b":%[1]s}]},"Nested":{"1":[{"V":%[1]s}]},"Number":7}`
	for text, v := range map[string]any{
		"1766354129907613697": json.Number("1766354129907613697"), "-9007199254740993": json.Number("-9007199254740993"),
		"1152921504606846976": json.Number("1152921504606846976"), "123456789012345678901234567890": json.Number("123456789012345678901234567890"),
		"9007199254740992": float64(1 << 53), "12": 12.0, "0.12345678901234568": 0.12345678901234568, "1e+21": 1e21,
	} {
		src := fmt.Sprintf(layout, text)
		want := record{v, map[string]any{"a": []any{1.0, nil, map[string]any{"b": v}}}, map[int][]*inner{1: {{v}}}, "7"}
		for _, c := range []Codec[record]{JSON[record](), WithoutPlan(JSON[record]())} {
			got, err := c.Decode([]byte(src))
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%T reads %s as %#v, %v", c, src, got, err)
			}
			if out, err := c.Append(nil, got); err != nil || string(out) != src {
				t.Errorf("%T writes %s as %s, %v", c, src, out, err)
			}
		}
	}
}

func TestIntegerInAnInterfaceKeepsItsDigitsInState(t *testing.T) {
	type row struct {
		Stops map[int]int
		Post  any `avro:"-"`
	}
	id := json.Number("1766354129907613697")
	for _, post := range []any{id, 1e18, -3e20, 1e21, map[string]any{"id": id, "joules": []any{2.5e17, 1.0, nil}}} {
		c, want := InState[row](), row{Post: post}
		stored, err := c.Append(nil, want)
		expect.NoError(t, err)
		if got, err := readback.Decode(c, stored); err != nil || !reflect.DeepEqual(got.Post, post) {
			t.Errorf("%#v comes back as %#v, %v", post, got.Post, err)
		}
	}
}

func TestJSONWritesAnInterfaceAsTheStandardLibraryDoes(t *testing.T) {
	p := &byValue{1}
	for _, v := range []any{struct{ P **byValue }{&p}, [1]byPointer{{2}}, map[string]byPointer{"a": {3}}, json.Number("x")} {
		sameAsStandard(t, struct{ V any }{v})
		sameAsStandard(t, map[string]any{"v": v})
	}
}

// BenchmarkJSONDecodeInput measures the records for which the check of members or of integers has work to do.
func BenchmarkJSONDecodeInput(b *testing.B) {
	type Embedded struct{ Key string }
	const unknown = `{"key":"user-1234","ts":1700000012345,"user_agent":"curl","time_zone":"UTC","_ts":1,"val":512,"kind":"view"}`
	b.Run("unknown", benchmarkDecode[visit](unknown))
	b.Run("any", benchmarkDecode[map[string]any](unknown))
	b.Run("embedded", benchmarkDecode[struct{ *Embedded }](unknown))
	b.Run("unplanned", benchmarkDecode[struct {
		Key string
		Err error
	}](unknown))
}

func benchmarkDecode[T any](document string) func(*testing.B) {
	return func(b *testing.B) {
		c, src := JSON[T](), []byte(document)
		for b.Loop() {
			_, err := c.Decode(src)
			check(b, err)
		}
	}
}
