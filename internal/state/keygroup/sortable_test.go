package keygroup

import (
	"bytes"
	"math"
	"reflect"
	"testing"
	"time"
)

type sortableKey struct {
	Name   string
	Small  int8
	Number int
	Count  uint16
	Short  float32
	Long   float64
	On     bool
	ID     [2]byte
	At     time.Time
	Pair   [2]string
}

func FuzzSortable(f *testing.F) {
	f.Add("a\x00", "a", int64(-1), int64(1), math.NaN(), math.Inf(-1), `["a",-1]`)
	f.Add("", "\x00\x01", int64(math.MinInt64), int64(300), math.Copysign(0, -1), -1.5, `[]`)
	f.Add("x", "x", int64(7), int64(7), 1e300, -1e-300, `["x",7,7,7,1e40]`)
	s, err := NewSortable(reflect.TypeFor[sortableKey]())
	encoding, _ := NewEncoding[sortableKey]()
	if err != nil {
		f.Fatal(err)
	}
	keyOf := func(text string, n int64, x float64) sortableKey {
		return sortableKey{text, int8(n), int(n), uint16(n), float32(x), x, n < 0, [2]byte{byte(n)}, time.UnixMilli(n), [2]string{"", text}}
	}
	f.Fuzz(func(t *testing.T, textA, textB string, m, n int64, x, y float64, prefix string) {
		a, b := keyOf(textA, m, x), keyOf(textB, n, y)
		back, err := s.Key(s.Of(a))
		if err != nil || !bytes.Equal(encoding.Append(nil, back.(sortableKey)), encoding.Append(nil, a)) {
			t.Fatalf("%v comes back as %v, %v", a, back, err)
		}
		if got, want := bytes.Compare(s.Of(a), s.Of(b)), OrderOf[sortableKey]().Compare(encoding.Append(nil, a), encoding.Append(nil, b)); got != want {
			t.Errorf("%v and %v compare as %d, want %d", a, b, got, want)
		}
		head, err := s.Prefix(a, 2)
		if want := a.Name == b.Name && a.Small == b.Small; err != nil || bytes.HasPrefix(s.Of(b), head) != want {
			t.Errorf("the prefix of %v is %x, %v; want a match with %v: %t", a, head, err, b, want)
		}
		if parsed, err := s.ParsePrefix(prefix); err == nil && len(parsed) == 0 {
			t.Errorf("the prefix %q selects all keys", prefix)
		}
	})
}
