package logical

import (
	"database/sql"
	"net"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
)

// The fast path for timestamps must agree with the driver on each text that the driver accepts.
func FuzzTimestamp(f *testing.F) {
	for _, text := range []string{
		"2024-02-29 23:59:59.000001+00", "0001-01-01 00:00:00+00", "0044-03-15 12:00:00+00 BC", "12026-01-02 03:04:05+00",
		"2026-01-02 03:04:05.5+05:30", "2026-01-02 03:04:05+00:30", "2026-01-02 03:04:05.25", "0044-03-15 12:00:00 BC", "2026-01-02",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, oid := range []uint32{pgtype.TimestamptzOID, pgtype.TimestampOID, pgtype.DateOID} {
			var got, want time.Time
			driver := parsers{pgtype.NewMap()}.driver(column.TimeType, oid)
			err := timeParser(driver)(text, unsafe.Pointer(&got))
			if driver(text, unsafe.Pointer(&want)) != nil {
				continue
			}
			// The server prints no fraction of a microsecond, and the driver rounds it.
			if err != nil || got.Sub(want).Abs() >= time.Microsecond || got.Location() != time.UTC {
				t.Errorf("%q of type %d is read as %v, %v; want %v", text, oid, got, err, want)
			}
		}
	})
}

func TestMoneyInAnyLocale(t *testing.T) {
	for _, c := range []struct {
		text  string
		scale int
		want  any
	}{
		{"-$1,234.50", 2, -1234.5}, {"1.234,50 €", 2, 1234.5}, {"($0.05)", 2, -0.05}, {"¥1,234", 0, int64(1234)}, {"1,234.567- د.ك.", 3, -1234.567},
		{"$7.00", 2, 7}, {"-$1,234.50", 2, "-$1,234.50"}, {"$1.50", 2, sql.NullFloat64{Float64: 1.5, Valid: true}}, {"$1.50", 2, pgtype.Float8{Float64: 1.5, Valid: true}},
	} {
		got := reflect.New(reflect.TypeOf(c.want))
		err := parsers{pgtype.NewMap()}.nullable(got.Type().Elem(), catalog.Type{OID: moneyOID, MoneyScale: c.scale})([]byte(c.text), got.UnsafePointer())
		if err != nil || got.Elem().Interface() != c.want {
			t.Errorf("%s is read as %v, %v; want %v", c.text, got.Elem(), err, c.want)
		}
	}
}

func FuzzMoney(f *testing.F) {
	f.Add([]byte("-$1,234.50"), uint8(2))
	f.Fuzz(func(t *testing.T, text []byte, scale uint8) {
		if got := appendAmount(nil, text, int(scale)); !regexp.MustCompile(`^-?(\d+(\.\d+)?)?$`).Match(got) {
			t.Errorf("%q is read as %q", text, got)
		}
	})
}

func TestChangedTypesOfFields(t *testing.T) {
	type renamed string
	type tree struct{ Next *tree }
	for _, c := range []struct {
		oid      uint32
		old, now any
		refused  bool
	}{
		{pgtype.Int8OID, int32(0), new(int64), false},
		{pgtype.Int8ArrayOID, []int32{}, []*int64{}, false},
		{pgtype.TextOID, "", renamed(""), false},
		{pgtype.DateOID, time.Time{}, new(time.Time), false},
		{pgtype.JSONBOID, tree{}, new(tree), false},
		{pgtype.JSONBOID, struct{ A, B int32 }{}, struct{ A int64 }{}, false},
		{pgtype.Float8ArrayOID, []float32{}, []float64{}, true},
		{pgtype.TextOID, []byte{}, "", true},
		{pgtype.TextOID, []byte{}, new([]byte), true},
		{pgtype.TextOID, []byte{}, net.IP{}, true},
		{pgtype.Int8OID, sql.NullInt32{}, sql.NullInt64{}, true},
		{pgtype.JSONBOID, struct{ A int }{}, struct{ A *int }{}, true},
		{pgtype.JSONBOID, struct{ A float32 }{}, struct{ A float64 }{}, true},
	} {
		schema := func(v any) *tableSchema {
			f := fieldDecoder{name: "Value.F", typ: reflect.TypeOf(v), column: catalog.Column{Type: catalog.Type{OID: c.oid}}}
			return &tableSchema{Columns: []columnSchema{{Members: f.members(), Conversions: f.conversions()}}}
		}
		if got := schema(c.old).lackingValue(schema(c.now)); (got != "") != c.refused {
			t.Errorf("from %T to %T, the difference is %q", c.old, c.now, got)
		}
	}
}

func TestBadRecordsQuoteAnExcerpt(t *testing.T) {
	var f float64
	d := rowDecoder{table: &Table{}}
	unfit := d.badRecord(nil, &fieldDecoder{}, floatParser(64)([]byte(strings.Repeat("9", 20_000)), unsafe.Pointer(&f)))
	if text := unfit.Err.Error(); len(text) > 500 || !strings.Contains(text, "(20000 bytes)") {
		t.Errorf("got %.600s", text)
	}
}
