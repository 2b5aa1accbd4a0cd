package runner

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/runner/embedded"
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

func TestReadinessHasOneEscapedLineForEachProblem(t *testing.T) {
	problems := []embedded.Problem{{Kind: embedded.Retrying, Operator: "o\nut", Message: "no ann\x1b[2J\nrunning"}}
	standby := counts{Phase: observe.StandingBy, StandbyObjection: "state\n\a"}
	answer := httptest.NewRecorder()
	handler(func() counts { return standby }, func() []embedded.Problem { return problems }, nil).
		ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz?compatible=true", nil))
	want := standby.state() + "\n" + `state\n\a` + "\n" + `o\nut: no ann\x1b[2J\nrunning` + "\n"
	if got := answer.Body.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNameInProgressStaysOnItsLine(t *testing.T) {
	var out strings.Builder
	r := &reporter{name: "j", screen: &console{w: &out}}
	waiting := sample{health: &rest.Finding{Summary: "Waiting for retries in first\nsecond"}}
	r.note(status(counts{Phase: observe.Running}, waiting, 0, 0))
	if got := out.String(); !strings.HasSuffix(got, `first\nsecond`+"\n") {
		t.Errorf("got %q", got)
	}
}

func TestLinesOfAWarningAreIndented(t *testing.T) {
	var out strings.Builder
	(&program{name: "j", stderr: &out}).warn("first\nj: finished\a")
	if want := "j: warning: first\n  j: finished" + `\a` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
