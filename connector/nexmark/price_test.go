package nexmark

import (
	"math"
	"testing"
)

func TestPriceTableEqualsTheFormula(t *testing.T) {
	var table priceTable
	table.fill()
	check := func(u float64) {
		if got, want := table.price(u), exactPrice(u); got != want {
			t.Fatalf("price(%v) = %d, want %d", u, got, want)
		}
	}
	check(0)
	check(math.Nextafter(1, 0))
	r := random(1, 1)
	for range 100_000 {
		u := unit(r.next())
		check(u)
		// The next value is as close as possible to a price at which the rounding changes.
		check(math.Log10((float64(exactPrice(u*0.99))+0.5)/100) / priceDecades)
	}
}
