package nexmark

import "math"

const (
	// Prices span priceDecades powers of ten. The table has priceSteps entries for each.
	priceDecades, priceSteps = 6, 256
	// priceMargin is far larger than the difference between the table's result and that of math.Pow,
	// which is below 1e-6.
	priceMargin = 1e-4
)

// priceTable computes the results of exactPrice several times faster.
type priceTable [priceDecades*priceSteps + 1]float64

func (t *priceTable) fill() {
	for i := range t {
		t[i] = math.Pow(10, float64(i)/priceSteps) * 100
	}
}

// exactPrice maps u, which is uniform in [0, 1), to a log-uniform price between 100 and 100,000,000.
func exactPrice(u float64) int64 { return int64(math.Round(math.Pow(10, u*priceDecades) * 100)) }

// price returns exactPrice(u). It multiplies an entry by a Taylor series of the remaining exponent,
// and calls exactPrice only if the error could change the rounding.
func (t *priceTable) price(u float64) int64 {
	x := u * priceDecades * priceSteps
	i := int(x)
	f := (x - float64(i)) * (math.Ln10 / priceSteps)
	f2 := f * f
	y := t[i]*((1+f)+f2*((1.0/2+f*(1.0/6))+f2*(1.0/24+f*(1.0/120)))) + 0.5
	rounded := int64(y)
	if rest := y - float64(rounded); rest < priceMargin || rest > 1-priceMargin {
		return exactPrice(u)
	}
	return rounded
}
