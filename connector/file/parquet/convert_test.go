//go:build long

package parquet

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/big"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	goparquet "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func TestTypesThatAreNotTheirUnderlyingKind(t *testing.T) {
	gives(t, plain(t, "10.0.0.1"), net.ParseIP("10.0.0.1"))
	refuses[time.Duration](t, plain(t, noon), "time.Duration")
}

func TestNumbers(t *testing.T) {
	gives(t, plain(t, uint32(4e9)), int64(4e9))
	gives(t, plain(t, uint64(math.MaxUint64)), "18446744073709551615")
	gives(t, plain(t, int64(math.MinInt64)), int64(math.MinInt64))
	gives[any](t, plain(t, uint64(1<<63)), uint64(1<<63))
	gives(t, plain(t, -3.0), int8(-3))
	gives(t, plain(t, int64(-3)), -3.0)
	gives(t, plain(t, "-12"), -12)
	gives(t, plain(t, 1), true)
	refuses[int32](t, plain(t, int64(5e9)), "out of the range of int32")
	refuses[uint64](t, plain(t, -1), "out of the range")
	refuses[int64](t, plain(t, uint64(1<<63)), "out of the range")
	refuses[int](t, plain(t, 1.5), "not an integer")
	refuses[int](t, plain(t, math.NaN()), "not an integer")
	refuses[int](t, plain(t, strings.Repeat("x", 1e5)), "not an integer")
	refuses[float32](t, plain(t, 1e300), "out of the range")
	refuses[float64](t, plain(t, int64(1<<53+1)), "more digits")
	refuses[bool](t, plain(t, 2), "not a boolean")
	refuses[cell[int]](t, plain(t, 2), "integer, cannot be read into")
	for half, want := range map[uint16]float64{0x3e00: 1.5, 0xc000: -2, 0x0001: 0x1p-24, 0x7bff: 65504, 0xfc00: math.Inf(-1)} {
		if got := float([]byte{byte(half), byte(half >> 8)}); got != want {
			t.Errorf("float16 %#x is %v, want %v", half, got, want)
		}
	}
}

func TestDecimals(t *testing.T) {
	type mills struct {
		V int64 `parquet:",decimal(3:10)"`
	}
	type tenths struct {
		V int64 `parquet:",decimal(1:10)"`
	}
	for _, content := range [][]byte{
		one(t, goparquet.Decimal(2, 9, goparquet.Int32Type), int32(-1999)),
		one(t, goparquet.Decimal(2, 18, goparquet.Int64Type), int64(-1999)),
		one(t, goparquet.Decimal(2, 9, goparquet.ByteArrayType), []byte{0xf8, 0x31}),
		one(t, goparquet.Decimal(2, 9, goparquet.FixedLenByteArrayType(4)), [4]byte{0xff, 0xff, 0xf8, 0x31}),
	} {
		gives(t, content, -19.99)
		gives(t, content, "-19.99")
		gives(t, content, big.NewRat(-1999, 100))
		givesRow(t, content, mills{-19990})
		refuses[int64](t, content, "decimal(2:")
		if got, err := rowsOf[tenths](content); err == nil {
			t.Errorf("a decimal digit was cut off: %v", got)
		}
	}
	wide := one(t, goparquet.Decimal(22, 30, goparquet.ByteArrayType), []byte{0xff, 0, 0, 0, 0, 0, 0, 0, 0})
	gives(t, wide, "-0.0018446744073709551616")
	gives(t, wide, -0.0018446744073709551616)
}

func TestTimes(t *testing.T) {
	type millis struct {
		V int64 `parquet:",timestamp(millisecond)"`
	}
	type nanos struct {
		V int64 `parquet:",timestamp(nanosecond)"`
	}
	type seconds struct {
		V time.Time `parquet:",timestamp(second)"`
	}
	micros := goparquet.Timestamp(goparquet.Microsecond)
	for _, at := range []time.Time{noon, time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC), time.Date(1, 2, 3, 4, 5, 6, 7e6, time.UTC)} {
		content := one(t, micros, at.UnixMicro())
		gives(t, content, at)
		gives(t, content, at.UnixMicro())
		givesRow(t, content, millis{at.UnixMilli()})
		if _, err := rowsOf[nanos](content); (err == nil) != at.Equal(noon) {
			t.Errorf("%v in nanoseconds: %v", at, err)
		}
	}
	null := fileOf(t, goparquet.Optional(micros), goparquet.NullValue().Level(0, 0, 0))
	gives(t, null, time.Time{})
	gives(t, null, (*time.Time)(nil))
	gives(t, one(t, goparquet.Leaf(goparquet.Int96Type), deprecated.Int96{5, 0, julianEpoch + 1}), time.Unix(86400, 5).UTC())
	gives(t, one(t, goparquet.Date(), int32(-1)), time.Unix(-86400, 0).UTC())
	gives(t, one(t, goparquet.Date(), int32(-1)), "1969-12-31")
	gives(t, one(t, goparquet.Time(goparquet.Millisecond), int32(1500)), 1500*time.Millisecond)
	gives(t, plain(t, "2026-03-01 13:00:05+01"), noon)
	gives(t, plain(t, noon.UnixNano()), noon)
	givesRow(t, plain(t, noon.Unix()), seconds{noon})
	refuses[time.Time](t, plain(t, noon.UnixMilli()), "timestamp(millisecond)")
}

