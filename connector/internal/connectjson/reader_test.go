package connectjson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

const (
	decimal   = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}`
	variable  = `"type":"struct","name":"io.debezium.data.VariableScaleDecimal"`
	document  = `"type":"string","name":"io.debezium.data.Json"`
	noSchema  = ""
	plainText = `"type":"string"`
)

func timeOf(name string) string { return `"type":"int64","name":"io.debezium.time.` + name + `"` }

func withColumn(schema, value string) []byte {
	if schema == noSchema {
		return []byte(`{"v":` + value + `}`)
	}
	return []byte(`{"schema":{"type":"struct","fields":[{"field":"v",` + schema + `}]},"payload":{"v":` + value + `}}`)
}

// ownDecoder keeps the raw form.
type ownDecoder struct{ Raw string }

func (d *ownDecoder) UnmarshalJSON(raw []byte) error { d.Raw = string(raw); return nil }

// ownDocument expects a document.
type ownDocument struct{ A int }

func (d *ownDocument) UnmarshalJSON(raw []byte) error {
	var m map[string]int
	if err := json.Unmarshal(raw, &m); err != nil {
		panic(err)
	}
	d.A = m["a"]
	return nil
}

// read returns the JSON of the field or the error, followed by the warnings.
func read(field any, tag reflect.StructTag, isKey bool, data []byte) string {
	var log strings.Builder
	t := reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(field).Elem(), Tag: tag}})
	r, row := NewReader(t, isKey, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))), reflect.New(t)
	r.LegacyKeys = true // TestKeysThatDifferFromRowsAreRefused has the other case.
	record := r.Unwrap(data)
	converted, err := r.Convert(record, nil)
	if err == nil && json.Unmarshal(converted, row.Interface()) != nil {
		err = r.Explain(record)
		return fmt.Sprint("error: ", err)
	}
	if err != nil {
		return "error: " + err.Error()
	}
	r.Sample(record)
	text, _ := json.Marshal(row.Elem().Field(0).Addr().Interface())
	if log.Len() > 0 {
		return "warning: " + string(text) + " " + log.String()
	}
	return string(text)
}

// matches compares a result with a value, or with "error: PART" or "warning: PART".
func matches(got, want string) bool {
	kind, part, _ := strings.Cut(want, ": ")
	if kind == "error" || kind == "warning" {
		return strings.HasPrefix(got, kind) && strings.Contains(got, part)
	}
	return got == want
}

type testCase struct {
	schema, value string
	field         any
	want          string
}

func check(t *testing.T, isKey bool, cases []testCase) {
	t.Helper()
	for _, c := range cases {
		if got := read(c.field, "", isKey, withColumn(c.schema, c.value)); !matches(got, c.want) {
			t.Errorf("%s of {%s} in %T: got %s, want %s", c.value, c.schema, c.field, got, c.want)
		}
	}
}

func TestValuesAreConvertedByTheirSchema(t *testing.T) {
	check(t, false, []testCase{
		{decimal, `"B88="`, new(string), `"19.99"`},
		{decimal, `"B88\u003d"`, new(*float64), `19.99`},
		{decimal, `"B88="`, new(codec.LenientFloat), `19.99`},
		{decimal, `"B88="`, new(json.Number), `19.99`},
		{decimal, `"B88="`, new(big.Rat), `"1999/100"`},
		{decimal, `"B2w="`, new(int), `19`},
		{decimal, `"B2w="`, new(big.Int), `19`},
		{decimal, `"B88="`, new(int), `error: 19.99" does not fit an integer`},
		{decimal, `"B88="`, new(bool), `error: a decimal does not fit`},
		{decimal, `19.99`, new(string), `"19.99"`},
		{decimal, `null`, new(*string), `null`},
		{decimal, `""`, new(string), `error: must be Base64`},
		{strings.Replace(decimal, `"2"`, `"x"`, 1), `"B88="`, new(string), `error: no scale`},
		{variable, `{"scale":3,"value":"gw=="}`, new(string), `"-0.125"`},
		{variable, `{"value":"AQ==","scale":-2}`, new(int), `100`},
		{variable, `{"value":"AQ==","scale":99999999}`, new(string), `error: no scale`},
		{variable, `{"scale":1}`, new(float64), `error: lacks its scale or its value`},

		{timeOf("Date"), `19783`, new(time.Time), `"2024-03-01T00:00:00Z"`},
		{timeOf("Date"), `-1`, new(string), `"1969-12-31"`},
		{timeOf("Date"), `19783`, new(codec.UnixSeconds), `1709251200`},
		{timeOf("Date"), `2146033979`, new(time.Time), `error: infinite`},
		{timeOf("Timestamp"), `-1`, new(codec.Timestamp), `"1969-12-31T23:59:59.999Z"`},
		{timeOf("Timestamp"), `1`, new(codec.UnixMicros), `1000`},
		{timeOf("Timestamp"), `-9223372036832400000`, new(time.Time), `error: infinite`},
		{timeOf("MicroTimestamp"), `1`, new(codec.UnixMillis), `error: more precise`},
		{timeOf("MicroTimestamp"), `9223372036854775807`, new(string), `error: infinite`},
		{timeOf("NanoTimestamp"), `1`, new(string), `"1970-01-01T00:00:00.000000001Z"`},
		{timeOf("NanoTimestamp"), `"1"`, new(time.Time), `error: demands an integer`},
		{timeOf("ZonedTimestamp"), `"1970-01-01T02:00:01+02:00"`, new(codec.UnixMillis), `1000`},
		{timeOf("IsoDate"), `"2024-03-01Z"`, new(time.Time), `"2024-03-01T00:00:00Z"`},
		{timeOf("ZonedTime"), `"01:00:01.5+01:00"`, new(time.Duration), `1500000000`},
		{timeOf("IsoTime"), `"01:00:00Z"`, new(time.Time), `"1970-01-01T01:00:00Z"`},
		{timeOf("MicroDuration"), `3600000000`, new(time.Duration), `3600000000000`},
		{timeOf("MicroDuration"), `1.5`, new(time.Duration), `1500`},
		{timeOf("MicroDuration"), `9223372036854775807`, new(time.Duration), `error: 292 years`},
		{timeOf("MicroDuration"), `-90000000001`, new(string), `"-25:00:00.000001"`},
		{timeOf("Time"), `3600500`, new(string), `"01:00:00.5"`},
		{timeOf("MicroTime"), `1`, new(time.Time), `error: use time.Duration`},
		{timeOf("Interval"), `"P0Y0M0DT1H0M0S"`, new(time.Duration), `error: interval.handling.mode=numeric`},

		{document, `"{\"a\": 1}"`, new(struct{ A int }), `{"A":1}`},
		{document, `"{\"a\": 1}"`, new(ownDocument), `{"A":1}`},
		{document, `"[1]"`, new([]int), `[1]`},
		{document, `"[1]"`, new([]byte), `"WzFd"`},
		{document, `"1,\"other\":2"`, new(int), `error: not JSON`},

		{`"type":"array","items":{` + decimal + `}`, `[ "B88=" , null ]`, new([]*float64), `[19.99,null]`},
		{`"type":"map","values":{` + decimal + `}`, `{"a":"B88="}`, new(map[string]float64), `{"a":19.99}`},
		{`"type":"struct","fields":[null,{"field":"a",` + decimal + `}]`, `{"\u0061":"B88="}`, new(map[string]float64), `{"a":19.99}`},
		{`"type":"double"`, `"NaN"`, new(float64), `error: no such number`},
	})
	if got := read(new(float64), `json:",string"`, false, withColumn(decimal, `"B88="`)); got != "19.99" {
		t.Errorf("a field with the option string gets %s", got)
	}
}

