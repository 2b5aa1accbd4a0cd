package printable

import (
	"errors"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestEscapes(t *testing.T) {
	for in, want := range map[string][2]string{
		"Müller \\ \"x\"": {"Müller \\ \"x\"", "Müller \\ \"x\""},
		"\x1b[2Jkey\r":    {`\x1b[2Jkey\r`, `\x1b[2Jkey\r`},
		"\x7f":            {`\u007f`, `\u007f`},
		"a\n\tb":          {`a\n\tb`, "a\n\tb"},
		"caf\xe9\u009b":   {`caf\xe9\u009b`, `caf\xe9\u009b`},
		"a\u202eb\ufffd":  {"a\\u202eb\ufffd", "a\\u202eb\ufffd"},
	} {
		if got := [2]string{Line(in), Text(in)}; got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestExcerptEndsBetweenCharacters(t *testing.T) {
	got := Excerpt([]byte("x" + strings.Repeat("é", 500)))
	if want := `"x` + strings.Repeat("é", 39) + `"… (1001 bytes)`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzLine(f *testing.F) {
	f.Add("\x1b[2J\xff\u0085")
	f.Fuzz(func(t *testing.T, s string) {
		if got := Line(s); !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) || Line(got) != got {
			t.Errorf("%q became %q", s, got)
		}
	})
}

func TestFprintfKeepsOnlyTheLinesOfItsFormat(t *testing.T) {
	var out strings.Builder
	Fprintf(&out, "%s, %d:\n  %v\n", "a\nb", 7, errors.New("c\n\x1b"))
	if want := `a\nb, 7:` + "\n" + `  c\n\x1b` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