func TestListLayouts(t *testing.T) {
	type group = goparquet.Group
	text := goparquet.String()
	list := func(name string, repeated goparquet.Node, def int) []byte {
		column := annotated{group{name: goparquet.Repeated(repeated)}, goparquet.List(text).Type()}
		return fileOf(t, column, goparquet.ValueOf("a").Level(0, def, 0), goparquet.ValueOf("b").Level(1, def, 0))
	}
	for _, content := range [][]byte{
		list("list", group{"element": text}, 1),
		list("list", group{"item": goparquet.Optional(text)}, 2),
		list("bag", group{"array_element": goparquet.Optional(text)}, 2),
		list("array", text, 1),
		plain(t, []string{"a", "b"}),
	} {
		gives(t, content, []string{"a", "b"})
		gives[any](t, content, []any{"a", "b"})
		refuses[string](t, content, "cannot be read into string")
	}
	for _, name := range []string{"array", "V_tuple"} {
		gives(t, list(name, group{"v": text}, 1), []cell[string]{{"a"}, {"b"}})
		gives(t, list(name, group{"v": text}, 1), []struct{}{{}, {}})
	}
	gives(t, list("array", group{"array": goparquet.Repeated(text)}, 2), [][]string{{"a"}, {"b"}})
	oldMap := annotated{group{"map": goparquet.Repeated(group{"k": text, "v": goparquet.Int(32)})}, goparquet.Map(text, text).Type()}
	gives(t, fileOf(t, oldMap, goparquet.ValueOf("a").Level(0, 1, 0), goparquet.Int32Value(1).Level(0, 1, 1)), map[string]int{"a": 1})
}

// releasedTypes is the result of typesOf for taggedRows in the release 95935b5f.
const releasedTypes = "Bytes:string Flag:bool ID:int32 Large:int64 Nested:map[string]interface {} Small:uint32 Wait:int64 at:int64 " +
	"cents:float64 clock:int64 days:int32 delta:int64 enum:string json:map[string]interface {} lists:[]interface {} " +
	"map:map[string]interface {} millis:int64 optional:[]interface {} prefixed:string raw:[]interface {} split:float32 " +
	"uuid:[]uint8 uuid_text:[]uint8 variant:map[string]interface {} wide:*big.Float "

// typesOf returns the Go type of each column in the second row.
func typesOf(t *testing.T, content []byte) (types string) {
	t.Helper()
	rows, err := rowsOf[any](content)
	if err != nil {
		t.Fatal(err)
	}
	row := rows[1].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(row)) {
		types += fmt.Sprintf("%s:%T ", name, row[name])
	}
	return types
}

func TestValuesOfEarlierReleases(t *testing.T) {
	for _, version := range []int{1, 2} {
		content := written(t, taggedRows(700), 400, goparquet.DataPageVersion(version), goparquet.PageBufferSize(2000))
		likeLibrary[tagged](t, content)
		likeLibrary[*tagged](t, content)
		likeLibrary[any](t, content)
		if got := typesOf(t, content); got != releasedTypes {
			t.Errorf("got the types\n%s\nwant\n%s", got, releasedTypes)
		}
		likeLibrary[struct {
			ID     string
			Millis time.Time `parquet:"millis"`
			At     int64     `parquet:"at"`
			Days   string    `parquet:"days"`
			Delta  []int64   `parquet:"delta"`
			Small  float64
			Flag   int
		}](t, content)
	}
}

