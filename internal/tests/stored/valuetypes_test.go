//go:build long

package stored

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"time"
	_ "time/tzdata"

	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// cents reads an amount such as 19.99, and has no MarshalJSON.
type cents int64

func (c *cents) UnmarshalJSON(text []byte) error {
	var amount float64
	err := json.Unmarshal(text, &amount)
	*c = cents(math.Round(amount * 100))
	return err
}

// epoch reads a number of seconds, and inherits the MarshalJSON of time.Time.
type epoch struct{ time.Time }

func (e *epoch) UnmarshalJSON(text []byte) error {
	var seconds int64
	err := json.Unmarshal(text, &seconds)
	e.Time = time.Unix(seconds, 0)
	return err
}

// These types hide themselves in logs, and have no unmarshaler.
type (
	maskedCard string
	maskedPIN  int16
	maskedName struct{ First, Last string }
)

func (maskedCard) MarshalText() ([]byte, error) { return []byte("****"), nil }
func (maskedPIN) MarshalText() ([]byte, error)  { return []byte("****"), nil }
func (maskedName) MarshalJSON() ([]byte, error) { return []byte(`{}`), nil }

// prefixed has no MarshalText.
type prefixed string

func (p *prefixed) UnmarshalText(text []byte) error {
	*p = "id-" + prefixed(text)
	return nil
}

type Audit struct {
	Author  string `json:"by"`
	Version uint64 `json:",string"`
}

type ordinaryValue struct {
	Audit
	Total   cents
	Name    maskedName
	Region  string `json:"-"`
	Score   float64
	Level   slog.Level
	Address netip.Addr
	At      time.Time
	Wait    time.Duration
	Data    []byte
	Digest  [3]byte
	Tags    []string           `json:",omitempty"`
	Counts  map[string][]int64 `avro:"counts,alias=Old"`
	Note    sql.NullString
	Limit   *float32
}

type oneWayValue struct {
	Audit
	Card    maskedCard
	IDs     []prefixed
	ByCard  map[maskedCard]*maskedCard
	Created time.Time `avro:",timestamp-millis"`
	Data    []byte
}

type nestedValue struct {
	*Audit
	Tenant   string `json:"-"`
	Skipped  int32  `avro:"-"`
	Amounts  []cents
	Card     maskedCard
	Name     maskedName
	At       epoch
	Level    slog.Level `json:",omitempty"`
	Shipping struct{ City string }
	Seen     map[string]struct{} `json:",omitempty"`
	Stock    map[int32][]int64
	ByHost   map[netip.Addr]*[]time.Time
	Discount sql.Null[float64]
	Raw      json.RawMessage
	Parts    []nestedValue
}

type day time.Time

type unusualValue struct {
	ordinaryValue
	PIN     maskedPIN
	Day     day
	ByAudit map[Audit]**bool
	Flags   map[bool]string
}

func choose[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// asTime returns the time in v, or nil if v is not defined as a time.Time.
func asTime(v reflect.Value) *time.Time {
	if !v.CanConvert(reflect.TypeFor[time.Time]()) {
		return nil
	}
	return new(v.Convert(reflect.TypeFor[time.Time]()).Interface().(time.Time))
}

// fill gives the zero value v random contents.
func fill(r *rand.Rand, v reflect.Value, depth int) {
	part := func(t reflect.Type) reflect.Value {
		p := reflect.New(t).Elem()
		fill(r, p, depth+1)
		return p
	}
	switch t := v.Type(); {
	case depth > 0 && r.IntN(4) == 0, depth > 5:
	case asTime(v) != nil:
		zone := choose(r, time.UTC, time.Local, must(time.LoadLocation("Europe/Berlin")), time.FixedZone("", 19800), time.FixedZone("EST", -18000))
		v.Set(reflect.ValueOf(time.Unix(r.Int64N(1<<choose(r, 31, 39)), r.Int64N(1e9)).In(zone)).Convert(t))
	case typewalk.IsMessage(t):
		fillMessage(r, v.Addr().Interface().(proto.Message).ProtoReflect(), depth)
	case t == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(netip.AddrFrom4([4]byte{192, 0, 2, byte(r.Int())})))
	case v.CanInt():
		v.SetInt(int64(r.Uint64()) >> (1 + r.IntN(63)))
	case v.CanUint():
		v.SetUint(r.Uint64())
	case v.CanFloat():
		v.SetFloat(choose(r, r.NormFloat64(), math.NaN(), math.Inf(-1), math.Copysign(0, -1)))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(choose(r, "a", "Köln <&>", "\x9f\x86", "\x00", "null"))
	case t.Kind() == reflect.Pointer:
		v.Set(part(t.Elem()).Addr())
	case t.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(r, field, depth+1)
		}
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range r.IntN(3) {
			v.SetMapIndex(part(t.Key()), part(t.Elem()))
		}
	default:
		if t.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(t, choose(r, 0, 1, 5), 5))
		}
		for i := range v.Len() {
			fill(r, v.Index(i), depth+1)
		}
	}
}

// tolerance lists the differences that do not count.
type tolerance struct{ nilAsEmpty, zoneAsOffset bool }

// describe returns the same text for two values only if they are equal. It calls no method of a test's type.
func (o tolerance) describe(v reflect.Value) string {
	if !v.IsValid() {
		return "nil"
	}
	var parts []string
	switch kind := v.Kind(); {
	case asTime(v) != nil && o.zoneAsOffset:
		return asTime(v).Format(time.RFC3339Nano)
	case asTime(v) != nil:
		return fmt.Sprint(asTime(v), asTime(v).Location(), asTime(v).AddDate(0, 6, 0).Unix())
	case v.Type() == reflect.TypeFor[netip.Addr]():
		return fmt.Sprint(v)
	case typewalk.IsMessage(v.Type()):
		return describeMessage(v)
	case kind == reflect.Pointer:
		return "&" + o.describe(v.Elem())
	case (kind == reflect.Slice || kind == reflect.Map) && v.IsNil() && !o.nilAsEmpty:
		return "nil"
	case kind == reflect.Struct:
		for f, field := range v.Fields() {
			parts = append(parts, f.Name+":"+o.describe(field))
		}
	case kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
		for key, value := range v.Seq2() {
			parts = append(parts, o.describe(key)+":"+o.describe(value))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprintf("%#v", v)
	}
	return fmt.Sprint(parts)
}
