package avroread

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// encode writes strings as strings or bytes, and integers as ints, longs and branches.
func encode(values ...any) (b []byte) {
	for _, v := range values {
		switch v := v.(type) {
		case string:
			b = append(binary.AppendVarint(b, int64(len(v))), v...)
		case int:
			b = binary.AppendVarint(b, int64(v))
		case float64:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
		case []byte:
			b = append(b, v...)
		}
	}
	return b
}

// record returns a schema with the given pairs of name and type.
func record(name string, pairs ...string) string {
	var fields []string
	for i := 0; i < len(pairs); i += 2 {
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s}`, pairs[i], pairs[i+1]))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func newDecoder[T any](schema string) (*Decoder, error) {
	s, err := Parse(schema)
	if err != nil {
		return nil, err
	}
	return NewDecoder(s, reflect.TypeFor[T]())
}

func decode[T any](schema string, values ...any) (v T, err error) {
	d, err := newDecoder[T](schema)
	if err != nil {
		return v, err
	}
	rest, _, err := d.Decode(encode(values...), &v)
	if len(rest) > 0 {
		err = fmt.Errorf("%d bytes are left", len(rest))
	}
	return v, err
}

func reads[T any](t *testing.T, want T, schema string, values ...any) {
	t.Helper()
	if got, err := decode[T](schema, values...); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func refuses[T any](t *testing.T, want, schema string, values ...any) {
	t.Helper()
	if got, err := decode[T](schema, values...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %+v, %v, want an error with %q", got, err, want)
	}
}

type cell[T any] struct{ V T }

func column(typ string) string { return record("R", "v", typ) }

func TestLenientSchemas(t *testing.T) {
	for _, schema := range []string{
		`{"type":"record","name":"R","fields":[{"name":"v","type":"string","default":null,"order":"up","aliases":["a b"]}]}`,
		`{"type":"record","name":"my-server.public.1-table","fields":[{"name":"v","type":{"type":"string","avro.java.string":"String"}}]}`,
		`{"type":"error","name":"R","namespace":"a-b","fields":[/* note */{"name":"v","type":{"type":{"type":"string"}},"default":NaN,"doc":"http://x"}]}`,
		column(`{"type":"string","logicalType":"timestamp-millis"}`),
	} {
		reads(t, cell[string]{"a"}, schema, "a")
	}
	reads(t, cell[string]{"in-stock"}, column(`{"type":"enum","name":"a-b","symbols":["in-stock"],"default":"none"}`), 0)
	reads[any](t, object{"order-id": "a", "a.b": int64(1)}, record("R", "order-id", `"string"`, "a.b", `"long"`), "a", 1)
	reads(t, cell[[]int]{[]int{4}}, `{"type":"record","name":"R","fields":[{"name":"v","type":"array","items":"int"}]}`, 1, 4, 0)
	reads(t, cell[time.Time]{time.UnixMilli(4).UTC()}, `{"type":"record","name":"R","fields":[{"name":"v","type":["null","long"],"logicalType":"timestamp-millis"}]}`, 1, 4)
	reads(t, cell[cell[int]]{cell[int]{1}}, record("x.R", "v", `"Later"`, "w", record("Later", "v", `"int"`)), 1, 2)
	refuses[any](t, `unknown type "Nowhere"`, column(`"Nowhere"`))
}

func TestMatching(t *testing.T) {
	type (
		item struct {
			UnitPrice int
			Label     string `json:"title"`
		}
		base  struct{ OrderID string }
		order struct {
			base
			Items  []item
			ByName map[string]*item
		}
	)
	schema := record("R", "order-id", `"string"`, "extra", `"long"`,
		"ITEMS", `{"type":"array","items":`+record("I", "unit_price", `"int"`, "label", `"string"`, "title", `"string"`)+`}`,
		"by_name", `{"type":"map","values":["null","I"]}`)
	want := order{base{"o"}, []item{{2, "b"}}, map[string]*item{"k": {3, "d"}}}
	values := []any{"o", 9, 1, 2, "a", "b", 0, 1, "k", 1, 3, "c", "d", 0}
	reads(t, want, schema, values...)
	reads(t, &want, schema, values...)

	refuses[item](t, `no field matches a column: the columns are "v"`, column(`"int"`), 1)
	refuses[cell[item]](t, `column "v": no field matches`, column(record("I", "x", `"int"`)), 1)
	refuses[cell[time.Time]](t, "no exported field", column(record("I", "x", `"int"`)), 1)
	refuses[item](t, "both column", record("R", "unit_price", `"int"`, "unitprice", `"int"`), 1, 2)
}

func TestMissingColumns(t *testing.T) {
	type row struct {
		V        int
		Note     string `avro:",default="`
		Pointer  *int
		Currency *string       `avro:",default=EUR"`
		Since    time.Time     `avro:",timestamp-micros,default=5"`
		Wait     time.Duration `avro:",default=2"`
		Tags     []string      `avro:",default=[\"a\"]"`
	}
	reads(t, row{1, "", nil, new("EUR"), time.UnixMicro(5).UTC(), 2 * time.Millisecond, []string{"a"}}, column(`"int"`), 1)
	type required struct {
		V    int
		Lost string
	}
	_, err := newDecoder[required](column(`"int"`))
	expect.Error(t, err, "no column for field Lost of avroread.required", "default=")
	inner, err := newDecoder[cell[required]](column(record("I", "v", `"int"`)))
	expect.NoError(t, err)
	_, _, err = inner.Decode([]byte{2}, new(cell[required]))
	expect.Error(t, err, "no column for field Lost of avroread.required")
	type unfit struct {
		N int8 `avro:",default=300"`
	}
	if err := Check(reflect.TypeFor[[]unfit]()); err == nil {
		t.Error("300 is accepted as the default of an int8")
	}
}

func TestUnions(t *testing.T) {
	reads(t, cell[any]{int64(7)}, column(`["null","string","long"]`), 2, 7)
	events := `["null",` + record("A", "v", `"int"`) + "," + record("B", "x", `"int"`, "V", `"long"`) + "," + record("C", "x", `"int"`) + "]"
	reads(t, cell[int]{1}, events, 1, 1)
	reads(t, &cell[int]{2}, events, 2, 1, 2)
	reads[*cell[int]](t, nil, events, 0)
	reads[any](t, object{"x": int32(1)}, events, 3, 1)
	refuses[cell[int]](t, "no field matches", events, 3, 1)
	refuses[cell[int]](t, "the value is null", events, 0)
}

func connect(kind, name string) string {
	return column(fmt.Sprintf(`["null",{"type":%q,"connect.name":"io.debezium.time.%s"}]`, kind, name))
}

func TestTimes(t *testing.T) {
	at := func(d time.Duration) cell[time.Time] { return cell[time.Time]{time.Unix(0, int64(d)).UTC()} }
	reads(t, at(-3*day), connect("int", "Date"), 1, -3)
	reads(t, at(3*time.Millisecond), connect("long", "Timestamp"), 1, 3)
	reads(t, at(-3*time.Microsecond), connect("long", "MicroTimestamp"), 1, -3)
	reads(t, at(3), connect("long", "NanoTimestamp"), 1, 3)
	reads(t, at(3), connect("long", "NanoTime"), 1, 3)
	reads(t, at(time.Hour), connect("string", "ZonedTimestamp"), 1, "1970-01-01T01:00:00Z")
	reads(t, at(time.Hour+time.Second/2), connect("string", "ZonedTime"), 1, "02:00:00.5+01:00")
	reads(t, at(day), connect("string", "IsoDate"), 1, "1970-01-02Z")
	reads(t, cell[time.Duration]{3 * time.Millisecond}, connect("int", "Time"), 1, 3)
	reads(t, cell[time.Duration]{3 * time.Microsecond}, connect("long", "MicroTime"), 1, 3)
	reads(t, cell[time.Duration]{1500}, connect("double", "MicroDuration"), 1, 1.5)
	reads(t, cell[int64]{3}, connect("long", "MicroTimestamp"), 1, 3)
	reads(t, cell[any]{int64(3)}, connect("long", "MicroTimestamp"), 1, 3)

	type tagged struct {
		V time.Time `avro:",timestamp-micros"`
	}
	reads(t, tagged(at(3*time.Microsecond)), column(`"long"`), 3)
	reads(t, tagged(at(3*time.Microsecond)), column(`"int"`), 3)
	reads(t, tagged(at(3*time.Millisecond)), connect("long", "Timestamp"), 1, 3)
	refuses[cell[time.Time]](t, "timestamp-millis", column(`"long"`), 3)
	refuses[cell[time.Duration]](t, "use time.Time", connect("long", "Timestamp"), 1, 3)
	refuses[cell[time.Duration]](t, "overflows", connect("long", "MicroTime"), 1, math.MaxInt)
	refuses[struct {
		V int64 `avro:",timestamp-millis"`
	}](t, "correct the tag", connect("long", "MicroTimestamp"), 1, 3)
}

func TestDecimals(t *testing.T) {
	const variable = `{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data","fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`
	type withDefault struct {
		V *float64
		W int `avro:",default=1"`
	}
	for typ, values := range map[string][]any{
		`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`:                                           {"\x07\xcf"},
		`{"type":"bytes","logicalType":"decimal","scale":"2"}`:                                                       {"\x07\xcf"},
		`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":38,"scale":2}`:                      {[]byte("\x07\xcf")},
		`{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`: {"\x07\xcf"},
		`["null",` + variable + `]`: {1, 2, "\x07\xcf"},
	} {
		reads(t, cell[float64]{19.99}, column(typ), values...)
		reads(t, withDefault{new(19.99), 1}, column(typ), values...)
		reads(t, cell[string]{"19.99"}, column(typ), values...)
		reads(t, cell[*big.Rat]{big.NewRat(1999, 100)}, column(typ), values...)
		refuses[cell[int64]](t, `column "v": the decimal "19.99" does not fit`, column(typ), values...)
	}
	reads(t, cell[int]{-300}, column(`{"type":"bytes","logicalType":"decimal","precision":1,"scale":-2}`), "\xfd")
	reads(t, cell[*big.Int]{big.NewInt(2)}, column(variable), 1, "\x14")
	refuses[cell[uint8]](t, "does not fit", column(variable), 0, "\x01\x00")
	refuses[cell[float64]](t, "limits", column(variable), 1<<30, "\x01")
}

func TestNumbersThatDoNotFit(t *testing.T) {
	refuses[cell[int32]](t, `column "v"`, column(`"long"`), 1<<40)
	refuses[cell[uint64]](t, "overflows", column(`"long"`), -1)
	refuses[cell[*int8]](t, "overflows", column(`["null","int"]`), 1, 300)
	refuses[cell[[]int32]](t, "overflows", column(`{"type":"array","items":"long"}`), 1, 1<<40, 0)
	refuses[cell[map[string]int16]](t, "overflows", column(`{"type":"map","values":"int"}`), 1, "k", 1<<20, 0)
	refuses[cell[int]](t, "1.5", column(`"double"`), 1.5)
	refuses[cell[float32]](t, "overflows", column(`"double"`), 1e300)
	refuses[cell[float64]](t, `column "v"`, column(`"long"`), 1<<53+1)
	refuses[cell[int]](t, "Avro type string does not fit Go type int", column(`"string"`), "1")
}

func TestLimits(t *testing.T) {
	const items = 1 << 20
	doubling := record("E0")
	for i := 1; i < 60; i++ {
		doubling = record(fmt.Sprint("E", i), "a", doubling, "b", fmt.Sprintf(`"E%d"`, i-1))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	refuses[cell[[]cell[[1024]byte]]](t, "limit of 256 MiB", column(`{"type":"array","items":["null",`+record("I", "v", `"bytes"`)+`]}`), items, make([]byte, items+1))
	refuses[any](t, "limit of 256 MiB", `{"type":"array","items":{"type":"array","items":"null"}}`, items, bytes.Repeat(encode(4000, 0), items), 0)
	refuses[any](t, "limit of 256 MiB", doubling)
	refuses[any](t, "the limit is 500000", "["+strings.Repeat("{},", maxElements)+"{}]")
	refuses[any](t, "nested", strings.Repeat(`{"type":"array","items":`, 2000)+`"int"`+strings.Repeat("}", 2000))
	runtime.ReadMemStats(&after)
	if after.TotalAlloc-before.TotalAlloc > 100<<20 {
		t.Errorf("%d bytes were allocated", after.TotalAlloc-before.TotalAlloc)
	}
}

func TestBlocksWithSizes(t *testing.T) {
	type tree struct{ V []tree }
	schema := column(`{"type":"array","items":"R"}`)
	reads(t, tree{[]tree{{[]tree{}}}}, schema, -1, 1, 0, 0)
	refuses[tree](t, "stated size", schema, -1, 2, 0, 0)
}

type shape struct {
	ID    string `avro:"id,alias=name"`
	N     int32  `avro:"n,default=3"`
	Parts []shape
	At    *time.Time
	Price float64
	Rest  any
}

// FuzzDecode checks that the Go type does not change where a value ends.
func FuzzDecode(f *testing.F) {
	f.Add(record("S", "name", `"string"`, "parts", `{"type":"array","items":["S","null"]}`, "rest", `{"type":"map","values":"int"}`), encode("a", 0, 1, "k", 1, 0))
	f.Add(record("a.b", "at", `{"type":"long","connect.name":"io.debezium.time.NanoTime"}`, "price", `{"type":"bytes","logicalType":"decimal","scale":-1}`), encode(1, "a"))
	f.Fuzz(func(t *testing.T, text string, body []byte) {
		d, err := newDecoder[shape](text)
		if err != nil {
			return
		}
		rest, _, err := d.Decode(body, new(shape))
		strict, strictErr := avro.Parse(text)
		if err != nil || strictErr != nil {
			return
		}
		if all, err := strict.Decode(body, new(any)); err == nil && len(all) != len(rest) {
			t.Fatalf("%d bytes are left, and %d by the writer's schema", len(rest), len(all))
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	type visit struct {
		User  string    `avro:"user"`
		N     int64     `avro:"n"`
		At    time.Time `avro:"at"`
		Score float64   `avro:"score"`
	}
	schema := record("R", "user", `"string"`, "n", `"long"`, "at", `{"type":"long","logicalType":"timestamp-millis"}`, "score", `"double"`)
	src, v := encode("user-1", 5, 1<<40, 0.5), new(visit)
	d, err := newDecoder[visit](schema)
	if err != nil {
		b.Fatal(err)
	}
	library := avro.MustParse(schema)
	for name, f := range map[string]func() error{
		"decoder": func() error { _, _, err := d.Decode(src, v); return err },
		"library": func() error { _, err := library.Decode(src, v); return err },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if err := f(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
