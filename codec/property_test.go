//go:build long

package codec_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

//go:generate go run ./testdata/gentypes -seed 1 -n 60

// The generated types embed these: one for each kind of marshaler, and one without.
type (
	Level int
	Token struct{ id byte }
	Money struct{ cents int64 }
	stamp struct{ text string }
	Plain struct{ N, P int32 }
)

func (l Level) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "L%d", int(l)), nil }
func (l *Level) UnmarshalText(b []byte) error {
	n, err := strconv.Atoi(strings.TrimPrefix(string(b), "L"))
	*l = Level(n)
	return err
}
func (t Token) MarshalBinary() ([]byte, error) { return []byte{t.id}, nil }
func (t *Token) UnmarshalBinary(b []byte) error {
	if len(b) != 1 {
		return fmt.Errorf("%d bytes instead of 1", len(b))
	}
	t.id = b[0]
	return nil
}
func (m Money) MarshalJSON() ([]byte, error)  { return json.Marshal(m.cents) }
func (m *Money) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &m.cents) }
func (s *stamp) MarshalText() ([]byte, error) { return []byte(s.text), nil }
func (s *stamp) UnmarshalText(b []byte) error { s.text = string(b); return nil }

type generatedType struct {
	subject func() subject
	// storable is true if no part of the type is an unexported field or an interface.
	storable bool
}

// subject is the default codec of a type, without the type parameter.
type subject struct {
	typ    reflect.Type
	err    error
	format codec.Format
	pair   codec.PlanPair
	encode func(any) ([]byte, error)
	decode func([]byte) (any, error)
}

func subjectOf[T any]() subject {
	c, err := codec.For[T]()
	s := subject{typ: reflect.TypeFor[T](), err: err}
	if err == nil {
		s.format, s.pair = c.Format(), codec.PairOf(c)
		s.encode = func(v any) ([]byte, error) { return c.Append(nil, v.(T)) }
		s.decode = func(b []byte) (any, error) { return c.Decode(b) }
	}
	return s
}

func TestEveryGeneratedTypeRoundTripsOrIsRefused(t *testing.T) {
	t.Parallel()
	for i, g := range generated {
		s := g.subject()
		t.Run(s.typ.Name(), func(t *testing.T) {
			if (s.err == nil) != g.storable {
				t.Fatalf("storable is %t, but the error is %v", g.storable, s.err)
			}
			r := rand.New(rand.NewPCG(uint64(i), 0))
			for n := 0; n < 60 && g.storable; n++ {
				want := reflect.New(s.typ).Elem()
				fill(r, want, []float64{0, 0.1, 0.3, 0.6}[n%4])
				s.roundTrip(t, want.Interface())
			}
		})
	}
}

func (s subject) roundTrip(t *testing.T, want any) {
	b, err := s.encode(want)
	if err != nil {
		t.Fatalf("encode as %s: %v", s.format.ID, err)
	}
	got, err := s.decode(b)
	if err != nil || !equivalent(reflect.ValueOf(got), reflect.ValueOf(want)) {
		t.Fatalf("%s: got %#v (error %v), want %#v", s.format.ID, got, err, want)
	}
	// The inspection tools decode by the schema alone.
	untyped, ok := codec.Untyped(s.format)
	if !ok {
		t.Fatalf("no untyped decoder for %+v", s.format)
	}
	if _, err := untyped(b); err != nil {
		t.Fatalf("the bytes do not match the schema %s: %v", s.format.Schema, err)
	}
}

// equivalent is reflect.DeepEqual, except that a nil slice or map equals an empty one,
// as codec.Avro documents.
func equivalent(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Pointer:
		return a.IsNil() == b.IsNil() && (a.IsNil() || equivalent(a.Elem(), b.Elem()))
	case reflect.Slice, reflect.Array:
		same := a.Len() == b.Len()
		for i := 0; same && i < a.Len(); i++ {
			same = equivalent(a.Index(i), b.Index(i))
		}
		return same
	case reflect.Map:
		same := a.Len() == b.Len()
		for it := a.MapRange(); same && it.Next(); {
			other := b.MapIndex(it.Key())
			same = other.IsValid() && equivalent(it.Value(), other)
		}
		return same
	case reflect.Struct:
		same := true
		for i := 0; same && i < a.NumField(); i++ {
			same = equivalent(a.Field(i), b.Field(i))
		}
		return same
	}
	return a.Equal(b)
}

// fill sets v, which is zero, to a random value. With the probability sparse, each part
// stays zero or nil or becomes an empty collection.
func fill(r *rand.Rand, v reflect.Value, sparse float64) {
	if r.Float64() < sparse {
		switch empty := r.IntN(2) == 0; {
		case empty && v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		case empty && v.Kind() == reflect.Map:
			v.Set(reflect.MakeMap(v.Type()))
		}
		return
	}
	n := 1 + r.IntN(200)
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Unix(int64(n), int64(n)).UTC()
		return
	case *netip.Addr:
		*p = netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})
		return
	case *big.Int:
		p.SetInt64(int64(n))
		return
	case *url.URL:
		*p = url.URL{Scheme: "https", Host: fmt.Sprint("host", n)}
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(fmt.Sprint("s", n))
	case reflect.Float32:
		v.SetFloat(float64(n) / 4)
	case reflect.Uint8, reflect.Uint64:
		v.SetUint(r.Uint64() | 1)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(r, v.Elem(), sparse)
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), 1+n%2, 2))
		}
		for i := range v.Len() {
			fill(r, v.Index(i), sparse)
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range 1 + n%2 {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(r, key, sparse)
			fill(r, value, sparse)
			v.SetMapIndex(key, value)
		}
	case reflect.Struct:
		for _, f := range v.Fields() {
			fill(r, reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem(), sparse)
		}
	default:
		v.SetInt(int64(n))
	}
}
