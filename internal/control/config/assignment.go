package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// leadingKey matches a dotted key at the start of a text.
var leadingKey = regexp.MustCompile(`^[a-z0-9-]+(\.[a-z0-9-]+)+`)

// ParseAssignment parses the argument of -D. Its error quotes at most the key, because
// the rest of a mistyped argument may be a password.
func ParseAssignment(text string) (Entry, error) {
	key, value, ok := strings.Cut(text, "=")
	// In "KEY:VALUE" and "KEY VALUE" an equals sign is a part of the value.
	if key = strings.TrimSpace(key); ok && !strings.ContainsAny(key, ": \t") {
		return Entry{Key: key, Text: value, Where: "-D"}, nil
	}
	if key = leadingKey.FindString(key); key != "" {
		return Entry{}, fmt.Errorf("the argument of -D that starts with %q is not of the form KEY=VALUE", key)
	}
	return Entry{}, errors.New("the argument of -D is not of the form KEY=VALUE")
}
