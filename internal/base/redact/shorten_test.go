package redact

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestHugeErrorKeepsItsEndsAndItsCause(t *testing.T) {
	t.Parallel()
	huge := fmt.Errorf("parse %s: %w; the remedy\ngoroutine 7\n%slast", strings.Repeat("é", 1<<20), io.EOF, strings.Repeat("line\n", 1<<20))
	err := Error(huge)
	text := err.Error()
	if len(text) > maxMessage || !errors.Is(err, io.EOF) || Message(text) != text {
		t.Errorf("the error has %d bytes, has lost its cause or changes again", len(text))
	}
	if !strings.HasPrefix(text, "parse é") || !strings.Contains(text, " EOF; the remedy\ngoroutine 7\n") || !strings.HasSuffix(text, "line\nlast") {
		t.Errorf("an end is missing in %s", text)
	}
	var out bytes.Buffer
	line := strings.Repeat("x", 1<<20)
	Logger(slog.New(slog.NewTextHandler(&out, nil))).Warn(line, "cause", line, "error", errors.New(line))
	if out.Len() > 3*maxLine {
		t.Errorf("the log has %d bytes", out.Len())
	}
}

func TestNoCutExposesASecret(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"https://user:ZZZZZZ@host/a", "https://ZZZZZZ@host", "s3://key:ZZ/ZZZ@bucket", "s3://b?region=eu&token=ZZZZZZ&a=b",
		"s3://b?endpoint=https%3A%2F%2Fuser%3AZZZZZZ%40host", "postgres://user:ZZ@ZZZ@host",
	} {
		s := "open " + url + " and " + url + " failed"
		for n := range len(s) + 1 {
			if got := Text(Prefix(s, n)) + Text(Shorten(s, n)) + Text(Shorten(strings.Repeat("a ", 100)+s, 3*n)); strings.Contains(got, "Z") {
				t.Errorf("cut at %d: %s", n, got)
			}
		}
	}
}

func FuzzShorten(f *testing.F) {
	f.Add("a \xff\nhttp://u:p@h", uint8(3))
	f.Fuzz(func(t *testing.T, s string, limit uint8) {
		if got := Shorten(s, int(limit)); len(s) <= int(limit) && got != s {
			t.Errorf("%q became %q", s, got)
		}
	})
}
