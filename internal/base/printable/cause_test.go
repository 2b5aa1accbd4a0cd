package printable

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestCauseQuotesAnExcerpt(t *testing.T) {
	huge := strings.Repeat("x", 1<<20)
	_, number := strconv.Atoi(huge)
	if err := Cause(number); err.Error() != "strconv.Atoi: parsing "+Excerpt(huge)+": invalid syntax" || !errors.Is(err, strconv.ErrSyntax) {
		t.Errorf("got %.500v", err)
	}
	_, date := time.Parse(time.RFC3339, huge)
	for _, cause := range []error{date, errors.New(huge), errors.New(strings.Repeat(`\"`, 1<<20))} {
		if err := Cause(cause); len(err.Error()) > causeLineBytes || !errors.Is(err, cause) {
			t.Errorf("got %.2000v", err)
		}
	}
	if Cause(nil) != nil || Cause(io.EOF) != io.EOF { //nolint:errorlint // The identity is what is tested.
		t.Error("a short error was replaced")
	}
}

func TestCutsExposeNoPassword(t *testing.T) {
	url := "https://user:" + strings.Repeat("Z", 400) + "@host"
	for _, got := range []string{Excerpt(url), Excerpt([]byte(url)), Value(url), Head(url, 20), Cause(errors.New(strconv.Quote(url))).Error()} {
		if strings.Contains(got, "Z") || !strings.Contains(got, "user:xxxxx") {
			t.Errorf("got %s", got)
		}
	}
}

func FuzzCause(f *testing.F) {
	f.Add(`parsing "a\"b": "`)
	f.Fuzz(func(t *testing.T, s string) {
		line := strings.Repeat(strings.ReplaceAll(s, "\n", ""), 100)
		if got := Cause(errors.New(line)).Error(); len(got) > 2*causeLineBytes {
			t.Errorf("%q has become %d bytes", s, len(got))
		}
	})
}
