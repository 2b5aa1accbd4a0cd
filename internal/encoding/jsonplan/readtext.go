package jsonplan

import (
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"
)

// skipPlain returns the position of the first byte at or after i that specialBytes marks, or len(src).
func skipPlain(src []byte, i int) int {
	for last := len(src) - 8; i <= last; i += 8 {
		if marks := specialBytes(load64(unsafe.SliceData(src), i)); marks != 0 {
			return i + firstMarked(marks)
		}
	}
	if len(src) >= 8 { // The shift fills the last word with zeros, which are marked.
		return i + firstMarked(specialBytes(load64(unsafe.SliceData(src), len(src)-8)>>uint(8*(i+8-len(src)))))
	}
	for i < len(src) && byte(specialBytes(uint64(src[i]))) == 0 {
		i++
	}
	return i
}

// skipUnicode continues skipPlain from its result i, and also passes over valid UTF-8.
func skipUnicode(src []byte, i int) int {
	for i < len(src) && src[i] >= utf8.RuneSelf {
		if end := skipLetters(view(src), i); end > i {
			i = end
		} else if _, size := utf8.DecodeRune(src[i:]); size > 1 {
			i += size
		} else {
			break
		}
		if i < len(src) && src[i] < utf8.RuneSelf {
			i = skipPlain(src, i)
		}
	}
	return i
}

// skipLetters passes over spaces and over the characters from U+0080 to U+07FF and from U+3000 to U+CFFF. They make up
// most text in other scripts than Latin, are simple to validate and need no escapes.
func skipLetters(s string, i int) int {
	for i+2 < len(s) {
		switch c, continues := s[i], s[i+1]&0xc0 == 0x80; {
		case continues && 0xc2 <= c && c <= 0xdf:
			i += 2
		case continues && 0xe3 <= c && c <= 0xec && s[i+2]&0xc0 == 0x80:
			i += 3
		case c == ' ':
			i++
		default:
			return i
		}
	}
	return i
}

// has reports whether c is the byte at position i.
func has(src []byte, i int, c byte) bool { return uint(i) < uint(len(src)) && src[i] == c }

// view returns b as a string, without a copy.
func view(b []byte) string { return *(*string)(unsafe.Pointer(&b)) }

// text reads the string whose characters begin at start, and returns the position after it. At depth 0 the
// result aliases the input or the scratch buffer.
func (r *reader) text(src []byte, start int) (string, int) {
	i := skipPlain(src, start)
	switch {
	case !has(src, i, '"'):
		return r.specialText(src, start, i)
	case r.depth > 0:
		return r.keep(src[start:i], len(src)-start), i + 1
	}
	return view(src[start:i]), i + 1
}

// specialText is text for a string in which skipPlain has stopped early, at position i.
func (r *reader) specialText(src []byte, start, i int) (string, int) {
	i = skipUnicode(src, i)
	text, end := src[start:i], i+1
	if !has(src, i, '"') {
		if r.scratch == nil {
			r.scratch = r.plan.scratch.Get().(*[]byte)
		}
		used := len(*r.scratch)
		*r.scratch, end = unescape(append(*r.scratch, text...), src, i)
		text = (*r.scratch)[used:]
	}
	if r.depth > 0 {
		return r.keep(text, len(src)-start), end
	}
	return view(text), end
}

// unescape appends the rest of a string from position i, where skipUnicode has stopped, and returns the position after
// the string. It declines invalid UTF-8 and unpaired surrogates, which the library replaces.
func unescape(dst, src []byte, i int) (_ []byte, end int) {
	for i+1 < len(src) && src[i] == '\\' {
		c := rune(src[i+1])
		i += 2
		switch c {
		case '"', '\\', '/':
		case 'u':
			c = hexRune(src[i:])
			i += 4
			if utf16.IsSurrogate(c) {
				c = pairedRune(c, src[i:])
				i += 6
			}
		default:
			c = controlRune(c)
		}
		if c < 0 {
			return dst, 0
		}
		dst = utf8.AppendRune(dst, c)
		if !has(src, i, '\\') {
			start := i
			i = skipPlain(src, i)
			if !has(src, i, '"') {
				i = skipUnicode(src, i)
			}
			dst = append(dst, src[start:i]...)
		}
	}
	if !has(src, i, '"') {
		return dst, 0
	}
	return dst, i + 1
}

// controlRune returns the control character that a letter stands for after a backslash, or -1.
func controlRune(letter rune) rune {
	switch letter {
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	}
	return -1
}

// hexRune returns the value of the four hexadecimal digits at the start of b, or -1.
func hexRune(b []byte) (r rune) {
	if len(b) < 4 {
		return -1
	}
	for _, c := range b[:4] {
		if c-'0' > 9 && (c|0x20)-'a' > 5 {
			return -1
		}
		r = r<<4 | rune(c&0xf+c>>6*9) // Only the letters have bit 6.
	}
	return r
}

// pairedRune combines a surrogate with the escape at the start of b. It returns -1 unless they are a pair.
func pairedRune(first rune, b []byte) rune {
	if has(b, 0, '\\') && has(b, 1, 'u') {
		if r := utf16.DecodeRune(first, hexRune(b[2:])); r != utf8.RuneError {
			return r
		}
	}
	return -1
}
