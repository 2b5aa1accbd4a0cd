// Package ddsketch implements the accumulator of agg.Quantile and its variants.
package ddsketch

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// A quantile sketch is a DDSketch (see docs/internals/adr/0020-own-quantile-sketch.md) in a []byte. It has
// one of three little-endian formats:
//
//	empty   nothing
//	values  0, skipped uint64, up to 32 values float64: exact
//	bins    1, width, 2 bytes of zero, two stores {bins uint32, first int32},
//	        skipped uint64, zeros uint64, min float64, max float64,
//	        the bins of the negative store, the bins of the positive store
//
// A bin is a counter of width bytes (1, 2, 4 or 8) for the values whose magnitude is between two
// consecutive powers of gamma. The bins of a store are contiguous. Values that are too small for the
// store's range are counted in its lowest bin.
const (
	formValues = 0
	formBins   = 1

	valuesHeader = 9
	MaxValues    = 32

	offWidth   = 1
	OffStores  = 4
	storeSize  = 8
	offSkipped = 20
	offZeros   = 28
	offMin     = 36
	offMax     = 44
	BinsHeader = 52

	negative = 0
	positive = 1
)

// A store reaches 35 orders of magnitude below its greatest value, or below 1e20 if that is less. Both constants are
// natural logarithms.
const (
	// orders keeps tiny values from enlarging a sketch: 1e-300 beside 1 takes 4,030 bins instead of 34,500.
	orders = 35 * math.Ln10
	// outliers lies above all integers. Without it, one infinity would move the values 1 to 100 into the bin of 1e273.
	outliers = 20 * math.Ln10
)

// The bits of the smallest normal float64, of √½ and of infinity.
const (
	minNormalBits = 1 << 52
	sqrtHalfBits  = 0x3fe6a09e667f3bcd
	infBits       = 0x7ff << 52
)

// ErrInvalid is the error for bytes that Valid refuses.
var ErrInvalid = errors.New("accumulator is not a quantile sketch")

// Scale maps magnitudes to bins for a relative error.
type Scale struct {
	accuracy float64
	logGamma float64
	// perLog is 1 / logGamma.
	perLog float64
	// mid is the factor from the upper bound of a bin to its representative value.
	mid  float64
	bins int64
	// alwaysKept is the lowest bin that no value can push out of a store.
	alwaysKept int64
	// top is the bin of the greatest finite value; infinity is in the next.
	top int64
}

// NewScale returns the scale for a relative error between 0 and 1.
func NewScale(accuracy float64) Scale {
	gamma := (1 + accuracy) / (1 - accuracy)
	s := Scale{accuracy: accuracy, logGamma: math.Log(gamma), mid: 2 / (1 + gamma)}
	s.perLog = 1 / s.logGamma
	s.bins = int64(math.Ceil(orders / s.logGamma))
	s.alwaysKept = int64(math.Ceil(outliers*s.perLog)) - s.bins
	s.top = int64(math.Ceil(math.Log(math.MaxFloat64) * s.perLog))
	return s
}

// Accuracy returns the argument of NewScale.
func (s *Scale) Accuracy() float64 { return s.accuracy }

// Bins returns the number of bins that a store keeps below its greatest value.
func (s *Scale) Bins() int { return int(s.bins) }

// bin is the bin of a magnitude above 0.
func (s *Scale) bin(magnitude float64) int64 {
	// An estimate of the logarithm decides the bin, unless it is too close to the bin's bounds.
	if bits := math.Float64bits(magnitude); bits-minNormalBits < infBits-minNormalBits {
		// magnitude is m * 2^exp with m between √½ and √2, and log m is 2 artanh z. As |z| < 0.172,
		// the terms of the series that are left out add up to less than 3e-8.
		exp := int64(bits-sqrtHalfBits) >> 52
		m := math.Float64frombits(bits - uint64(exp)<<52)
		z := (m - 1) / (m + 1)
		zz := z * z
		x := (float64(exp)*math.Ln2 + z*(2+zz*(2.0/3+zz*(2.0/5+zz*(2.0/7))))) * s.perLog
		bin, margin := math.Ceil(x), 1e-7*s.perLog
		if gap := bin - x; margin < gap && gap < 1-margin {
			return int64(bin)
		}
	}
	if math.IsInf(magnitude, 1) {
		return s.top + 1
	}
	return int64(math.Ceil(math.Log(magnitude) * s.perLog))
}

