//go:build long

package agg_test

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/ddsketch"
)

func FuzzForeignAccumulators(f *testing.F) {
	q := agg.Quantiles([]float64{0, 0.3, 1}, same[float64])
	bins := run(f, q, 1, 2, -3)
	for i := range 300 {
		_ = q.Add(bins, float64(i-100))
	}
	top := agg.TopN(2, func(s string) float64 { return float64(len(s)) }, text{})
	f.Add(*run(f, q, 1, 2), *bins)
	f.Add(*bins, *run(f, q, 1e300, -1e-300))
	f.Add(*run(f, agg.Distinct(same[int64]), 1, 2, 3), []byte{1, 12})
	f.Add(*run(f, top, "a", "bb"), *run(f, top, "cc"))
	f.Add(*run(f, agg.Pair(agg.Count[float64](), q), 1, 2), []byte{4, 0, 0, 0, 1})
	wild := slices.Clone(*bins)
	binary.LittleEndian.PutUint32(wild[ddsketch.OffStores+4:], 1<<31-1)
	f.Add(wild, wild)
	f.Fuzz(func(t *testing.T, b, o []byte) {
		fuzzFlat(t, q, b, o, 1.5)
		fuzzFlat(t, agg.Distinct(same[int64]), b, o, 7)
		fuzzFlat(t, agg.Distinct(same[int64], agg.Accuracy(0.1)), b, o, 7)
		fuzzFlat(t, top, b, o, "abc")
		fuzzFlat(t, agg.Pair(agg.Count[float64](), q), b, o, 2)
		fuzzFlat(t, agg.Pair(q, q), b, o, 2)
		fuzzFlat(t, agg.ReduceEncoded(func(a, b string) string { return a + b }, text{}), b, o, "x")
	})
}

func rankingKind[T any](t *testing.T) string {
	t.Helper()
	top := agg.Top(1, func(T) int { return 0 })
	if err := agg.Err(top); err != nil {
		t.Fatal(err)
	}
	return top.Kind()
}

func TestRankingKindDependsOnFieldsOnly(t *testing.T) {
	type renamed click
	type reordered struct {
		Ms   float64
		User string
		N    int64
	}
	own := rankingKind[click](t)
	if a, b := rankingKind[renamed](t), rankingKind[reordered](t); own != a || own == b {
		t.Errorf("%s, renamed %s, reordered %s", own, a, b)
	}
}

func TestSketchErrorBound(t *testing.T) {
	distributions := map[string]func(*rand.Rand) float64{
		"uniform":     func(r *rand.Rand) float64 { return r.Float64() * 1000 },
		"exponential": func(r *rand.Rand) float64 { return r.ExpFloat64() },
		"lognormal":   func(r *rand.Rand) float64 { return math.Exp(3 * r.NormFloat64()) },
		"negative":    func(r *rand.Rand) float64 { return -math.Exp(r.NormFloat64()) },
		"integers":    func(r *rand.Rand) float64 { return float64(1 + r.IntN(50)) },
		"constant":    func(*rand.Rand) float64 { return 42 },
	}
	qs := []float64{0, 0.001, 0.25, 0.5, 0.75, 0.9, 0.99, 0.999, 1}
	for name, draw := range distributions {
		for _, n := range []int{1, 2, 31, 32, 33, 500, 20_000} {
			for _, accuracy := range []float64{0.001, 0.01, 0.1} {
				r := rand.New(rand.NewPCG(uint64(n), 1))
				vs := make([]float64, n)
				for i := range vs {
					vs[i] = draw(r)
				}
				got, ok := result(t, agg.Quantiles(qs, same[float64], agg.Accuracy(accuracy)), vs...)
				slices.Sort(vs)
				for i, q := range qs {
					want := exactQuantile(vs, q)
					bound := accuracy * math.Abs(want) * (1 + 1e-9)
					if n <= ddsketch.MaxValues {
						bound = 0
					}
					if !ok || math.Abs(got[i]-want) > bound {
						t.Errorf("%s, %d values, accuracy %v: %v-quantile %v, exact %v", name, n, accuracy, q, got[i], want)
					}
				}
			}
		}
	}
}

func TestSketchExtremes(t *testing.T) {
	inf := math.Inf(1)
	vs := []float64{-inf, -math.MaxFloat64, -1, -math.SmallestNonzeroFloat64, 0, math.SmallestNonzeroFloat64, 1, math.MaxFloat64, inf}
	for len(vs) < 45 {
		vs = append(vs, vs[:9]...)
	}
	a := agg.Quantiles([]float64{0, 0.5, 1}, same[float64])
	acc := run(t, a, vs...)
	got, ok := a.Result(acc)
	if !ok || got[0] != -inf || got[1] != 0 || got[2] != inf {
		t.Errorf("%v", got)
	}
}

func TestTinyValuesDoNotEnlargeASketch(t *testing.T) {
	vs := slices.Repeat([]float64{-1e19, -math.SmallestNonzeroFloat64, math.SmallestNonzeroFloat64, 1}, 10)
	acc := run(t, agg.Quantile(0.5, same[float64]), vs...)
	scale := ddsketch.NewScale(0.01)
	limit := ddsketch.BinsHeader + 2*scale.Bins()
	if len(*acc) > limit {
		t.Errorf("%d bytes, more than %d", len(*acc), limit)
	}
}

func TestSketchSize(t *testing.T) {
	acc := run(t, agg.Quantile(0.5, same[float64]))
	for i := range 100_000 {
		_ = agg.Quantile(0.5, same[float64]).Add(acc, 1+float64(i%1000))
	}
	if want := ddsketch.BinsHeader + 2*347; len(*acc) != want {
		t.Errorf("1 to 1000, each a hundred times: %d bytes, want %d", len(*acc), want)
	}
}
