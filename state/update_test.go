package state

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestUpdateDoesNotAllocate(t *testing.T) {
	expect.SkipUnlessBorrowing(t)
	var m Map[int64, int64]
	s, v := newStore(t, 1, func(r *Registry) Value[int64] {
		m = MapIn[int64, int64](r, "m")
		return ValueIn[int64](r, "v")
	})
	s.seek(0)
	step := int64(2)
	equals(t, "allocations", testing.AllocsPerRun(9, func() {
		ok(t, v.Update(func(n *int64) error { *n += step; return nil }))
		ok(t, m.Update(7, func(n *int64, _ bool) error { *n += step; return nil }))
	}), 0.0)
	n, err := v.Get()
	ok(t, err)
	equals(t, "value", n, int64(20))
	n, _, err = m.Get(7)
	ok(t, err)
	equals(t, "map value", n, int64(20))
}

func TestUpdateLeavesKeptValuesAlone(t *testing.T) {
	s, v := newStore(t, 1, func(r *Registry) Value[[]string] { return ValueIn[[]string](r, "v") })
	s.seek(0)
	var kept [][]string
	for _, word := range []string{"a", "b", "c"} {
		ok(t, v.Update(func(words *[]string) error {
			if len(*words) == 0 {
				*words = []string{""}
			}
			(*words)[0] += word
			kept = append(kept, *words)
			return nil
		}))
	}
	equals(t, "kept values", kept, [][]string{{"a"}, {"ab"}, {"abc"}})
}

// An element's length takes one, two or three bytes.
func TestListElementsOfEveryLength(t *testing.T) {
	s, l := newStore(t, 1, func(r *Registry) List[string] { return ListIn[string](r, "l") })
	s.seek(0)
	var want []string
	for _, n := range []int{0, 1, 127, 128, 16383, 16384, 0} {
		want = append(want, strings.Repeat("x", n))
		ok(t, l.Add(want[len(want)-1]))
	}
	got, err := l.Get()
	ok(t, err)
	equals(t, "list", got, want)
}

func TestIterationKeepsItsStateWhenTheHandleChanges(t *testing.T) {
	var other Map[int64, int64]
	s, m := newStore(t, 1, func(r *Registry) Map[int64, int64] {
		other = MapIn[int64, int64](r, "other")
		return MapIn[int64, int64](r, "m")
	})
	s.seek(0)
	ok(t, m.PutAll(map[int64]int64{1: 10, 2: 20}))
	ok(t, other.PutAll(map[int64]int64{3: 30, 4: 40}))
	var values []int64
	for _, v := range m.All() {
		values, m = append(values, v), other
	}
	equals(t, "values", values, []int64{10, 20})
}

func TestInvariantsAdmitBytesOfADefinedType(t *testing.T) {
	type stars uint8
	s, v := newStore(t, 1, func(r *Registry) Value[[]stars] { return ValueIn[[]stars](r, "v") })
	s.seek(0)
	ok(t, v.Update(func(all *[]stars) error { *all = append(*all, 5); return nil }))
	got, err := v.Get()
	ok(t, err)
	equals(t, "value", got, []stars{5})
}