// value returns the magnitude that represents a bin.
func (s *Scale) value(bin int64) float64 {
	if bin > s.top {
		return math.Inf(1)
	}
	return min(math.Exp(float64(bin)*s.logGamma)*s.mid, math.MaxFloat64)
}

// Valid reports whether b is a sketch.
func Valid(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	if b[0] == formValues {
		n := len(b) - valuesHeader
		return n >= 0 && n%8 == 0 && n/8 <= MaxValues
	}
	if b[0] != formBins || len(b) < BinsHeader {
		return false
	}
	w := b[offWidth]
	return (w == 1 || w == 2 || w == 4 || w == 8) && plausible(b, negative) && plausible(b, positive) &&
		(binsOf(b, negative)+binsOf(b, positive))*int(w) == len(b)-BinsHeader
}

// plausible reports whether the size and the first bin of a store are within limits that far exceed
// the needs of any accuracy.
func plausible(b []byte, store int) bool {
	const far = 1 << 22
	first := firstOf(b, store)
	return binsOf(b, store) <= far && -far <= first && first <= far
}

func u64(b []byte, off int) uint64       { return binary.LittleEndian.Uint64(b[off:]) }
func setU64(b []byte, off int, v uint64) { binary.LittleEndian.PutUint64(b[off:], v) }
func f64(b []byte, off int) float64      { return math.Float64frombits(u64(b, off)) }

func setF64(b []byte, off int, v float64) { setU64(b, off, math.Float64bits(v)) }

// binsOf and firstOf describe a store of the bins format.
func binsOf(b []byte, store int) int {
	return int(binary.LittleEndian.Uint32(b[OffStores+store*storeSize:]))
}

func firstOf(b []byte, store int) int64 {
	return int64(int32(binary.LittleEndian.Uint32(b[OffStores+store*storeSize+4:])))
}

func setStore(b []byte, store, bins int, first int64) {
	at := b[OffStores+store*storeSize:]
	binary.LittleEndian.PutUint32(at, uint32(bins))
	binary.LittleEndian.PutUint32(at[4:], uint32(int32(first)))
}

// binStart is the offset of the first bin of a store.
func binStart(b []byte, store int) int {
	if store == negative {
		return BinsHeader
	}
	return BinsHeader + binsOf(b, negative)*int(b[offWidth])
}

func binCount(b []byte, at int, width int) uint64 {
	switch width {
	case 1:
		return uint64(b[at])
	case 2:
		return uint64(binary.LittleEndian.Uint16(b[at:]))
	case 4:
		return uint64(binary.LittleEndian.Uint32(b[at:]))
	default:
		return u64(b, at)
	}
}

func setBinCount(b []byte, at int, width int, n uint64) {
	switch width {
	case 1:
		b[at] = byte(n)
	case 2:
		binary.LittleEndian.PutUint16(b[at:], uint16(n))
	case 4:
		binary.LittleEndian.PutUint32(b[at:], uint32(n))
	default:
		setU64(b, at, n)
	}
}

// Add folds a value, not NaN, into a valid sketch.
func (s *Scale) Add(b []byte, v float64) []byte {
	if len(b) == 0 {
		b = append(b, make([]byte, valuesHeader)...)
	}
	if b[0] == formValues {
		if len(b) < valuesHeader+8*MaxValues {
			return binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
		}
		b = s.toBins(b)
	}
	return s.addValue(b, v)
}

// Skip counts a NaN.
func (s *Scale) Skip(b []byte) []byte {
	if len(b) == 0 {
		b = append(b, make([]byte, valuesHeader)...)
	}
	off := skippedOff(b)
	setU64(b, off, u64(b, off)+1)
	return b
}

// Skipped returns the number of calls of Skip in a sketch, or 0 if it is not valid.
func Skipped(b []byte) int64 {
	if len(b) == 0 || !Valid(b) {
		return 0
	}
	return int64(u64(b, skippedOff(b)))
}

func skippedOff(b []byte) int {
	if b[0] == formValues {
		return 1
	}
	return offSkipped
}

