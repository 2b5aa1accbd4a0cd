package jsonplan

import (
	stdjson "encoding/json"
	"slices"
	"unicode/utf8"
	"unsafe"
)

// AppendString appends a string in quotes. Like encoding/json, it escapes the characters that are special in JSON,
// HTML or JavaScript.
func AppendString(dst []byte, s string) []byte {
	start := len(dst)
	dst = slices.Grow(dst, len(s)+2)[:start+len(s)+2]
	dst[start] = '"'
	dst[len(dst)-1] = '"'
	if n := copyPlain(&dst[start+1], s); n < len(s) {
		return appendEscaped(dst[:start+1+n], s, n)
	}
	return dst
}

// copyPlain copies the longest prefix of s that is ASCII and needs no escape, and returns its length. It may
// write up to len(s) bytes. The last word of a string overlaps the word before it.
func copyPlain(out *byte, s string) int {
	in, n := unsafe.StringData(s), len(s)
	switch {
	case n >= 8:
		i, last := 0, n-8
		for ; i+8 < last; i += 16 {
			v, w := load64(in, i), load64(in, i+8)
			store64(out, i, v)
			store64(out, i+8, w)
			if escapedBytes(v)|escapedBytes(w) != 0 {
				break
			}
		}
		for ; i < last; i += 8 {
			w := load64(in, i)
			store64(out, i, w)
			if marks := escapedBytes(w); marks != 0 {
				return i + firstMarked(marks)
			}
		}
		w := load64(in, last)
		store64(out, last, w)
		if marks := escapedBytes(w); marks != 0 {
			return last + firstMarked(marks)
		}
		return n
	case n >= 4:
		head, tail := load32(in, 0), load32(in, n-4)
		store32(out, 0, head)
		store32(out, n-4, tail)
		if escapedBytes(uint64(head)|uint64(tail)<<32) == 0 {
			return n
		}
	}
	for i := range n {
		if byte(escapedBytes(uint64(s[i]))) != 0 {
			return i
		}
		*(*byte)(unsafe.Add(unsafe.Pointer(out), i)) = s[i]
	}
	return n
}

// appendEscaped completes AppendString. dst ends with the opening quote and s[:i].
func appendEscaped(dst []byte, s string, i int) []byte {
	start := len(dst) - i - 1
	for i < len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
			i++
		case '\b' <= c && c <= '\r' && c != '\v':
			dst = append(dst, '\\', "btnvfr"[c-'\b'])
			i++
		case c < utf8.RuneSelf:
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&0xf])
			i++
		default:
			if end := skipLetters(s, i); end > i {
				dst = append(dst, s[i:end]...)
				i = end
				break
			}
			r, size := utf8.DecodeRuneInString(s[i:])
			switch {
			case size == 1:
				return appendInvalid(dst[:start], s)
			case r == '\u2028' || r == '\u2029':
				dst = append(dst, '\\', 'u', '2', '0', '2', hexDigits[r&0xf])
			default:
				dst = append(dst, s[i:i+size]...)
			}
			i += size
		}
		if i < len(s) && s[i] < utf8.RuneSelf {
			dst = slices.Grow(dst, len(s)-i)
			n := copyPlain(&dst[:len(dst)+1][len(dst)], s[i:])
			dst = dst[:len(dst)+n]
			i += n
		}
	}
	return append(dst, '"')
}

const hexDigits = "0123456789abcdef"

// appendInvalid appends a string that is not UTF-8. encoding/json decides how the replacement character is spelled.
func appendInvalid(dst []byte, s string) []byte {
	b, err := stdjson.Marshal(s)
	if err != nil {
		panic(err) // Every string can be encoded.
	}
	return append(dst, b...)
}