func TestMapValuesOfEarlierReleases(t *testing.T) {
	mapOf := func(value goparquet.Node, v any) []byte {
		key := func(k string, rep int) goparquet.Value { return goparquet.ValueOf(k).Level(rep, 1, 0) }
		if !value.Optional() {
			return fileOf(t, goparquet.Map(goparquet.String(), value), key("a", 0), goparquet.ValueOf(v).Level(0, 1, 1))
		}
		return fileOf(t, goparquet.Map(goparquet.String(), value), key("a", 0), key("null", 1), goparquet.ValueOf(v).Level(0, 2, 1), goparquet.NullValue().Level(1, 1, 1))
	}
	type object = map[string]any
	for _, c := range []struct {
		column goparquet.Node
		value  any
	}{
		{goparquet.Leaf(goparquet.BooleanType), true}, {goparquet.Leaf(goparquet.FloatType), float32(1.5)}, {goparquet.Leaf(goparquet.DoubleType), 1.5},
		{goparquet.Int(64), int64(-1)}, {goparquet.Uint(16), int32(7)}, {goparquet.Uint(64), int64(7)},
		{goparquet.Date(), int32(1)}, {goparquet.Timestamp(goparquet.Microsecond), int64(1)},
		{goparquet.String(), "x"}, {goparquet.JSON(), "[1]"}, {goparquet.UUID(), [16]byte{1}},
	} {
		want := reflect.ValueOf(c.value)
		if s, ok := c.value.(string); ok {
			want = reflect.ValueOf([]byte(s))
		}
		optional := reflect.New(want.Type())
		optional.Elem().Set(want)
		givesRow[any](t, mapOf(c.column, c.value), object{"V": object{"a": want.Interface()}})
		givesRow[any](t, mapOf(goparquet.Optional(c.column), c.value), object{"V": object{"a": optional.Interface(), "null": reflect.Zero(optional.Type()).Interface()}})
	}
	givesRow[any](t, mapOf(goparquet.Uint(32), uint32(4e9)), object{"V": object{"a": uint32(4e9)}})
	givesRow[any](t, mapOf(goparquet.Optional(goparquet.Uint(64)), uint64(1<<63)), object{"V": object{"a": new(uint64(1 << 63)), "null": (*int64)(nil)}})
	givesRow[any](t, mapOf(goparquet.Decimal(2, 18, goparquet.Int64Type), int64(1999)), object{"V": object{"a": 19.99}})
	givesRow(t, mapOf(goparquet.Optional(goparquet.String()), "x"), object{"V": object{"a": "x", "null": nil}})
}

func TestTimestampAsText(t *testing.T) {
	type formatted struct {
		V string `parquet:",timestamp"`
	}
	content := one(t, goparquet.Timestamp(goparquet.Microsecond), noon.UnixMicro())
	likeLibrary[cell[string]](t, content)
	givesRow(t, content, formatted{"2026-03-01T12:00:05Z"})
	givesRow(t, content, map[string]string{"V": "2026-03-01T12:00:05Z"})
}

