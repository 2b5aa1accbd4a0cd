// Package redact removes secrets from text that people and other programs see:
// logs, errors, REST answers and listings of options.
//
// It replaces the password of a URL, the user of an HTTP or NATS URL that has no password
// (which is then a token), and the values of query parameters whose names denote
// secrets. It also finds them in a URL that is nested in a query, percent-encoded
// or not.
//
// Message, Error and Logger also bound the length of a message. They are for messages and
// configuration only: users' data, such as records and state, is never changed.
//
// Values and Content remove the content of records from a message.
package redact

import (
	"regexp"
	"slices"
	"strings"
)

// Mask stands in place of a secret, as in net/url.
const Mask = "xxxxx"

// Text returns s without the secrets of the URLs in it. A URL ends at white space,
// a double quote or a backslash. If s is JSON, so is the result.
func Text(s string) string {
	if !strings.ContainsAny(s, "@=%") {
		return s
	}
	return parameters(userinfos(s, urlLength), urlLength)
}

// URL is Text for a value that is a single URL or address. The value need not be
// valid: it may lack the scheme, and its secrets may contain any character.
func URL(s string) string {
	if scheme, _, ok := strings.Cut(s, "://"); !ok || strings.Contains(scheme, ":") {
		if from, to := secretOf(s, ""); from < to && !strings.Contains(s[:from], "/") {
			s = s[:from] + Mask + s[to:]
		}
	}
	whole := func(s string) int { return len(s) }
	return parameters(userinfos(s, whole), whole)
}

// urlLength returns the length of the rest of a URL at the start of s. The escapes
// with which JSON writes &, < and > belong to the URL.
func urlLength(s string) int {
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c == '"' || c == '\\' && !strings.HasPrefix(s[i:], `\u00`) {
			return i
		}
	}
	return len(s)
}

var (
	// authorityStart matches what precedes an authority. An endpoint may lack its scheme.
	authorityStart = regexp.MustCompile(`(?i)://|%3A%2F%2F|endpoint=`)
	schemeAtEnd    = regexp.MustCompile(`[a-zA-Z0-9]*$`)
	colon          = regexp.MustCompile(`(?i):|%3A`)
	hostAndPort    = regexp.MustCompile(`^(\[.*|[^:@]*:\d+)$`)
)

// userinfos masks the secret before the @ of each URL.
func userinfos(s string, length func(string) int) string {
	var out strings.Builder
	done, previous := 0, 0
	starts := authorityStart.FindAllStringIndex(s, -1)
	for i, start := range starts {
		rest := s[start[1]:]
		if i+1 < len(starts) {
			rest = s[start[1]:starts[i+1][0]]
		}
		scheme := strings.ToLower(schemeAtEnd.FindString(s[previous:start[0]]))
		previous = start[1]
		if from, to := secretOf(rest[:length(rest)], scheme); from < to {
			out.WriteString(s[done:start[1]+from] + Mask)
			done = start[1] + to
		}
	}
	return out.String() + s[done:]
}

// tokenSchemes are the schemes of HTTP and NATS, in which a user without a password is a token.
var tokenSchemes = []string{"http", "https", "nats", "tls", "ws", "wss"}

// secretOf returns the position of the secret in a URL that starts with its
// authority. from equals to if there is none.
func secretOf(rest, scheme string) (from, to int) {
	authority := rest
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		authority = rest[:end]
	}
	// A password may contain an unescaped slash, as AWS secret keys do. Buckets have no port.
	isBucket := scheme == "s3" || scheme == "gs" || scheme == "azblob"
	if !colon.MatchString(authority) || hostAndPort.MatchString(authority) && !isBucket {
		rest = authority
	}
	at := strings.LastIndex(rest, "@")
	if at < 0 {
		at = strings.LastIndex(rest, "%40")
	}
	if at < 0 {
		return 0, 0
	}
	switch c := colon.FindStringIndex(rest[:at]); {
	case c != nil && c[1] < at:
		return c[1], at
	case c != nil, slices.Contains(tokenSchemes, scheme):
		return 0, at
	}
	return 0, 0
}

// secretParameter matches a parameter with a secret value, up to the value.
// Semicolons separate the settings of connection strings.
var secretParameter = regexp.MustCompile(`(?i)(?:[?&;]|\\u0026|%3F|%26)` +
	`(?:[\w.-]*(?:password|passwd|passphrase|secret|token|signature|credentials?|key|access_?key_?id|external_id)|sig|sas|pass|pwd|auth|authorization)(?:=|%3D)`)

// parameters masks the values of secret parameters.
func parameters(s string, length func(string) int) string {
	var out strings.Builder
	for {
		name := secretParameter.FindStringIndex(s)
		if name == nil {
			return out.String() + s
		}
		out.WriteString(s[:name[1]])
		s = s[name[1]:]
		value, _, _ := strings.Cut(s[:length(s)], "&")
		if value, _, _ = strings.Cut(value, `\u0026`); value != "" {
			out.WriteString(Mask)
			s = s[len(value):]
		}
	}
}

// Error returns an error that wraps err and applies Message to its text. It returns err
// itself if that is nil or its text would not change.
func Error(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if clean := Message(text); clean != text {
		return &redacted{clean, err}
	}
	return err
}

type redacted struct {
	text string
	err  error
}

func (r *redacted) Error() string { return r.text }
func (r *redacted) Unwrap() error { return r.err }
