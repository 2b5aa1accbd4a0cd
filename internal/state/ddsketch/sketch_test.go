//go:build long

package ddsketch

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestBinEqualsThatOfTheLogarithm(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	for _, accuracy := range []float64{0.001, 0.01, 0.1} {
		s := NewScale(accuracy)
		check := func(v float64) {
			if !(v > 0) || math.IsInf(v, 1) {
				return
			}
			if got, want := s.bin(v), int64(math.Ceil(math.Log(v)*s.perLog)); got != want {
				t.Fatalf("accuracy %v: %v is in bin %d, want %d", accuracy, v, got, want)
			}
		}
		for _, v := range []float64{1, math.Sqrt2, math.Sqrt2 / 2, 0x1p-1022, math.SmallestNonzeroFloat64, math.MaxFloat64} {
			check(v)
		}
		for range 100_000 {
			check(math.Float64frombits(r.Uint64() >> 1))
			bound := math.Exp(float64(r.Int64N(2*s.top)-s.top) * s.logGamma)
			check(bound * (1 + r.NormFloat64()*math.Pow(10, -6-10*r.Float64())))
		}
	}
}

// However values are grouped, merging gives the bytes of adding them one by one, and each rank has
// the value of its bin.
func TestMergedSketchEqualsAddedValues(t *testing.T) {
	t.Parallel()
	s := NewScale(0.01)
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 3))
		spread, signs := []float64{0.01, 1, 5, 60}[seed%4], seed%3 == 0
		var merged, added []byte
		var all []float64
		for range 1 + r.IntN(12) {
			var part []byte
			for range r.IntN([]int{8, 40, 800}[r.IntN(3)]) {
				v := math.Exp(r.NormFloat64() * spread)
				if signs {
					v *= float64(r.IntN(3) - 1)
				}
				part, added, all = s.Add(part, v), s.Add(added, v), append(all, v)
			}
			if merged = s.Merge(merged, part); !bytes.Equal(merged, added) {
				t.Fatalf("seed %d: merged %x, added %x", seed, merged, added)
			}
		}
		if got := Total(merged); got != uint64(len(all)) {
			t.Fatalf("seed %d: total %d, want %d", seed, got, len(all))
		}
		if len(all) <= MaxValues || spread > 5 { // the lowest bins of a wide spread collapse
			continue
		}
		slices.Sort(all)
		for range 50 {
			k := r.IntN(len(all))
			want := all[k]
			if want != 0 {
				want = math.Copysign(s.value(s.bin(math.Abs(want))), want)
			}
			if got, _ := s.valueAt(merged, uint64(k)); got != want {
				t.Fatalf("seed %d: rank %d is %v, want %v", seed, k, got, want)
			}
		}
	}
}
