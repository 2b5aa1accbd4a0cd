// Package printable makes users' data safe and short enough for a terminal or a message. Where it
// cuts a text, it first masks the secrets of URLs, which could not be recognized afterwards.
package printable

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/base/redact"
)

// The limits in bytes. docs/reference/limits.md states them.
const (
	// excerptBytes is the longest part of a value that a message quotes.
	excerptBytes = 80
	// A cause keeps longer quotations, because they may be paths or URLs.
	causeQuoteBytes = 300
	causeLineBytes  = 1024
)

// Excerpt returns the beginning of a value as a quoted Go string. If the value is longer,
// its length follows.
func Excerpt[S ~string | ~[]byte](value S) string {
	return excerpt(string(value[:min(len(value), excerptBytes+redact.Lookahead)]), len(value))
}

func excerpt(start string, length int) string {
	if length <= excerptBytes {
		return strconv.Quote(start)
	}
	return fmt.Sprintf("%q… (%d bytes)", redact.Prefix(start, excerptBytes), length)
}

// Quoted is Excerpt for a value of any type, as fmt.Sprint formats it. A message needs the quotes around a value from a
// record, because the job hides only quoted values; see redact.Values.
func Quoted(v any) string { return Excerpt(fmt.Sprint(v)) }

// Value is like Quoted, but adds no quotes.
func Value(v any) string { return Line(Head(fmt.Sprint(v), excerptBytes)) }

// Head returns s, or its first n bytes and an ellipsis. It is for text other than a value, such as a
// server's explanation.
func Head(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return redact.Prefix(s, n) + "…"
}

// Cause shortens the error of a library, a server or a user's function, which may contain its whole
// input. A long quotation becomes an Excerpt, and a line that is still long loses its middle. The result
// wraps err, or is err if nothing changes.
func Cause(err error) error {
	text := fmt.Sprint(err) // Sprint recovers a panic of the Error method.
	if len(text) <= causeQuoteBytes {
		return err
	}
	if short := redact.Shorten(shortenQuotations(text), causeLineBytes); short != text {
		return &shortened{short, err}
	}
	return err
}

func shortenQuotations(s string) string {
	var out strings.Builder
	for {
		i := strings.IndexByte(s, '"')
		if i < 0 {
			break
		}
		quoted, err := strconv.QuotedPrefix(s[i:])
		if err != nil {
			break
		}
		out.WriteString(s[:i])
		s = s[i+len(quoted):]
		if value, _ := strconv.Unquote(quoted); len(value) > causeQuoteBytes {
			quoted = Excerpt(value)
		}
		out.WriteString(quoted)
	}
	return out.String() + s
}

type shortened struct {
	text  string
	cause error
}

func (e *shortened) Error() string { return e.text }
func (e *shortened) Unwrap() error { return e.cause }

// Line escapes, as Go does in a string, every character that could change the state of a
// terminal or the order of its text, and every byte that is not UTF-8.
func Line(s string) string { return escape(s, false) }

// Text is Line, but keeps newlines and tabs. It does not change the meaning of JSON.
func Text(s string) string { return escape(s, true) }

// Fprintf is fmt.Fprintf with Line applied to each argument that is a string, an error or a fmt.Stringer. A name or a
// message can then not add lines to a listing.
func Fprintf(w io.Writer, format string, args ...any) {
	escaped := slices.Clone(args)
	for i, arg := range args {
		switch arg.(type) {
		case string, error, fmt.Stringer:
			escaped[i] = Line(fmt.Sprint(arg))
		}
	}
	fmt.Fprintf(w, format, escaped...)
}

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
