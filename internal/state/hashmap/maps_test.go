package hashmap

import (
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// The index is at most half full at any size, however the arena rounds up its block. A map that loses most
// of its entries frees their memory.
func TestMapGrowsAndShrinks(t *testing.T) {
	p := memory.NewPool(0)
	defer p.Close()
	a := memory.NewArena(p)
	defer a.Close()
	var m Maps
	var s Slot
	m.Init(Config{Cursor: &entry.Cursor{Arena: a}, KeySize: 8, ValueSize: 8})
	value := func(e unsafe.Pointer) *uint64 { return (*uint64)(unsafe.Add(e, m.ValueOffset)) }

	const many, few = 100_000, 100
	for k := range uint64(many) {
		*value(m.Insert(&s, a, m.WordKey(k), 0)) = ^k
		if s.index != 0 && 2*int(s.Count) > len(indexOf(&s, a).cells) {
			t.Fatalf("%d entries in %d cells", s.Count, len(indexOf(&s, a).cells))
		}
	}
	for k := range uint64(many) {
		i, _ := m.FindWord(&s, a, k)
		if k%(many/few) != 0 {
			m.Remove(&s, a, i)
		}
	}
	if room := m.capacity(&s, a); room > 16*few {
		t.Errorf("room for %d entries is kept for %d", room, few)
	}
	if cells := a.Cap(s.index) / 4; cells > 64*few {
		t.Errorf("an index of %d cells is kept for %d", cells, few)
	}
	for k := uint64(0); k < many; k += many / few {
		if i, e := m.FindWord(&s, a, k); i < 0 || *value(e) != ^k {
			t.Fatalf("key %d is missing or has another value", k)
		}
	}
	m.Drop(&s, a)
	if a.Live() != 0 {
		t.Errorf("%d bytes remain allocated", a.Live())
	}
}

// A small map has little spare room, and so has the copy that a snapshot causes.
func TestSmallMapsAndCopiesAreTight(t *testing.T) {
	p := memory.NewPool(0)
	defer p.Close()
	a := memory.NewArena(p)
	defer a.Close()
	var m Maps
	var s Slot
	m.Init(Config{Cursor: &entry.Cursor{Arena: a}, KeySize: 8, ValueSize: 24})
	check := func() {
		t.Helper()
		if room, n := m.capacity(&s, a), int(s.Count); room > n+n/2 {
			t.Errorf("room for %d entries is kept for %d", room, n)
		}
	}
	for k := range uint64(small) {
		m.Insert(&s, a, m.WordKey(k), 0)
		check()
	}
	for s.Count > 6 {
		m.Remove(&s, a, 0)
	}
	defer a.Thaw(a.Freeze())
	m.ownAt(&s, a, 0)
	check()
}