// toBins turns the values format into bins.
func (s *Scale) toBins(b []byte) []byte {
	var values [MaxValues]float64
	vs := valuesIn(b, &values)
	skipped := u64(b, 1)
	b = append(b[:0], make([]byte, BinsHeader)...)
	b[0], b[offWidth] = formBins, 1
	setU64(b, offSkipped, skipped)
	setF64(b, offMin, math.Inf(1))
	setF64(b, offMax, math.Inf(-1))
	return s.addValues(b, vs)
}

func valuesIn(b []byte, into *[MaxValues]float64) []float64 {
	vs := into[:(len(b)-valuesHeader)/8]
	for i := range vs {
		vs[i] = f64(b, valuesHeader+8*i)
	}
	return vs
}

// addValue folds a value into the bins format.
func (s *Scale) addValue(b []byte, v float64) []byte {
	if v < f64(b, offMin) {
		setF64(b, offMin, v)
	}
	if v > f64(b, offMax) {
		setF64(b, offMax, v)
	}
	switch {
	case v > 0:
		return s.addBin(b, positive, s.bin(v), 1)
	case v < 0:
		return s.addBin(b, negative, s.bin(-v), 1)
	}
	setU64(b, offZeros, u64(b, offZeros)+1)
	return b
}

// addValues is addValue for up to MaxValues values. It extends the positive store only once.
func (s *Scale) addValues(b []byte, vs []float64) []byte {
	var bins [MaxValues]int64
	n := 0
	low := int64(math.MaxInt64)
	high := int64(math.MinInt64)
	// Positive numbers are ordered as their bits are.
	least, greatest := uint64(infBits), uint64(0)
	for _, v := range vs {
		if !(v > 0) {
			b = s.addValue(b, v)
			continue
		}
		bin := s.bin(v)
		bins[n], low, high = bin, min(low, bin), max(high, bin)
		least, greatest = min(least, math.Float64bits(v)), max(greatest, math.Float64bits(v))
		n++
	}
	if n == 0 {
		return b
	}
	if v := math.Float64frombits(least); v < f64(b, offMin) {
		setF64(b, offMin, v)
	}
	if v := math.Float64frombits(greatest); v > f64(b, offMax) {
		setF64(b, offMax, v)
	}
	if first := firstOf(b, positive); low < first || high >= first+int64(binsOf(b, positive)) {
		b = s.cover(b, positive, low, high)
	}
	first, start := firstOf(b, positive), binStart(b, positive)
	for _, bin := range bins[:n] {
		if i := int(max(bin-first, 0)); b[offWidth] == 1 && b[start+i] < math.MaxUint8 {
			b[start+i]++
		} else {
			b = addAt(b, positive, i, 1)
		}
	}
	return b
}

// addBin adds n to a bin.
func (s *Scale) addBin(b []byte, store int, bin int64, n uint64) []byte {
	i := bin - firstOf(b, store)
	if i < 0 || i >= int64(binsOf(b, store)) {
		b = s.cover(b, store, bin, bin)
		i = max(bin-firstOf(b, store), 0)
	}
	return addAt(b, store, int(i), n)
}

// addAt adds n to the i-th bin of a store, widening all bins if need be.
func addAt(b []byte, store, i int, n uint64) []byte {
	width := int(b[offWidth])
	at := binStart(b, store) + i*width
	sum := binCount(b, at, width) + n
	if sum < n {
		sum = math.MaxUint64
	}
	if width < 8 && sum>>(8*width) != 0 {
		for width < 8 && sum>>(8*width) != 0 {
			width *= 2
		}
		b = widen(b, width)
		at = binStart(b, store) + i*width
	}
	setBinCount(b, at, width, sum)
	return b
}

// widen increases the width of all bins in place, working backward from the last bin.
func widen(b []byte, width int) []byte {
	old := int(b[offWidth])
	n := (len(b) - BinsHeader) / old
	b = slices.Grow(b, n*(width-old))[:BinsHeader+n*width]
	for i := n - 1; i >= 0; i-- {
		setBinCount(b, BinsHeader+i*width, width, binCount(b, BinsHeader+i*old, old))
	}
	b[offWidth] = byte(width)
	return b
}

