package memory

import (
	"slices"
	"testing"
)

func TestTide(t *testing.T) {
	for name, c := range map[string]struct{ amounts, shrinksAt []uint64 }{
		"a steady amount":               {[]uint64{100, 80, 100, 70, 90}, nil},
		"a fall with small rises":       {[]uint64{100, 60, 70, 40, 50, 10, 15, 5}, []uint64{60, 40, 10, 5}},
		"peaks and calm":                {[]uint64{100, 10, 100, 11, 100, 12}, []uint64{10}},
		"peaks of different sizes":      {[]uint64{100, 10, 40, 11, 60, 12}, []uint64{10}},
		"a large peak after small ones": {[]uint64{10, 0, 10, 0, 5, 1000, 1}, []uint64{0, 1}},
		"small peaks after a large one": {[]uint64{1000, 0, 10, 1, 10, 2, 10, 3}, []uint64{0, 1}},
		"peaks, and then no input":      {append([]uint64{100, 10, 100}, slices.Repeat([]uint64{11}, 70)...), []uint64{10, 11}},
	} {
		var tide Tide
		var got []uint64
		for _, n := range c.amounts {
			if tide.HasFallen(n) {
				tide.Shrunk()
				got = append(got, n)
			}
		}
		if !slices.Equal(got, c.shrinksAt) {
			t.Errorf("%s: shrinks at %v, want %v", name, got, c.shrinksAt)
		}
	}
}
