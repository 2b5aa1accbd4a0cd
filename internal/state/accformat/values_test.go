package accformat

import (
	"bytes"
	"testing"
)

// FuzzSet adds the words of its input to a set, and also reads the input as a set.
func FuzzSet(f *testing.F) {
	f.Add([]byte("a b a  c"))
	f.Add(bytes.Repeat([]byte("one two three "), 40))
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x01a\x05b"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := OpenSet(bytes.Clone(data)); err == nil {
			before, invalid := s.Len()
			s, _ = s.Trim()
			if after, err := s.Len(); after != before || (err == nil) != (invalid == nil) {
				t.Fatalf("Trim changes %d values (%v) to %d (%v)", before, invalid, after, err)
			}
		}
		s, err := OpenSet(nil)
		if err != nil {
			t.Fatal(err)
		}
		want, size := map[string]bool{}, 0
		for word := range bytes.SplitSeq(data, []byte(" ")) {
			if !want[string(word)] {
				want[string(word)], size = true, size+len(EndValue(bytes.Clone(word), 0))
			}
			if s, err = Set(EndValue(append(s, word...), len(s))).Trim(); err != nil {
				t.Fatal(err)
			}
		}
		if n, err := s.Len(); n != len(want) || err != nil || len(s) > setHeader+2*size+setSlack {
			t.Fatalf("the set has %d values in %d bytes (%v), want %d values of %d bytes", n, len(s), err, len(want), size)
		}
	})
}
