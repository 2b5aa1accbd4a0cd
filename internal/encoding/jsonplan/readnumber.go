package jsonplan

import (
	"math"
	"reflect"
	"strconv"
	"unsafe"
)

func (f *field) integer(src []byte, i int, at unsafe.Pointer) int {
	negative := src[i] == '-'
	if negative {
		i++
	}
	n, end := digits(src, i)
	if end == i || src[i] == '0' && end-i > 1 || end < len(src) && (src[end] == '.' || src[end]|0x20 == 'e') {
		return 0
	}
	if end-i > 19 {
		var err error
		if n, err = strconv.ParseUint(string(src[i:end]), 10, 64); err != nil {
			return 0
		}
	}
	if f.kind >= reflect.Uint {
		if negative {
			return 0
		}
		return storeUint(f.kind, n, at, end)
	}
	if n > math.MaxInt64 && (!negative || n != 1<<63) {
		return 0
	}
	v := int64(n)
	if negative {
		v = -v
	}
	return storeInt(f.kind, v, at, end)
}

func storeInt(kind reflect.Kind, v int64, at unsafe.Pointer, end int) int {
	switch {
	case kind == reflect.Int64:
		*(*int64)(at) = v
	case kind == reflect.Int && int64(int(v)) == v:
		*(*int)(at) = int(v)
	case kind == reflect.Int32 && int64(int32(v)) == v:
		*(*int32)(at) = int32(v)
	case kind == reflect.Int16 && int64(int16(v)) == v:
		*(*int16)(at) = int16(v)
	case kind == reflect.Int8 && int64(int8(v)) == v:
		*(*int8)(at) = int8(v)
	default:
		return 0
	}
	return end
}

func storeUint(kind reflect.Kind, v uint64, at unsafe.Pointer, end int) int {
	switch {
	case kind == reflect.Uint64:
		*(*uint64)(at) = v
	case kind == reflect.Uint && uint64(uint(v)) == v:
		*(*uint)(at) = uint(v)
	case kind == reflect.Uint32 && uint64(uint32(v)) == v:
		*(*uint32)(at) = uint32(v)
	case kind == reflect.Uint16 && uint64(uint16(v)) == v:
		*(*uint16)(at) = uint16(v)
	case kind == reflect.Uint8 && uint64(uint8(v)) == v:
		*(*uint8)(at) = uint8(v)
	default:
		return 0
	}
	return end
}

func (f *field) float(src []byte, i int, at unsafe.Pointer) int {
	if f.kind == reflect.Float64 {
		if v, end := shortDecimal(src, i); end > 0 {
			*(*float64)(at) = v
			return end
		}
	}
	end := number(src, i)
	if end == 0 {
		return 0
	}
	s := unsafe.String(&src[i], end-i)
	if f.kind == reflect.Float32 {
		v, err := strconv.ParseFloat(s, 32)
		if err != nil {
			return 0
		}
		*(*float32)(at) = float32(v)
		return end
	}
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0
	}
	*(*float64)(at) = v
	return end
}

var powersOfTen = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19}

// shortDecimal reads a number of up to 15 digits without an exponent, and returns the position 0 for all other input.
// A float64 holds both the digits and the power of ten exactly, so their quotient is rounded correctly.
func shortDecimal(src []byte, i int) (v float64, end int) {
	sign := 1.0
	if src[i] == '-' {
		sign = -1
		i++
	}
	whole, point := digits(src, i)
	if point == i || src[i] == '0' && point-i > 1 {
		return 0, 0
	}
	fraction, places, end := uint64(0), 0, point
	if has(src, point, '.') {
		fraction, end = digits(src, point+1)
		places = end - point - 1
	}
	if end == point+1 || point-i+places > 15 || end < len(src) && src[end]|0x20 == 'e' {
		return 0, 0
	}
	scale := powersOfTen[places]
	return sign * float64(int64(whole*scale+fraction)) / float64(int64(scale)), end
}

// digits returns the value of the digits at i and the position after them. The value may overflow
// for more than 19 digits.
func digits(src []byte, i int) (uint64, int) {
	n := uint64(0)
	for i+8 <= len(src) {
		w := load64(unsafe.SliceData(src), i) ^ '0'*everyByte
		if others := (w + 0x76*everyByte | w) & highBits; others != 0 {
			count := firstMarked(others)
			return n*powersOfTen[count] + eightDigits(w<<uint(64-8*count)), i + count
		}
		n = n*1e8 + eightDigits(w)
		i += 8
	}
	for ; i < len(src) && src[i]-'0' <= 9; i++ {
		n = n*10 + uint64(src[i]-'0')
	}
	return n, i
}

// eightDigits combines the digits in the bytes of w: first into pairs, then the pairs into one number.
func eightDigits(w uint64) uint64 {
	w = w*10 + w>>8
	return (w&0x000000ff000000ff*(100+1_000_000<<32) + w>>16&0x000000ff000000ff*(1+10_000<<32)) >> 32
}

// readQuoted reads a number or a boolean in quotes. It declines a quoted null.
func (f *field) readQuoted(r *reader, src []byte, i int, at unsafe.Pointer) int {
	if src[i] != '"' || has(src, i+1, 'n') {
		return 0
	}
	if i = f.value(r, src, i+1, at); i == 0 {
		return 0
	}
	return after(src, i, '"')
}

// readNumber reads a json.Number, which may be in quotes.
func (r *reader) readNumber(src []byte, i int, at *string) int {
	start := max(i, after(src, i, '"'))
	end := number(src, start)
	if end == 0 {
		return 0
	}
	*at = r.keep(src[start:end], len(src)-start)
	if start > i {
		return after(src, end, '"')
	}
	return end
}
