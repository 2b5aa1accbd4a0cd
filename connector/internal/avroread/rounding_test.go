package avroread

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/health"
)

func TestNoValueIsRoundedInSilence(t *testing.T) {
	const exact, warns = "", "warning"
	logical := func(kind, name string) string { return `{"type":"` + kind + `","logicalType":"` + name + `"}` }
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`
	const record = `{"type":"record","name":"L","fields":[{"name":"F","type":"float"},{"name":"Next","type":["null","L"]}]}`
	type list struct {
		F    float64
		Next *list
	}
	midnight := time.Date(2024, 3, 1, 0, 0, 0, 0, time.FixedZone("", 3600))
	for _, c := range []struct {
		schema string
		value  any
		want   string // or a part of the error
	}{
		{`"float"`, 0.5, exact},
		{`"float"`, 0.1, warns},
		{`"float"`, float32(0.1), exact},
		{`"float"`, math.NaN(), exact},
		{`"float"`, math.Inf(1), exact},
		{`"float"`, 1e-60, warns},
		{`"float"`, 1e60, "would become infinite"},
		{`"float"`, int32(1<<24 + 1), warns},
		{`"float"`, math.MinInt64, exact},
		{`"double"`, 0, exact},
		{`"double"`, -(1<<53 + 1), warns},
		{`"double"`, uint64(math.MaxUint64), warns},
		{`"double"`, json.Number("0.1"), exact},
		{`"double"`, json.Number("9007199254740993"), warns},
		{`"float"`, json.Number("1e60"), "would become infinite"},
		{`"long"`, 0.5, "avro"},
		{`"int"`, 1 << 40, "avro"},
		{decimal, 0.25, exact},
		{decimal, 0.125, "without rounding"},
		{decimal, big.NewRat(1, 3), "without rounding"},
		{logical("long", "timestamp-millis"), midnight.Add(time.Millisecond), exact},
		{logical("long", "timestamp-millis"), midnight.Add(time.Microsecond), warns},
		{logical("long", "timestamp-millis"), "2024-03-01T00:00:00.0001Z", warns},
		{logical("long", "local-timestamp-micros"), midnight.Add(1), warns},
		{logical("long", "timestamp-nanos"), midnight.Add(1), exact},
		{logical("int", "date"), midnight, exact},
		{logical("int", "date"), "2024-03-01", exact},
		{logical("int", "date"), midnight.Add(time.Hour), warns},
		{logical("int", "time-millis"), time.Second, exact},
		{logical("int", "time-millis"), time.Microsecond, warns},
		{logical("long", "time-micros"), midnight.Add(1), warns},
		{`["null","float"]`, new(0.1), warns},
		{`["null","float"]`, (*float64)(nil), exact},
		{`["float","double"]`, 1e60, exact},
		{`["int","float"]`, 1<<24 + 1, exact},
		{`["int","float"]`, 1<<40 + 1, warns},
		{`["long","float"]`, 0.1, warns},
		{`["string","float"]`, map[string]any{"float": 0.1}, warns},
		{`["null",` + logical("long", "timestamp-millis") + `]`, new(midnight.Add(1)), warns},
		{`{"type":"array","items":"float"}`, []any{1, 0.1, 0.2}, warns},
		{`{"type":"map","values":"float"}`, map[string]float64{"a": 0.1}, warns},
		{record, list{1, &list{0.1, nil}}, warns},
		{record, map[string]any{"F": 0.1}, warns},
	} {
		var log bytes.Buffer
		ctx := health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
		pointer := reflect.New(reflect.TypeOf(c.value))
		pointer.Elem().Set(reflect.ValueOf(c.value))
		w, err := WriterFor(pointer.Type().Elem(), c.schema)
		for i := 0; i < 2 && err == nil; i++ {
			_, err = w.Append(ctx, nil, pointer.Interface())
		}
		got := strings.Repeat(warns, strings.Count(log.String(), "so they are rounded"))
		if err != nil {
			got = err.Error()
		}
		if got != c.want && (err == nil || c.want == exact || !strings.Contains(got, c.want)) {
			t.Errorf("%T %[1]v as %s: got %q, want %q", c.value, c.schema, got, c.want)
		}
	}
}
