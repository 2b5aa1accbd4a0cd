package jsonplan

import (
	"cmp"
	"math"
	"math/bits"
	"reflect"
	"slices"
	"strconv"
	"unsafe"
)

func loadInt(kind reflect.Kind, at unsafe.Pointer) int64 {
	switch kind {
	case reflect.Int8:
		return int64(*(*int8)(at))
	case reflect.Int16:
		return int64(*(*int16)(at))
	case reflect.Int32:
		return int64(*(*int32)(at))
	case reflect.Int:
		return int64(*(*int)(at))
	}
	return *(*int64)(at)
}

func loadUint(kind reflect.Kind, at unsafe.Pointer) uint64 {
	switch kind {
	case reflect.Uint8:
		return uint64(*(*uint8)(at))
	case reflect.Uint16:
		return uint64(*(*uint16)(at))
	case reflect.Uint32:
		return uint64(*(*uint32)(at))
	case reflect.Uint:
		return uint64(*(*uint)(at))
	}
	return *(*uint64)(at)
}

func appendInt(dst []byte, n int64) []byte {
	if n < 0 {
		return appendUint(append(dst, '-'), -uint64(n))
	}
	return appendUint(dst, uint64(n))
}

// appendUint writes the digits in place, whereas package strconv copies them from a buffer.
func appendUint(dst []byte, n uint64) []byte {
	if n < 10 {
		return append(dst, '0'+byte(n))
	}
	count := bits.Len64(n) * 1233 >> 12 // The factor is the decimal logarithm of 2.
	if n >= powersOfTen[count] {
		count++
	}
	start := len(dst)
	dst = slices.Grow(dst, count)[:start+count]
	for i := len(dst); i >= start+2; i -= 2 {
		pair := n % 100
		tens := pair * 103 >> 10
		dst[i-2], dst[i-1] = '0'+byte(tens), '0'+byte(pair-10*tens)
		n /= 100
	}
	if n > 0 {
		dst[start] = '0' + byte(n)
	}
	return dst
}

// appendMillionths appends n / 1,000,000 without trailing zeros.
func appendMillionths(dst []byte, n uint64) []byte {
	dst = appendUint(dst, n/1e6)
	if fraction := uint32(n % 1e6); fraction > 0 {
		dst = append(dst, '.')
		for ; fraction > 0; fraction = fraction % 1e5 * 10 {
			dst = append(dst, '0'+byte(fraction/1e5))
		}
	}
	return dst
}

// appendFloat appends a number as encoding/json does, with an exponent only if the number is very
// large or very small.
func appendFloat(dst []byte, v float64, size int) ([]byte, bool) {
	if math.IsInf(v, 0) || math.IsNaN(v) {
		return dst, false
	}
	abs := math.Abs(v)
	if size == 64 && abs < 1e9 {
		// No two decimals of up to 15 digits give the same float64, so such a decimal that gives v is the shortest.
		if n := int64(abs*1e6 + 0.5); float64(n)/1e6 == abs {
			if math.Signbit(v) {
				dst = append(dst, '-')
			}
			return appendMillionths(dst, uint64(n)), true
		}
	}
	form := byte('f')
	if abs != 0 && (size == 64 && (abs < 1e-6 || abs >= 1e21) || size == 32 && (float32(abs) < 1e-6 || float32(abs) >= 1e21)) {
		form = 'e'
	}
	dst = strconv.AppendFloat(dst, v, form, -1, size)
	if n := len(dst); form == 'e' && n >= 4 && dst[n-4] == 'e' && dst[n-2] == '0' {
		dst[n-2] = dst[n-1] // drop the exponent's leading zero
		dst = dst[:n-1]
	}
	return dst, true
}

// writeQuoted appends a number or a boolean in quotes.
func (f *field) writeQuoted(dst []byte, at unsafe.Pointer) ([]byte, bool) {
	dst, ok := f.write(append(dst, '"'), at, 0)
	return append(dst, '"'), ok
}

// appendNumber appends a json.Number, whose zero value stands for 0.
func appendNumber(dst []byte, text string) ([]byte, bool) {
	out := append(dst, cmp.Or(text, "0")...)
	return out, number(out, len(dst)) == len(out)
}
