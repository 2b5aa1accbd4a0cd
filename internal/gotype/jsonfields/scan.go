package jsonfields

import (
	"bytes"
	"encoding/json"
	"slices"
)

// scanner steps through a document that a decoder has accepted. It validates nothing, but it
// reaches the end of any input.
type scanner struct {
	rest     []byte
	mistakes []mistake
	// unmatched is MistakeError.Unmatched.
	unmatched bool
}

func (s *scanner) report(subject, remedy string) {
	if !slices.ContainsFunc(s.mistakes, func(m mistake) bool { return m.subject == subject }) {
		s.mistakes = append(s.mistakes, mistake{subject, remedy})
	}
}

func (s *scanner) advance(n int) { s.rest = s.rest[min(n, len(s.rest)):] }

// peek drops spaces and separators, and returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	for ; len(s.rest) > 0; s.advance(1) {
		if b := s.rest[0]; b > ' ' && b != ',' && b != ':' {
			return b
		}
	}
	return 0
}

// more reports whether the current object or array continues, and otherwise consumes its end.
func (s *scanner) more() bool {
	if b := s.peek(); b != 0 && b != '}' && b != ']' {
		return true
	}
	s.advance(1)
	return false
}

// skip consumes one value.
func (s *scanner) skip() {
	for depth := 0; ; {
		n := 1
		switch s.peek() {
		case 0:
			return
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			for ; n < len(s.rest) && s.rest[n] != '"'; n++ {
				if s.rest[n] == '\\' {
					n++
				}
			}
			n++
		default:
			for n < len(s.rest) && s.rest[n] != ',' && s.rest[n] != '}' && s.rest[n] != ']' {
				n++
			}
		}
		s.advance(n)
		if depth <= 0 {
			return
		}
	}
}

// name consumes and unquotes the name of a member, after a call of more.
func (s *scanner) name() []byte {
	start := s.rest
	s.skip()
	quoted := start[:len(start)-len(s.rest)]
	if bytes.IndexByte(quoted, '\\') >= 0 {
		var name string
		if json.Unmarshal(quoted, &name) == nil {
			return []byte(name)
		}
	}
	return bytes.Trim(quoted, `"`)
}
