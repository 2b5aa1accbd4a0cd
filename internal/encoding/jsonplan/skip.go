package jsonplan

// skip validates the value of an unknown member at position i, as strictly as encoding/json. It
// returns the position after the value, or 0 to fall back to the library.
func skip(src []byte, i, depth int) int {
	if i >= len(src) || depth == 0 {
		return 0
	}
	switch src[i] {
	case '"':
		return skipText(src, i+1)
	case '{':
		return skipObject(src, i, depth)
	case '[':
		return skipArray(src, i, depth)
	case 't':
		return literal(src, i, "true")
	case 'f':
		return literal(src, i, "false")
	case 'n':
		return literal(src, i, "null")
	default:
		return number(src, i)
	}
}

func skipObject(src []byte, i, depth int) int {
	if i = skipSpace(src, i+1); i < len(src) && src[i] == '}' {
		return i + 1
	}
	for {
		if i >= len(src) || src[i] != '"' {
			return 0
		}
		if i = skipText(src, i+1); i == 0 {
			return 0
		}
		if i = skipSpace(src, i); i >= len(src) || src[i] != ':' {
			return 0
		}
		if i = skip(src, skipSpace(src, i+1), depth-1); i == 0 {
			return 0
		}
		var more bool
		if i, more = nextElement(src, i, '}'); !more {
			return i
		}
	}
}

func skipArray(src []byte, i, depth int) int {
	if i = skipSpace(src, i+1); i < len(src) && src[i] == ']' {
		return i + 1
	}
	for {
		if i = skip(src, i, depth-1); i == 0 {
			return 0
		}
		var more bool
		if i, more = nextElement(src, i, ']'); !more {
			return i
		}
	}
}

// nextElement advances from the end of a member or element. It returns the position of the next
// member or element and true, or the position after the closing bracket and false. The position is
// 0 for invalid input.
func nextElement(src []byte, i int, closing byte) (at int, more bool) {
	i = skipSpace(src, i)
	switch {
	case i >= len(src):
		return 0, false
	case src[i] == closing:
		return i + 1, false
	case src[i] != ',':
		return 0, false
	}
	return skipSpace(src, i+1), true
}

// skipText returns the position after the closing quote of a string.
func skipText(src []byte, i int) int {
	i = skipPlain(src, i)
	for i < len(src) {
		switch c := src[i]; {
		case c == '"':
			return i + 1
		case c == '\\':
			n := escape(src[i+1:])
			if n == 0 {
				return 0
			}
			i = skipPlain(src, i+1+n)
			continue
		case c < ' ':
			return 0
		}
		i++
	}
	return 0
}

// escape returns the length of the escape sequence that follows a backslash, or 0 if it is invalid.
func escape(src []byte) int {
	if len(src) == 0 {
		return 0
	}
	switch src[0] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return 1
	case 'u':
		if hexRune(src[1:]) >= 0 {
			return 5
		}
	}
	return 0
}

// number returns the position after the number at i, or 0 if it is invalid.
func number(src []byte, i int) int {
	if i < len(src) && src[i] == '-' {
		i++
	}
	begin := i
	if i = skipDigits(src, i); i == begin || src[begin] == '0' && i-begin > 1 {
		return 0
	}
	if i < len(src) && src[i] == '.' {
		begin, i = i+1, skipDigits(src, i+1)
		if i == begin {
			return 0
		}
	}
	if i < len(src) && src[i]|0x20 == 'e' {
		i++
		if i < len(src) && (src[i] == '+' || src[i] == '-') {
			i++
		}
		begin, i = i, skipDigits(src, i)
		if i == begin {
			return 0
		}
	}
	return i
}

// skipDigits returns the position after the digits at i.
func skipDigits(src []byte, i int) int {
	for i < len(src) && src[i]-'0' <= 9 {
		i++
	}
	return i
}