func TestFieldsThatAcceptTheRawFormKeepIt(t *testing.T) {
	type parts struct {
		Scale int
		Value string
	}
	check(t, false, []testCase{
		{decimal, `"B88="`, new([]byte), `"B88="`},
		{decimal, `"B88="`, new(json.RawMessage), `"B88="`},
		{decimal, `"B88="`, new(ownDecoder), `{"Raw":"\"B88=\""}`},
		{decimal, `"B88="`, new(any), `warning: "B88="`},
		{decimal, `19.99`, new(any), `19.99`},
		{variable, `{"scale":3,"value":"gw=="}`, new(parts), `{"Scale":3,"Value":"gw=="}`},
		{timeOf("Date"), `19783`, new(int32), `19783`},
		{timeOf("Date"), `19783`, new(ownDecoder), `{"Raw":"19783"}`},
		{timeOf("MicroTimestamp"), `7`, new(codec.UnixMicros), `7`},
		{timeOf("MicroDuration"), `7`, new(int64), `7`},
		{timeOf("IsoDate"), `"2024-03-01Z"`, new(string), `"2024-03-01Z"`},
		{timeOf("ZonedTimestamp"), `"infinity"`, new(string), `"infinity"`},
		{document, `"[1]"`, new(string), `"[1]"`},
		{document, `"[1]"`, new(any), `"[1]"`},
		{document, `"[1]"`, new(json.RawMessage), `warning: "[1]"`},
		{document, `"[1]"`, new(ownDecoder), `{"Raw":"\"[1]\""}`},
		{plainText, `"B88="`, new(string), `"B88="`},
	})
}

