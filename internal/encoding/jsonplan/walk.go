package jsonplan

import (
	"bytes"
	"encoding/json"
)

// The functions of this file step through a document without decoding it. They take the position of a
// value, which may follow spaces, and return the position after it, or 0 if the value is invalid.

// maxWalkDepth is the nesting that encoding/json accepts.
const maxWalkDepth = 10000

// Skip validates a value.
func Skip(src []byte, i int) (end int) { return skip(src, skipSpace(src, i), maxWalkDepth) }

// Members calls visit with the unquoted name and the position of the value of each member of an object.
// visit returns the position after the value, or 0 to end the walk.
func Members(src []byte, i int, visit func(name []byte, at int) (end int)) (end int) {
	return elements(src, i, '{', '}', func(i int) int {
		if src[i] != '"' {
			return 0
		}
		end := skipText(src, i+1)
		colon := skipSpace(src, end)
		if end == 0 || colon == len(src) || src[colon] != ':' {
			return 0
		}
		at := skipSpace(src, colon+1)
		if at == len(src) {
			return 0
		}
		return visit(Unquote(src[i:end]), at)
	})
}

// Elements is like Members for an array.
func Elements(src []byte, i int, visit func(at int) (end int)) (end int) {
	return elements(src, i, '[', ']', visit)
}

func elements(src []byte, i int, opening, closing byte, visit func(at int) int) int {
	if i = skipSpace(src, i); i == len(src) || src[i] != opening {
		return 0
	}
	if i = skipSpace(src, i+1); i < len(src) && src[i] == closing {
		return i + 1
	}
	for more := true; more; {
		if i == len(src) {
			return 0
		}
		if i = visit(i); i == 0 {
			return 0
		}
		i, more = nextElement(src, i, closing)
	}
	return i
}

// Unquote returns the text of a valid JSON string. The result is a part of quoted unless that has escapes.
func Unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // The string is valid.
	return []byte(text)
}
