//go:build long

package state

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/cell"
)

// rounds fills the state, takes a snapshot on the way, and clears it.
func rounds(t *testing.T, s *store, sub subject, r *rand.Rand) {
	t.Helper()
	empty := sub.save()
	s.seek(0)
	for range 50 {
		sub.op(t, r, 0, s.cur.Now)
	}
	f := s.freeze()
	for range 50 {
		s.cur.Now += 2
		sub.op(t, r, 0, s.cur.Now)
	}
	f.thaw()
	if field := s.reg.core().Fields()[0]; field.Has(s.ptr(0)) {
		field.Clear(s.ptr(0), s.cur.Arena)
	}
	sub.use(empty)
}

// A map that has shrunk may still be stored in pages, and must then grow in pages.
func TestMapInPagesGrowsAfterShrinking(t *testing.T) {
	s, h := newStore(t, 1, func(r *Registry) Map[int64, int64] { return MapIn[int64, int64](r, "m") })
	s.seek(0)
	const many, few = 5000, 1030
	for range 2 {
		for k := range int64(many) {
			ok(t, h.Put(k, -k))
		}
		for k := range int64(many) {
			v, _, err := h.Get(k)
			ok(t, err)
			equals(t, "value", v, -k)
			if k >= few {
				ok(t, h.Remove(k))
			}
		}
		equals(t, "in pages", h.c.Slot(s.cur.P).Paged(), true)
	}
}

// The amount that a change copies while a snapshot is pending does not grow with the size of the
// map.
func TestChangeOfLargeMapCopiesPages(t *testing.T) {
	s, h := newStore(t, 1, func(r *Registry) Map[int64, string] { return MapIn[int64, string](r, "m") })
	s.seek(0)
	const many = 100_000
	for k := range int64(many) {
		ok(t, h.Put(k, "short"))
	}
	for _, change := range []func(){
		func() { ok(t, h.Put(77_777, "another")) },
		func() { ok(t, h.Remove(11_111)) },
		func() { ok(t, h.Put(many, "one more")) },
	} {
		f, before := s.freeze(), s.cur.Arena.Extent()
		for range 10 {
			change()
		}
		if grown := s.cur.Arena.Extent() - before; grown > 256<<10 {
			t.Errorf("a change takes %d bytes", grown)
		}
		stored, err := f.encode()
		ok(t, err)
		f.thaw()
		n, _, err := cell.CutCount(stored.values[0]["m"])
		ok(t, err)
		if n < many-1 || n > many {
			t.Errorf("%d entries are stored", n)
		}
	}
	n, err := h.Len()
	ok(t, err)
	equals(t, "length", n, many)
}

// An inline type is stored as its default codec would store it, so adding or removing that codec
// loses nothing.
func TestInlineFormatsEqualCodecs(t *testing.T) {
	formEqual(t, true)
	formEqual(t, int(-5))
	formEqual(t, int8(-5))
	formEqual(t, int16(-500))
	formEqual(t, int32(-70_000))
	formEqual(t, int64(math.MinInt64))
	formEqual(t, uint(7))
	formEqual(t, uint8(200))
	formEqual(t, uint16(60_000))
	formEqual(t, uint32(1<<31))
	formEqual(t, uint64(1<<63))
	formEqual(t, float32(1.5))
	formEqual(t, math.Inf(-1))
	formEqual(t, "text that is longer than what is kept short")
	formEqual(t, []byte("bytes"))
}

func formEqual[T any](t *testing.T, v T) {
	t.Helper()
	c, err := codec.For[T]()
	ok(t, err)
	want, err := c.Append(nil, v)
	ok(t, err)
	s, h := newStore(t, 1, func(r *Registry) Value[T] { return ValueIn[T](r, "v") })
	s.seek(0)
	ok(t, h.Set(v))
	equals(t, "format of "+reflect.TypeFor[T]().String(), s.reg.core().Fields()[0].Format, c.Format())
	equals(t, "stored "+reflect.TypeFor[T]().String(), s.snapshot(t).values[0]["v"], want)
}

func TestStoredFormats(t *testing.T) {
	type flat struct {
		A bool
		B int32
		_ [4]byte
		C [2]uint16
		D complex64
	}
	type handles struct {
		flat  Value[flat]
		list  List[int16]
		texts List[string]
		m     Map[string, int8]
		ttl   Value[uint8]
	}
	s, h := newStore(t, 1, func(r *Registry) handles {
		return handles{ValueIn[flat](r, "flat"), ListIn[int16](r, "list"), ListIn[string](r, "texts"),
			MapIn[string, int8](r, "map"), ValueIn[uint8](r, "ttl", TTL(ms))}
	})
	s.cur.Now = 0x0102
	s.seek(0)
	ok(t, h.flat.Set(flat{A: true, B: -2, C: [2]uint16{1, 2}, D: complex(1, -2)}))
	ok(t, h.list.AddAll(1, -1))
	ok(t, h.texts.AddAll("ab", ""))
	ok(t, h.m.Put("k", -3))
	ok(t, h.ttl.Set(9))
	equals(t, "stored", s.snapshot(t).values[0], map[string][]byte{
		"flat":  {1, 0xFE, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0, 1, 0, 2, 0, 0, 0, 0x80, 0x3F, 0, 0, 0, 0xC0},
		"list":  {2, 1, 0, 0xFF, 0xFF},
		"texts": {2, 2, 'a', 'b', 0},
		"map":   {1, 1, 'k', 0xFD},
		"ttl":   {2, 1, 0, 0, 0, 0, 0, 0, 9},
	})
	equals(t, "schema", s.reg.core().Fields()[0].Format, codec.Format{ID: "struct", Version: 1, Size: 21,
		Schema: "struct{A bool; B int32; _ [4]uint8; C [2]uint16; D complex64}"})
}

func TestLoadRejectsInvalidValues(t *testing.T) {
	type handles struct {
		b Value[bool]
		p Value[struct {
			A int16
			B bool
		}]
		l List[bool]
		m Map[int32, bool]
		k Map[bool, int8]
		s List[string]
	}
	s, _ := newStore(t, 1, func(r *Registry) handles {
		return handles{ValueIn[bool](r, "b"), ValueIn[struct {
			A int16
			B bool
		}](r, "p"), ListIn[bool](r, "l"), MapIn[int32, bool](r, "m"), MapIn[bool, int8](r, "k"), ListIn[string](r, "s")}
	})
	for name, bad := range map[string][][]byte{
		"b": {{}, {2}, {1, 0}},
		"p": {{1, 0, 2}, {1, 0}},
		"l": {{}, {1, 2}, {2, 1}, {1, 1, 1}, binary.AppendUvarint(nil, math.MaxUint64)},
		"m": {{1, 1, 0, 0, 0, 2}, {2, 1, 0, 0, 0, 1, 1, 0, 0, 0, 1}, {1, 1, 0, 0, 0}},
		"k": {{1, 2, 1}},
		"s": {{1, 5, 'a'}, {1, 0xFF}, {2, 0}},
	} {
		for _, f := range s.reg.core().Fields() {
			for _, src := range bad {
				if f.Name != name {
					continue
				}
				if err := f.Load(src, false, s.ptr(0), s.cur.Arena, 0); err == nil {
					t.Errorf("%s: %x is accepted", name, src)
				}
				equals(t, "presence", f.Has(s.ptr(0)), false)
			}
		}
	}
}