func TestKeysThatDifferFromRowsAreRefused(t *testing.T) {
	for _, c := range []testCase{
		{decimal, `"B88="`, new(string), "a type for numbers"},
		{timeOf("MicroTime"), `7`, new(time.Duration), "use int64 for both"},
		{timeOf("Date"), `19783`, new(codec.UnixSeconds), "time.Time for a date"},
	} {
		key := reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(c.field).Elem()}})
		r := NewReader(key, true, slog.New(slog.DiscardHandler))
		if _, err := r.Convert(r.Unwrap(withColumn(c.schema, c.value)), nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: got %v, want an error with %q", key, err, c.want)
		}
	}
}

func TestLegacyKeysKeepTheirForm(t *testing.T) {
	check(t, true, []testCase{
		{decimal, `"B88="`, new(string), `warning: "B88="`},
		{timeOf("MicroTime"), `7`, new(time.Duration), `warning: 7 `},
		{timeOf("Date"), `19783`, new(codec.UnixSeconds), `warning: 19783 `},
		{timeOf("Timestamp"), `7`, new(codec.UnixMillis), `7`},
		// These types cannot hold the raw form.
		{decimal, `"B2w="`, new(int64), `19`},
		{timeOf("Date"), `19783`, new(time.Time), `"2024-03-01T00:00:00Z"`},
		{noSchema, `19783`, new(time.Time), `error: key.converter.schemas.enable=true`},
	})
}

func TestWithoutASchemaTheSettingIsNamed(t *testing.T) {
	const schemas = "value.converter.schemas.enable=true"
	check(t, false, []testCase{
		{noSchema, `"B88="`, new(float64), `error: decimal.handling.mode=double`},
		{noSchema, `"1234"`, new(int), `error: decimal.handling.mode=double`},
		{noSchema, `["B88="]`, new([]codec.LenientFloat), `error: decimal.handling.mode=double`},
		{noSchema, `{"scale":3,"value":"gw=="}`, new(string), `error: decimal.handling.mode=string`},
		{noSchema, `"B88="`, new(big.Rat), `error: decimal.handling.mode=string`},
		{noSchema, `"19.99"`, new(float64), `error: <nil>`}, // The codec's advice is right.
		{noSchema, `19783`, new(*time.Time), `error: ` + schemas},
		{noSchema, `19783`, new(string), `error: ` + schemas},
		{noSchema, `1772366400000000`, new(codec.UnixMillis), `error: time.precision.mode`},
		{noSchema, `"{}"`, new(map[string]int), `error: ` + schemas},
		{noSchema, `"B88="`, new(string), `warning: decimal.handling.mode=string`},
		{noSchema, `3600000000`, new(time.Duration), `warning: ` + schemas},
		{noSchema, `19783`, new(codec.UnixSeconds), `warning: ` + schemas},
		{noSchema, `1772366400000`, new(codec.UnixMicros), `warning: ` + schemas},
		{noSchema, `1772366400000`, new(codec.UnixMillis), `1772366400000`},
		{noSchema, `"anna"`, new(string), `"anna"`},
	})
}

