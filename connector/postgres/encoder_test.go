package postgres

import (
	"context"
	"database/sql"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type wrappedTime struct{ time.Time }

type annotatedTime struct {
	time.Time
	Note string
}

type marshaled string

func (m marshaled) MarshalText() ([]byte, error) { return []byte(m), nil }

func TestValuesNeverChangeSilently(t *testing.T) {
	evening := time.Date(2026, 1, 5, 23, 30, 0, 999999999, time.FixedZone("", -5*3600))
	text := catalog.Type{OID: pgtype.TextOID, Textual: true}
	of := func(oid uint32) catalog.Type { return catalog.Type{OID: oid} }
	for _, c := range []struct {
		value         any
		to            catalog.Type
		text, wantErr string
	}{
		{int64(-32768), of(pgtype.Int2OID), "-32768", ""},
		{int64(32768), of(pgtype.Int2OID), "", "out of the column's range"},
		{uint32(math.MaxUint32), of(pgtype.Int8OID), "4294967295", ""},
		{uint32(math.MaxUint32), of(pgtype.Int4OID), "", "range"},
		{uint64(math.MaxUint64), of(pgtype.Int8OID), "", `"18446744073709551615" is out`},
		{uint64(math.MaxUint64), of(pgtype.NumericOID), "18446744073709551615", ""},
		{-1 << 24, of(pgtype.Float4OID), "-16777216", ""},
		{int64(1<<53 + 1), of(pgtype.Float8OID), "", "would round"},
		{0.5, of(pgtype.Float4OID), "0.5", ""},
		{0.1, of(pgtype.Float4OID), "", "would round"},
		{1.0, of(pgtype.Int8OID), "", "change the type"},
		{cents(100), of(pgtype.Int8OID), "", "returned a float64"},
		{1, text, "", "change the type"},
		{"a\x00", text, "", "NUL"},
		{sql.Null[string]{V: "\xff", Valid: true}, text, "", "UTF-8"},
		{[]string{"\xff"}, catalog.Type{Element: &text}, "", "element 0"},
		{item{1, "\xff"}, of(pgtype.JSONBOID), "", "UTF-8"},
		{item{1, `\ufffd`}, of(pgtype.JSONBOID), `{"ID":1,"Name":"\\ufffd"}`, ""},
		{review{}, text, "", "would not write its other fields"},
		{review{}, of(pgtype.JSONBOID), "", "would not write its other fields"},
		{annotatedTime{}, text, "", "would not write its other fields"},
		{annotatedTime{}, of(pgtype.JSONBOID), "", "would lose a part"},
		{map[string]any{"err": errors.New("boom")}, of(pgtype.JSONBOID), "", "written as {}"},
		{[]float64{math.NaN()}, of(pgtype.JSONOID), "", "NaN"},
		{time.UnixMilli(math.MaxInt64), of(pgtype.TimestamptzOID), "", "outside the years"},
		{time.Unix(1, 0), of(pgtype.DateOID), "", "time of day"},
		{wrappedTime{evening}, of(pgtype.TimestampOID), "2026-01-06 04:30:00.999999Z", ""},
		{wrappedTime{evening}, of(pgtype.TimestamptzOID), "2026-01-06 04:30:00.999999Z", ""},
		{wrappedTime{evening}, of(pgtype.DateOID), "", "time of day"},
		{wrappedTime{evening}, of(pgtype.TimeOID), "", "cannot store the date"},
		{[]wrappedTime{{evening}}, catalog.Type{Element: new(of(pgtype.TimestampOID))}, `{"2026-01-06 04:30:00.999999Z"}`, ""},
		{marshaled("2026-01-05T00:00:00+09:00"), of(pgtype.DateOID), "2026-01-05", ""},
		{marshaled("2026-01-05"), of(pgtype.DateOID), "2026-01-05", ""},
		{marshaled("2026-01-05 23:30:00-05"), of(pgtype.TimestampOID), "2026-01-06 04:30:00Z", ""},
		{marshaled("2026-01-05T23:30:00"), of(pgtype.TimestampOID), "2026-01-05 23:30:00Z", ""},
		{marshaled("Mon, 05 Jan 2026 23:30:00 EST"), of(pgtype.TimestampOID), "", "might discard"},
		{time.Hour + 1999, of(pgtype.IntervalOID), "1:00:00.000001", ""},
		{-time.Second, of(pgtype.IntervalOID), "-0:00:01.000000", ""},
		{time.Duration(math.MinInt64), of(pgtype.IntervalOID), "-2562047:47:16.854775", ""},
		{strings.Repeat("n", 63), of(pgtype.NameOID), strings.Repeat("n", 63), ""},
		{[]string{strings.Repeat("é", 32)}, catalog.Type{Element: new(of(pgtype.NameOID))}, "", "truncate"},
		{"a", of(pgtype.QCharOID), "a", ""},
		{pgtype.Text{String: "ab", Valid: true}, of(pgtype.QCharOID), "", "truncate"},
	} {
		v := reflect.New(reflect.TypeOf(c.value))
		v.Elem().Set(reflect.ValueOf(c.value))
		e, err := column.NewValueEncoder(v.Type().Elem(), c.to)
		var data []byte
		if err == nil {
			data, _, err = e.Append(nil, erased.RefOf(v))
		}
		if c.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("%T %[1]v: got %v, want %q", c.value, err, c.wantErr)
			}
		} else if err != nil || string(e.Wire.AppendText(nil, data)) != c.text {
			t.Errorf("%T %[1]v: got %q and %v, want %s", c.value, data, err, c.text)
		}
	}
}