// cover extends a store to the bins from low to high. If that exceeds the store's limit, the
// highest bins are kept and the lower bins collapse into the lowest kept bin.
func (s *Scale) cover(b []byte, store int, low, high int64) []byte {
	n, first := int64(binsOf(b, store)), firstOf(b, store)
	if n == 0 {
		first = high
	}
	high = max(high, first+n-1)
	limit := min(high-s.bins+1, s.alwaysKept)
	low = max(min(low, first), limit)
	width := int64(b[offWidth])
	begin := binStart(b, store)
	var carry uint64
	if gone := min(low-first, n); gone > 0 {
		for i := range gone {
			carry += binCount(b, begin+int(i*width), int(width))
		}
		b = slices.Delete(b, begin, begin+int(gone*width))
		n -= gone
		first += gone
	}
	if n == 0 {
		first = low
	}
	b = insertZeros(b, begin+int(n*width), int((high-first+1-n)*width))
	b = insertZeros(b, begin, int((first-low)*width))
	setStore(b, store, int(high-low+1), low)
	if carry > 0 {
		b = addAt(b, store, 0, carry)
	}
	return b
}

// insertZeros inserts n zeros at an offset.
func insertZeros(b []byte, at, n int) []byte {
	if n <= 0 {
		return b
	}
	old := len(b)
	b = slices.Grow(b, n)[:old+n]
	copy(b[at+n:], b[at:old])
	clear(b[at : at+n])
	return b
}

// Merge folds the valid sketch o into the valid sketch b.
func (s *Scale) Merge(b, o []byte) []byte {
	switch {
	case len(o) == 0:
		return b
	case len(b) == 0:
		return append(b, o...)
	}
	off := skippedOff(b)
	setU64(b, off, u64(b, off)+u64(o, skippedOff(o)))
	if o[0] == formValues {
		return s.mergeValues(b, o)
	}
	if b[0] == formValues {
		b = s.toBins(b)
	}
	setF64(b, offMin, min(f64(b, offMin), f64(o, offMin)))
	setF64(b, offMax, max(f64(b, offMax), f64(o, offMax)))
	setU64(b, offZeros, u64(b, offZeros)+u64(o, offZeros))
	b = s.mergeStore(b, o, negative)
	return s.mergeStore(b, o, positive)
}

// mergeValues adds the values of o, which is in the values format.
func (s *Scale) mergeValues(b, o []byte) []byte {
	var values [MaxValues]float64
	vs := values[:0]
	for i := valuesHeader; i < len(o); i += 8 {
		if v := f64(o, i); v == v {
			vs = append(vs, v)
		}
	}
	if b[0] == formValues {
		if len(b)+8*len(vs) <= valuesHeader+8*MaxValues {
			for _, v := range vs {
				b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
			}
			return b
		}
		b = s.toBins(b)
	}
	return s.addValues(b, vs)
}

// addWords adds the bins of src to those of dst, which have the same width, eight bytes at a time.
// It stops at the first word in which a bin would overflow, and returns the number of bins added.
func addWords(dst, src []byte, width int) int {
	top := uint64(1) << 63 // the highest bit of each bin
	for shift := 32; shift >= 8*width; shift /= 2 {
		top |= top >> shift
	}
	at := 0
	for ; at+8 <= len(src); at += 8 {
		to := dst[at : at+8]
		x, y := binary.LittleEndian.Uint64(to), binary.LittleEndian.Uint64(src[at:at+8])
		sum := x&^top + y&^top
		if (x&y|(x|y)&sum)&top != 0 {
			break
		}
		binary.LittleEndian.PutUint64(to, sum^(x^y)&top)
	}
	return at / width
}

func (s *Scale) mergeStore(b, o []byte, store int) []byte {
	n, from := binsOf(o, store), firstOf(o, store)
	if n == 0 {
		return b
	}
	b = s.cover(b, store, from, from+int64(n)-1)
	shift := from - firstOf(b, store)
	width, at := int(o[offWidth]), binStart(o, store)
	into, base := int(b[offWidth]), binStart(b, store)
	i := 0
	if width == into && shift >= 0 {
		i = addWords(b[base+int(shift)*width:], o[at:at+n*width], width)
	}
	for ; i < n; i++ {
		c := binCount(o, at+i*width, width)
		if c == 0 {
			continue
		}
		to := int(max(int64(i)+shift, 0))
		if sum := binCount(b, base+to*into, into) + c; into < 8 && sum < 1<<(8*into) && c < 1<<(8*into) {
			setBinCount(b, base+to*into, into, sum)
			continue
		}
		b = addAt(b, store, to, c)
		into, base = int(b[offWidth]), binStart(b, store)
	}
	return b
}