func TestDecimalsMatchBigRat(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		value, scale := make([]byte, 1+random.IntN(40)), random.IntN(40)-10
		for i := range value {
			value[i] = []byte{0, 0xff, byte(random.Uint32())}[random.IntN(3)]
		}
		want := new(big.Rat).SetInt64(int64(int8(value[0])))
		for _, b := range value[1:] {
			want.Add(want.Mul(want, big.NewRat(256, 1)), big.NewRat(int64(b), 1))
		}
		factor, _ := new(big.Rat).SetString(fmt.Sprint("1e", -scale))
		got, err := appendDecimal(nil, []byte(`"`+base64.StdEncoding.EncodeToString(value)+`"`), scale)
		if text := want.Mul(want, factor).FloatString(max(scale, 0)); err != nil || string(got) != text {
			t.Fatalf("%x with the scale %d: got %s, %v; want %s", value, scale, got, err, text)
		}
	}
}

// event reads testdata/event.json, which Debezium 3.7.1.Final has written with its default modes.
type event struct {
	Op    string
	After *struct {
		Price               float64
		Ratio, Cash         string
		Day, At, At3        time.Time
		Clock, Clock3, Span time.Duration
		Prices              []*string
		Days                []time.Time
	}
}

func newEventReader(t testing.TB) (*Reader, []byte) {
	data, err := os.ReadFile("testdata/event.json")
	if err != nil {
		t.Fatal(err)
	}
	return NewReader(reflect.TypeFor[event](), false, slog.New(slog.DiscardHandler)), data
}

func TestSchemaIsWorkedOutOnce(t *testing.T) {
	r, data := newEventReader(t)
	other := bytes.ReplaceAll(data, []byte(`"scale":"2"`), []byte(`"scale":"3"`))
	convert := func(data []byte, price string) {
		if got, err := r.Convert(r.Unwrap(data), nil); err != nil || !bytes.Contains(got, []byte(price)) {
			t.Fatalf("got %s, %v; want %s", got, err, price)
		}
	}
	allocations := testing.AllocsPerRun(10, func() {
		convert(data, `"price":19.99,`)
		convert(other, `"price":1.999,`)
	})
	if allocations > 0 {
		t.Errorf("two records need %v allocations", allocations)
	}
	for i := range 2 * maxSchemas {
		r.Unwrap(withColumn(fmt.Sprint(`"version":`, i), "1"))
	}
	convert(data, `"price":19.99,`)
	if len(r.plans) > maxSchemas {
		t.Errorf("the reader keeps %d plans", len(r.plans))
	}
}

func BenchmarkConvert(b *testing.B) {
	r, data := newEventReader(b)
	for b.Loop() {
		if _, err := r.Convert(r.Unwrap(data), nil); err != nil {
			b.Fatal(err)
		}
	}
}

func FuzzReader(f *testing.F) {
	for _, seed := range [][2]string{
		{decimal, `"B88="`}, {variable, `{"scale":3,"value":"gw=="}`}, {document, `"{\"a\":[1]}"`}, {noSchema, `["B88=",{"v":1}]`},
		{timeOf("Date"), `19783`}, {timeOf("MicroDuration"), `1.5`}, {timeOf("ZonedTime"), `"01:00:01Z"`},
		{`"type":"array","items":{` + decimal + `}`, `["B88=",null]`},
	} {
		f.Add(withColumn(seed[0], seed[1]))
	}
	fields := []any{"", 0, 0.0, time.Time{}, time.Second, codec.UnixMillis(0), []string{}, []byte{}, map[string]any{}, json.RawMessage{}}
	f.Fuzz(func(t *testing.T, data []byte) {
		var wrapper map[string]json.RawMessage
		isObject := json.Unmarshal(data, &wrapper) == nil
		for _, field := range fields {
			r := NewReader(reflect.MapOf(reflect.TypeFor[string](), reflect.TypeOf(field)), false, slog.New(slog.DiscardHandler))
			r.Unwrap(withColumn(decimal, "1")) // The last schema must not matter.
			record := r.Unwrap(data)
			r.Sample(record)
			_ = r.Explain(record)
			if len(record.Payload) != len(data) && (!isObject || !bytes.Equal(record.Payload, wrapper["payload"])) {
				t.Fatalf("the payload is %s", record.Payload)
			}
			var before, after map[string]json.RawMessage
			if got, err := r.Convert(record, nil); err == nil && json.Unmarshal(record.Payload, &before) == nil {
				// A document in a column may exceed the nesting that the library accepts.
				if err := json.Unmarshal(got, &after); len(data) < 10000 && (err != nil || len(after) != len(before)) {
					t.Fatalf("%T: the result %s has other members: %v", field, got, err)
				}
			}
		}
	})
}
