package main

import (
	"math"
	"math/bits"
)

// divider divides by a constant with a multiplication. The generator derives a record's time from
// its index, which the peers do with loop counters and constant divisors.
type divider struct {
	divisor uint64
	// reciprocal is 2⁶⁴/divisor rounded up, or 0 if it would not give exact results.
	reciprocal uint64
}

// newDivider returns a divider for dividends from 0 to limit.
func newDivider(divisor, limit int64) divider {
	d := divider{divisor: uint64(divisor)}
	if high, _ := bits.Mul64(d.divisor, uint64(limit)); high == 0 && divisor > 1 {
		d.reciprocal = math.MaxUint64/d.divisor + 1
	}
	return d
}

func (d divider) divide(n int64) int64 {
	if d.reciprocal == 0 {
		return int64(uint64(n) / d.divisor)
	}
	quotient, _ := bits.Mul64(d.reciprocal, uint64(n))
	return int64(quotient)
}
