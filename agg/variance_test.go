package agg_test

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// exactSquares returns the sum of the squared deviations from the mean, which is rounded only at the end.
func exactSquares(values []float64) float64 {
	var mean, squares, x big.Rat
	for _, v := range values {
		mean.Add(&mean, x.SetFloat64(v))
	}
	mean.Quo(&mean, x.SetInt64(int64(len(values))))
	for _, v := range values {
		x.Sub(x.SetFloat64(v), &mean)
		squares.Add(&squares, x.Mul(&x, &x))
	}
	rounded, _ := squares.Float64()
	return rounded
}

// mergedMoments groups the values in a random tree, some of whose leaves are empty.
func mergedMoments(t *testing.T, r *rand.Rand, values []float64) *agg.Moments {
	a := agg.Variance(same[float64])
	if len(values) == 0 || r.IntN(4) == 0 {
		return run(t, a, values...)
	}
	cut := r.IntN(len(values) + 1)
	acc := mergedMoments(t, r, values[:cut])
	expect.NoError(t, a.Merge(acc, mergedMoments(t, r, values[cut:])))
	return acc
}

func TestVarianceEqualsExactArithmetic(t *testing.T) {
	value := same[float64]
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 7))
		offset := []float64{0, 1e9, -4e12, 1e15}[seed%4]
		values := make([]float64, 2+r.IntN(200))
		for i := range values {
			values[i] = offset + 3*r.NormFloat64()
		}
		if seed%5 == 0 { // The origin is far from all other values.
			values[0] = 0
		}
		acc, squares, n := mergedMoments(t, r, values), exactSquares(values), float64(len(values))
		for a, want := range map[agg.Aggregator[float64, agg.Moments, float64]]float64{
			agg.Variance(value): squares / (n - 1), agg.StdDev(value): math.Sqrt(squares / (n - 1)),
			agg.VariancePop(value): squares / n, agg.StdDevPop(value): math.Sqrt(squares / n),
		} {
			if got, ok := a.Result(acc); !ok || !(math.Abs(got-want) <= 1e-12*want) {
				t.Errorf("seed %d: got %v, %t; want %v", seed, got, ok, want)
			}
		}
	}
}

func TestStandardDeviationOfMeterReadings(t *testing.T) {
	if got, _ := result(t, agg.StdDevPop(same[float64]), 4e9+1, 4e9+7, 4e9+1, 4e9+7); !(math.Abs(got-3) < 1e-12) {
		t.Errorf("the standard deviation is %v, want 3", got)
	}
}

func TestVarianceOfSpecialValues(t *testing.T) {
	sample, population := agg.Variance(same[float64]), agg.VariancePop(same[float64])
	nan, inf, r := math.NaN(), math.Inf(1), rand.New(rand.NewPCG(1, 1))
	for range 20 {
		acc := mergedMoments(t, r, []float64{nan, 1e300, nan})
		_, hasSample := sample.Result(acc)
		if got, ok := population.Result(acc); hasSample || !ok || got != 0 || agg.Skipped(sample, acc) != 2 {
			t.Fatalf("one value and two NaN have the accumulator %+v and the population variance %v, %t", *acc, got, ok)
		}
		for _, values := range [][]float64{{inf}, {1, inf}, {-inf, 1, 2}, {inf, inf}} {
			if got, ok := population.Result(mergedMoments(t, r, values)); !ok || !math.IsNaN(got) {
				t.Fatalf("the variance of %v is %v, %t", values, got, ok)
			}
		}
	}
	expect.Error(t, agg.Err(agg.StdDev[float64, float64](nil)), "is nil")
}
