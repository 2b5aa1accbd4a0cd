package jetstream

import (
	"strings"
	"testing"
)

func TestOverlap(t *testing.T) {
	for pair, want := range map[string]bool{
		"a a": true, "a b": false, "a a.b": false, "a a.>": false, "a.b.c a.>": true, "a.* *.b": true, "a.* a.*.c": false, "> a.b": true, "a.*.c a.*.d": false,
	} {
		if a, b, _ := strings.Cut(pair, " "); overlap(a, b) != want || overlap(b, a) != want {
			t.Errorf("overlap of %s: want %v", pair, want)
		}
	}
}

func FuzzSubject(f *testing.F) {
	for _, s := range []string{"", "a..b", "a.", "a b", "a.>.b", "a.*", "a*.b", ">"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		tokens := "." + s + "."
		if validSubject(s, true) && (!overlap(s, s) || strings.Contains(tokens, "..") || strings.ContainsAny(s, " \t\r\n") || strings.Contains("."+s, ".>.")) {
			t.Errorf("%q is a valid filter", s)
		}
		if validSubject(s, false) && (!validSubject(s, true) || strings.Contains(tokens, ".*.") || strings.Contains(tokens, ".>.")) {
			t.Errorf("%q is a valid subject", s)
		}
	})
}