func TestPartitionFoldersInMaps(t *testing.T) {
	const path = "V=9/city=Ulm/shop=" + nullPartition + "/f"
	check := func(got, want any, err error) {
		t.Helper()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
	content := plain(t, int64(1))
	values, err := rowsAt[map[string]any](path, content)
	check(values, []map[string]any{{"V": int64(1), "city": "Ulm", "shop": nil}}, err)
	texts, err := rowsAt[map[string]string](path, content)
	check(texts, []map[string]string{{"V": "1", "city": "Ulm", "shop": ""}}, err)
	numbers, err := rowsAt[map[string]int](path, content)
	check(numbers, []map[string]int{{"V": 1}}, err)
	untyped, err := rowsAt[any](path, content)
	check(untyped, []any{map[string]any{"V": int64(1)}}, err)
}

func TestShreddedVariant(t *testing.T) {
	type row struct {
		V any `parquet:"V,variant"`
	}
	shredded, err := goparquet.ShreddedVariant(goparquet.Group{"a": goparquet.List(goparquet.String())})
	if err != nil {
		t.Fatal(err)
	}
	want := row{map[string]any{"a": []any{"x", "y"}, "b": true}}
	content := written(t, []row{want}, 1, goparquet.NewSchema("", goparquet.Group{"V": shredded}))
	givesRow(t, content, want)
	gives(t, content, struct{ A []string }{[]string{"x", "y"}})
}

func TestDecimalInAVariantIsRefused(t *testing.T) {
	type encoded struct{ Metadata, Value []byte }
	// An array whose one element is the decimal4 19.99.
	price := encoded{[]byte{1, 0, 0}, []byte{3, 1, 0, 6, 8 << 2, 2, 0xcf, 7, 0, 0}}
	content := fileOf(t, goparquet.Variant(), goparquet.ByteArrayValue(price.Metadata).Level(0, 0, 0), goparquet.ByteArrayValue(price.Value).Level(0, 0, 1))
	refuses[any](t, content, "decimal")
	gives(t, content, price)
}

func TestResumeAtEveryRow(t *testing.T) {
	content := written(t, taggedRows(40), 25, goparquet.PageBufferSize(64))
	want, err := rowsOf[tagged](content)
	for next := 0; next < len(want) && err == nil; next++ {
		var got []tagged
		err = batches(Format[tagged](), "f", content, int64(next), func(rows []tagged) { got = append(got, rows...) })
		if !reflect.DeepEqual(got, want[next:]) {
			t.Fatalf("from row %d: %d rows, %v", next, len(got), err)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestMatching(t *testing.T) {
	content := written(t, []struct {
		ID   int32  `parquet:"ID"`
		Name string `parquet:"USER_NAME"`
		Town string `parquet:"city"`
	}{{1, "Anna", "Ulm"}}, 1)
	type loose struct {
		*Base
		UserName string
		Town     string `json:"city"`
	}
	refuses[struct{ _ int }](t, plain(t, cell[int]{1}), "no exported field")
	givesRow(t, content, loose{&Base{1}, "Anna", "Ulm"})
	givesRow(t, content, map[string]string{"ID": "1", "USER_NAME": "Anna", "city": "Ulm"})
	if _, err := rowsOf[cell[int]](content); err == nil || !strings.Contains(err.Error(), "no field matches") {
		t.Error(err)
	}
}

func TestMissingColumnFailsTheJob(t *testing.T) {
	type (
		required struct{ V, Forgotten int }
		optional struct {
			V       int
			Pointer *int
			Tagged  int `parquet:",optional"`
		}
	)
	in := file.In(file.FS(fstest.MapFS{"d/a": {Data: plain(t, 1), ModTime: noon}}))
	var log bytes.Buffer
	options := []runner.Option{runner.WithParallelism(1), runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))}
	err := runner.Run(t.Context(), "job", func(j *stream.Job) {
		rows := stream.From(j, "in", file.Source("d", Format[optional](), in))
		stream.Print(stream.FlatMap(rows, func(optional, func(string)) {}), "out")
	}, options...)
	if err != nil || strings.Contains(log.String(), "column") {
		t.Errorf("%v\n%s", err, &log)
	}
	err = runner.Run(t.Context(), "job", func(j *stream.Job) {
		stream.Print(stream.From(j, "in", file.Source("d", Format[required](), in, file.SkipUndecodable())), "out")
	}, options...)
	expect.Error(t, err, "no column for field Forgotten", `parquet:"Forgotten,optional"`)
}

func TestPartitionFolders(t *testing.T) {
	type row struct {
		V    int
		City string
		Day  time.Time
		Hour *int
		Shop *string
	}
	got, err := rowsAt[row]("city=x/V=9/city=a%2Fb+c/day=2026-03-01 12%3A00%3A05/hour=07/shop="+nullPartition+"/hour=1.parquet", plain(t, 1))
	if err != nil || !reflect.DeepEqual(got, []row{{1, "a/b+c", noon, new(7), nil}}) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := rowsAt[row]("hour=late/f", plain(t, 1)); err == nil || !strings.Contains(err.Error(), `partition folder "hour"`) {
		t.Error(err)
	}
}

func TestUnixTimesTakeTheUnitOfTheColumn(t *testing.T) {
	micros := func(v int64) []byte { return one(t, goparquet.Timestamp(goparquet.Microsecond), v) }
	gives(t, micros(-1500000), codec.UnixSeconds(-1.5))
	gives(t, micros(-1500000), codec.UnixMillis(-1500))
	gives(t, micros(1500001), new(codec.UnixMicros(1500001)))
	gives(t, plain(t, noon), codec.UnixMicros(noon.UnixMicro()))
	gives(t, one(t, goparquet.Date(), int32(1)), codec.UnixMillis(86400000))
	gives(t, plain(t, int64(7)), codec.UnixMillis(7))
	refuses[codec.UnixMillis](t, micros(1500001), "codec.UnixMicros")
	refuses[codec.UnixSeconds](t, plain(t, noon.UnixMilli()), "9999")
	refuses[codec.UnixMillis](t, one(t, goparquet.Time(goparquet.Millisecond), int32(1)), "codec.UnixMillis")
}
