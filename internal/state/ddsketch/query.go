package ddsketch

import (
	"math"
	"slices"
)

// Total returns the number of values in a sketch, or 0 if b is not a valid sketch.
func Total(b []byte) uint64 {
	if len(b) == 0 || !Valid(b) {
		return 0
	}
	if b[0] == formValues {
		return uint64(len(b)-valuesHeader) / 8
	}
	n := u64(b, offZeros)
	width := int(b[offWidth])
	at := BinsHeader
	for ; at+8 <= len(b); at += 8 {
		n += wordCount(u64(b, at), width)
	}
	for ; at < len(b); at += width {
		n += binCount(b, at, width)
	}
	return n
}

// wordCount returns the sum of the bins in eight bytes.
func wordCount(w uint64, width int) uint64 {
	switch width {
	case 1:
		const even = 0x00ff00ff00ff00ff
		return (w&even + w>>8&even) * 0x0001000100010001 >> 48
	case 2:
		const even = 0x0000ffff0000ffff
		return (w&even + w>>16&even) * 0x0000000100000001 >> 32
	case 4:
		return w&math.MaxUint32 + w>>32
	}
	return w
}

// Quantile returns the q-quantile of the n > 0 values of a valid sketch. Between
// two values it interpolates: of 1 and 2 the median is 1.5.
func (s *Scale) Quantile(b []byte, n uint64, q float64) float64 {
	// The outer conversion rounds the product. Without it, Go fuses the product with the subtraction below on
	// arm64, and 0.95 * 20 gives the rank 19 with the part -8.9e-16 instead of 0.
	rank := float64(q * float64(n-1))
	low := uint64(rank)
	part := rank - float64(low)
	if b[0] == formValues {
		var values [MaxValues]float64
		vs := valuesIn(b, &values)
		slices.Sort(vs)
		return between(vs[low], vs[min(low+1, n-1)], part)
	}
	x, y := s.ranked(b, low)
	switch low {
	case 0:
		x = f64(b, offMin)
	case n - 1:
		x = f64(b, offMax)
	}
	return between(x, y, part)
}

// between interpolates from x to y. For two infinities of opposite sign it returns x.
func between(x, y, part float64) float64 {
	if part == 0 || x == y || math.IsInf(x, 0) && math.IsInf(y, 0) {
		return x
	}
	return float64(x*(1-part)) + float64(y*part) // The conversions prevent fusing, so all processors round alike.
}

// ranked returns the values of the zero-based ranks k and k+1. b must be in the bins format.
func (s *Scale) ranked(b []byte, k uint64) (x, y float64) {
	lowest, highest := f64(b, offMin), f64(b, offMax)
	x, more := s.valueAt(b, k)
	y = x
	if !more {
		y, _ = s.valueAt(b, k+1)
	}
	return max(min(x, highest), lowest), max(min(y, highest), lowest)
}

// valueAt returns the value of the bin that holds the zero-based rank k, or infinity if no bin
// does. more is true if the bin also holds the next rank.
func (s *Scale) valueAt(b []byte, k uint64) (v float64, more bool) {
	width := int(b[offWidth])
	start := binStart(b, negative)
	for i := binsOf(b, negative) - 1; i >= 0; i-- {
		n := binCount(b, start+i*width, width)
		if k < n {
			return -s.value(firstOf(b, negative) + int64(i)), k+1 < n
		}
		k -= n
	}
	zeros := u64(b, offZeros)
	if k < zeros {
		return 0, k+1 < zeros
	}
	k -= zeros
	start = binStart(b, positive)
	at := start
	for ; at+8 <= len(b); at += 8 {
		n := wordCount(u64(b, at), width)
		if k < n {
			break
		}
		k -= n
	}
	for ; at < len(b); at += width {
		n := binCount(b, at, width)
		if k < n {
			return s.value(firstOf(b, positive) + int64((at-start)/width)), k+1 < n
		}
		k -= n
	}
	return math.Inf(1), false
}
