package ordered

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestMapKeepsTheOrderOfASlice(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	var m Map[int, int]
	var want []int
	for step := range 2000 {
		key := r.IntN(8)
		switch r.IntN(4) {
		case 0:
			m.Delete(key)
			want = slices.DeleteFunc(want, func(k int) bool { return k == key })
		case 1:
			for k := range m.All() {
				if k > key {
					m.Delete(k)
				}
			}
			want = slices.DeleteFunc(want, func(k int) bool { return k > key })
		default:
			m.Set(key, step)
			if !slices.Contains(want, key) {
				want = append(want, key)
			}
			if m.Get(key) != step {
				t.Fatalf("step %d: key %d has the value %d", step, key, m.Get(key))
			}
		}
		var got []int
		for k := range m.All() {
			got = append(got, k)
		}
		_, found := m.Lookup(key)
		if !slices.Equal(got, want) || m.Len() != len(want) || found != slices.Contains(want, key) {
			t.Fatalf("step %d: %d keys %v, key %d is found: %t; want %v", step, m.Len(), got, key, found, want)
		}
	}
}
