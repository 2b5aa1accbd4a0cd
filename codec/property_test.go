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
func (t Token) MarshalBinary() ([]byte, error)  { return []byte{t.id}, nil }
func (t *Token) UnmarshalBinary(b []byte) error { t.id = b[0]; return nil }
func (m Money) MarshalJSON() ([]byte, error)    { return json.Marshal(m.cents) }
func (m *Money) UnmarshalJSON(b []byte) error   { return json.Unmarshal(b, &m.cents) }
func (s *stamp) MarshalText() ([]byte, error)   { return []byte(s.text), nil }
func (s *stamp) UnmarshalText(b []byte) error   { s.text = string(b); return nil }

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
	encode func(any) ([]byte, error)
	decode func([]byte) (any, error)
}

func subjectOf[T any]() subject {
	c, err := codec.ForStruct[T]()
	s := subject{typ: reflect.TypeFor[T](), err: err}
	if err == nil {
		s.format = c.Format()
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
			for n := 0; n < 10 && g.storable; n++ {
				want := reflect.New(s.typ).Elem()
				fill(r, want)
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
	if err != nil || !reflect.DeepEqual(got, want) {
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

// fill sets every part of v to a random value that is not zero.
func fill(r *rand.Rand, v reflect.Value) {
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
		fill(r, v.Elem())
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), 1+n%2, 2))
		}
		for i := range v.Len() {
			fill(r, v.Index(i))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range 1 + n%2 {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(r, key)
			fill(r, value)
			v.SetMapIndex(key, value)
		}
	case reflect.Struct:
		for _, f := range v.Fields() {
			fill(r, reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem())
		}
	default:
		v.SetInt(int64(n))
	}
}
