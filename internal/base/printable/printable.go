// Package printable makes users' data safe and short enough for a terminal or a message.
package printable

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// excerptBytes is the longest part of a value that a message quotes.
const excerptBytes = 80

// Excerpt returns the beginning of a value as a quoted Go string. If the value is longer,
// its length follows.
func Excerpt[S ~string | ~[]byte](value S) string {
	if len(value) <= excerptBytes {
		return strconv.Quote(string(value))
	}
	n := excerptBytes
	for n > excerptBytes-utf8.UTFMax && !utf8.RuneStart(value[n]) {
		n--
	}
	return fmt.Sprintf("%q… (%d bytes)", string(value[:n]), len(value))
}

// Line escapes, as Go does in a string, every character that could change the state of a
// terminal or the order of its text, and every byte that is not UTF-8.
func Line(s string) string { return escape(s, false) }

// Text is Line, but keeps newlines and tabs. It does not change the meaning of JSON.
func Text(s string) string { return escape(s, true) }

func escape(s string, keepLayout bool) string {
	var out strings.Builder
	copied := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		invalid := r == utf8.RuneError && size == 1
		if (invalid || isControl(r)) && (!keepLayout || r != '\n' && r != '\t') {
			quoted := strconv.QuoteToASCII(s[i : i+size])
			if r == unicode.MaxASCII {
				quoted = `"\u007f"` // Like the other escapes that JSON output can need, this one is valid there.
			}
			out.WriteString(s[copied:i])
			out.WriteString(quoted[1 : len(quoted)-1])
			copied = i + size
		}
		i += size
	}
	if copied == 0 {
		return s
	}
	return out.String() + s[copied:]
}

func isControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r)
}

// Writer returns a writer that applies Text to each write. A write must not end inside a
// character.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ w io.Writer }

func (w writer) Write(b []byte) (int, error) {
	if _, err := w.w.Write([]byte(Text(string(b)))); err != nil {
		return 0, err
	}
	return len(b), nil
}
