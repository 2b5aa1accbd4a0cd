package avrotype

import "strings"

// SanitizeName replaces each character that an Avro name cannot contain with an underscore.
func SanitizeName(name string) string {
	return strings.Map(func(r rune) rune {
		if ('0' <= r && r <= '9') || ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') {
			return r
		}
		return '_'
	}, name)
}