type sample struct {
	ID   int64
	Name string
	At   time.Time
	Note *string
}

func sampleEncoder(t testing.TB) *rowEncoder {
	e, err := newConfig(writeAheadMode, reflect.TypeFor[sample](), "t", nil).newRowEncoder(&destination{
		key: []string{"id"}, deadLetters: &catalog.TableName{Name: "dead"},
		table: &catalog.Table{Name: catalog.TableName{Schema: "public", Name: "t"}, Columns: []catalog.Column{
			{Name: "id", Type: catalog.Type{OID: pgtype.Int8OID}}, {Name: "name", Type: catalog.Type{Textual: true}},
			{Name: "at", Type: catalog.Type{OID: pgtype.TimestamptzOID}}, {Name: "note", Type: catalog.Type{Textual: true}},
		}},
	})
	expect.NoError(t, err)
	return e
}

// The start of a window is in UTC, where it is on the day before in a zone east of Greenwich.
func TestStartOfALocalDayIsThatDate(t *testing.T) {
	e, err := column.NewValueEncoder(reflect.TypeFor[time.Time](), catalog.Type{OID: pgtype.DateOID})
	expect.NoError(t, err)
	// In Santiago, this day begins at 01:00.
	for name, begins := range map[string]string{
		"Europe/Berlin": "2026-09-05T22:00:00Z", "Pacific/Kiritimati": "2026-09-05T10:00:00Z", "America/Santiago": "2026-09-06T04:00:00Z",
	} {
		zone, err := time.LoadLocation(name)
		expect.NoError(t, err)
		start, err := time.Parse(time.RFC3339, begins)
		expect.NoError(t, err)
		_, _, err = e.Append(nil, erased.RefTo(&start))
		expect.Error(t, err, "window.Days(zone)", "t.In(zone)")
		data, _, err := e.Append(nil, erased.RefTo(new(start.In(zone))))
		expect.NoError(t, err)
		if got := string(e.Wire.AppendText(nil, data)); got != "2026-09-06" {
			t.Errorf("%s: got the date %s, want 2026-09-06", name, got)
		}
	}
}

func TestEncodingDoesNotAllocate(t *testing.T) {
	e, record := sampleEncoder(t), &sample{1, "one", time.Unix(1, 0), new("note")}
	var rows rowBuffer
	var err error
	allocations := testing.AllocsPerRun(100, func() {
		rows.reset()
		err = errors.Join(err, e.add(context.Background(), &rows, erased.RefTo(record), 0))
	})
	if allocations != 0 || err != nil {
		t.Errorf("%v allocations per record, error %v", allocations, err)
	}
}
