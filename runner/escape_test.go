package runner

import (
	"errors"
	"strings"
	"testing"
)

func TestControlCharactersDoNotReachTheTerminal(t *testing.T) {
	var out strings.Builder
	(&program{name: "j", stderr: &out}).report("the job failed", errors.New("file \x1b[2Ja.log"))
	screen := &console{w: &out, width: func() int { return 80 }}
	if _, err := screen.Write([]byte("note \a\n")); err != nil {
		t.Fatal(err)
	}
	screen.setStatus("split \n")
	if want := `j: the job failed: file \x1b[2Ja.log` + "\n" + `note \a` + "\n" + clearLine + `split \n`; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
