//go:build long

package tables

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"
)

// instantKey is the primary key of a table that is partitioned by time.
type instantKey struct {
	At    time.Time
	Meter int32
}

type date time.Time

type Embedded struct{ Words []string }

// shaped has a field of every shape.
type shaped struct {
	Key, Parent instantKey
	Day         time.Time

	*Embedded
	Data    []byte
	Doc     json.RawMessage
	Grid    [][]*int32
	Longs   []int64
	Labels  map[string]string
	Sets    map[int16]map[string]struct{}
	Pair    [2][]byte
	List    *[]string
	Chain   **float32
	Real    float64
	Maybe   sql.Null[float64]
	Text    string
	Times   []time.Time
	Until   sql.NullTime
	Date    date
	Related []shaped
}

var zones = []*time.Location{time.UTC, time.FixedZone("", -5*3600), time.FixedZone("", 19800)}

// instant returns one of the first n of a few instants, in any zone.
func instant(r *rand.Rand, n int) time.Time {
	year := []int{2026, 10000, -4712, 1, 294276, 0, 9999}[r.IntN(n)]
	return time.Date(year, 1, 1, 0, 0, 0, max(year, 0), time.UTC).In(zones[r.IntN(len(zones))])
}

func randomShaped(r *rand.Rand) (s shaped) {
	fill(r, reflect.ValueOf(&s).Elem(), 0)
	s.Key, s.Parent, s.Day = instantKey{instant(r, 7), r.Int32N(3)}, instantKey{instant(r, 7), r.Int32N(3)}, instant(r, 3)
	return s
}

// fill sets a zero value at random. A slice, a map or a pointer is often nil or empty.
func fill(r *rand.Rand, v reflect.Value, depth int) {
	t, n := v.Type(), r.IntN(4)-1
	if depth > 5 {
		n = min(n, 0)
	}
	switch t.Kind() {
	case reflect.Bool:
		v.SetBool(n > 0)
	case reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(r.Int64())
	case reflect.Uint8:
		v.SetUint(r.Uint64())
	case reflect.Float32, reflect.Float64:
		v.SetFloat([]float64{math.NaN(), math.Copysign(0, -1), math.Inf(1), r.Float64()}[n+1])
	case reflect.String:
		v.SetString([]string{"", "a", "\xff\x00", "<é>"}[n+1])
	case reflect.Pointer:
		if n >= 0 {
			v.Set(reflect.New(t.Elem()))
			fill(r, v.Elem(), depth+1)
		}
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice && n >= 0 {
			v.Set(reflect.MakeSlice(t, n, n))
		}
		for i := range v.Len() {
			fill(r, v.Index(i), depth+1)
		}
	case reflect.Map:
		if n >= 0 {
			v.Set(reflect.MakeMap(t))
		}
		for range n {
			key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			fill(r, key, depth+1)
			fill(r, value, depth+1)
			v.SetMapIndex(key, value)
		}
	default:
		if at := reflect.ValueOf(instant(r, 7)); at.CanConvert(t) {
			v.Set(at.Convert(t))
			return
		}
		for _, f := range v.Fields() {
			fill(r, f, depth+1)
		}
	}
}

// show describes a value exactly: it distinguishes nil from empty, -0 from 0, and the offsets of times.
func show(v any) string { return showValue(reflect.ValueOf(v)) }

func showValue(v reflect.Value) string {
	var parts []string
	switch k := v.Kind(); {
	case (k == reflect.Pointer || k == reflect.Slice || k == reflect.Map) && v.IsNil():
		return "nil"
	case k == reflect.Pointer:
		return "&" + showValue(v.Elem())
	case v.CanConvert(reflect.TypeFor[time.Time]()):
		return v.Convert(reflect.TypeFor[time.Time]()).Interface().(time.Time).Format(time.RFC3339Nano)
	case k == reflect.Slice || k == reflect.Array:
		for _, element := range v.Seq2() {
			parts = append(parts, showValue(element))
		}
	case k == reflect.Map:
		for key, value := range v.Seq2() {
			parts = append(parts, showValue(key)+":"+showValue(value))
		}
		slices.Sort(parts)
	case k == reflect.Struct:
		for _, f := range v.Fields() {
			parts = append(parts, showValue(f))
		}
	default:
		return fmt.Sprintf("%#v", v)
	}
	return "{" + strings.Join(parts, " ") + "}"
}
