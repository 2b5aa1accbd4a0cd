package state

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/cell"
)

var compact, interned = cell.Packed[Option](cell.Compact), cell.Packed[Option](cell.Interned)

// The lengths make the map change its width in both directions, in a block and in pages.
func TestCompactMapChangesItsWidthUnderSnapshots(t *testing.T) {
	s, m := newStore(t, 1, func(r *Registry) Map[int64, string] { return MapIn[int64, string](r, "m", compact) })
	model := map[int64]string{}
	for _, length := range []int{3, 40, 200, 127, 9, 60, 128, 20} {
		before, frozen := maps.Clone(model), s.freeze()
		s.seek(0)
		for range 2 + 3*len(model) {
			k := int64(len(model))
			model[k] = strings.Repeat(fmt.Sprint(k%10), length)
			ok(t, m.Put(k, model[k]))
		}
		model[0] = strings.Repeat("x", length)
		ok(t, m.Put(0, model[0]))
		equals(t, "map", maps.Collect(m.All()), model)

		other, plain := newStore(t, 1, func(r *Registry) Map[int64, string] { return MapIn[int64, string](r, "m") })
		saved, err := frozen.encode()
		ok(t, err)
		other.load(t, saved)
		other.seek(0)
		equals(t, "snapshot", maps.Collect(plain.All()), before)
		frozen.thaw()
	}
	for k := range model {
		ok(t, m.Remove(k))
	}
	equals(t, "live bytes", s.cur.Arena.Live(), 0)
}

func TestPackingSavesMemory(t *testing.T) {
	const n = 5000
	type handles struct {
		texts   Map[int64, string]
		numbers Map[int64, [4]int64]
		group   Value[string]
	}
	s, h := newStore(t, n, func(r *Registry) handles {
		return handles{MapIn[int64, string](r, "t", compact), MapIn[int64, [4]int64](r, "n", compact), ValueIn[string](r, "g", interned)}
	})
	takes := func(what string, most int, add func(k int64) error) {
		before := s.cur.Arena.Live()
		for k := range int64(n) {
			ok(t, add(k))
		}
		if each := (s.cur.Arena.Live() - before) / n; each > most {
			t.Errorf("%s takes %d bytes, want at most %d", what, each, most)
		}
	}
	s.seek(0)
	takes("a text of 30 bytes", 56, func(k int64) error { return h.texts.Put(k, fmt.Sprintf("%30d", k)) })
	takes("a row of small numbers", 32, func(k int64) error { return h.numbers.Put(k, [4]int64{k, -k, 1, 0}) })
	takes("one of 100 groups", 2, func(k int64) error { s.seek(int(k)); return h.group.Set(fmt.Sprintf("%30d", k%100)) })
	for k := range n {
		s.seek(k)
		got, err := h.group.Get()
		ok(t, err)
		equals(t, "group", got, fmt.Sprintf("%30d", k%100))
		ok(t, h.group.Clear())
		ok(t, h.texts.Clear())
		ok(t, h.numbers.Clear())
	}
	equals(t, "live bytes", s.cur.Arena.Live(), 0)
}
