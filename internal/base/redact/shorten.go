package redact

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// The limits of a message, in bytes. docs/reference/limits.md states them.
const (
	maxLine    = 8 << 10
	maxMessage = 64 << 10
)

// Lookahead is the number of bytes after a cut that Prefix reads to find the end of a password.
const Lookahead = 8 << 10

// Message is Text for an error or a warning, and also bounds its length. Only the part that remains
// is searched for secrets, so a huge message costs little time.
func Message(s string) string { return Text(Shorten(s, maxLine)) }

// Shorten omits the middle of each line of more than limit bytes, and of a message with very many
// lines. The ends remain, because they have the operation, the cause and the remedy. No cut exposes a
// secret that Text finds in s.
func Shorten(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	var out strings.Builder
	for line := range strings.Lines(s) {
		out.WriteString(omitMiddle(line, limit))
	}
	return omitMiddle(out.String(), maxMessage)
}

func omitMiddle(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	// The first word of the end could be the rest of a secret whose name is omitted.
	end := len(s) - limit/3
	end += urlLength(s[end:])
	return fmt.Sprintf("%s… (%d bytes in all) …%s", Prefix(s, limit/2), len(s), s[end:])
}

// Prefix returns the first n bytes of s, less an incomplete character, with the secrets that Text
// finds in s masked. Text cannot do that after the cut, because it recognizes a password by the @ that
// follows it.
func Prefix(s string, n int) string {
	if len(s) <= n {
		return Text(s)
	}
	for first := max(n-utf8.UTFMax+1, 0); n > first && !utf8.RuneStart(s[n]); {
		n--
	}
	end := n + urlLength(s[n:min(len(s), n+Lookahead)])
	if word := s[max(n-len("%4"), 0):end]; strings.Contains(word, "@") || strings.Contains(word, "%40") {
		return strings.TrimSuffix(Text(s[:n]+"@"), "@")
	}
	return Text(s[:n])
}
