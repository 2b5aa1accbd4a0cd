package runner

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/runner/embedded"
)

func TestReadinessAndProgressShowProblems(t *testing.T) {
	for kind, code := range map[embedded.ProblemKind]int{
		embedded.Retrying: http.StatusServiceUnavailable, embedded.EventTimeStalled: http.StatusOK,
	} {
		problems := []embedded.Problem{{Kind: kind, Operator: "in", Message: "the cause"}}
		answer := httptest.NewRecorder()
		handler(func() counts { return counts{Phase: observe.Running} }, func() []embedded.Problem { return problems }, nil).
			ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		if answer.Code != code || answer.Body.String() != "running\nin: the cause\n" {
			t.Errorf("%s: /readyz answers %d %q, want %d with the cause", kind, answer.Code, answer.Body, code)
		}
		line := status(counts{Phase: observe.Running}, sample{late: 1200, skipped: 3, problems: problems}, 0, 0)
		if want := "| in: " + string(kind) + " | 1,200 dropped as late, 3 skipped"; !strings.HasSuffix(line, want) {
			t.Errorf("the progress line is %q, want it to end in %q", line, want)
		}
	}
}
