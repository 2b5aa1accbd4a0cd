package runner

import (
	"context"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/jobcontext"
)

func TestPostgresURLReachesTheJobButNoOutput(t *testing.T) {
	const fromEnvironment, fromFlag = "host=db password=hunter2", "postgres://me:hunter2@db/app"
	for command, want := range map[string]string{
		"run --log-level debug":                            fromEnvironment,
		"run --log-level debug -Dpostgres.url=" + fromFlag: fromFlag,
		"graph":               "",
		"graph --output json": "",
	} {
		var url string
		var overridesCode bool
		maker, _ := fake(func(ctx context.Context, _ *fakeEngine) error {
			s := jobcontext.From(ctx).Postgres
			url, overridesCode = s.URL(), s.OverridesCode
			return nil
		})
		h := newHarness(buildPipe, maker)
		h.environ = []string{"WEIR_POSTGRES_URL=" + fromEnvironment}
		code := h.run(strings.Fields(command))
		output := h.out.String() + h.err.String()
		if code != exitDone || strings.Contains(output, "hunter2") || !strings.Contains(output, "***") {
			t.Errorf("%s: exit code %d:\n%s", command, code, output)
		}
		if url != want || overridesCode != (want == fromFlag) {
			t.Errorf("%s: the job got %q, and overrides the code: %v", command, url, overridesCode)
		}
	}
}

func TestPostgresURLFile(t *testing.T) {
	var got jobcontext.Postgres
	maker, _ := fake(func(ctx context.Context, _ *fakeEngine) error {
		got = jobcontext.From(ctx).Postgres
		return nil
	})
	if code := newHarness(buildPipe, maker).run([]string{"run", "-Dpostgres.url-file=url"}); code != exitDone || got.URLFile != "url" || !got.OverridesCode {
		t.Errorf("exit code %d, settings %+v", code, got)
	}
	h := newHarness(buildPipe, maker)
	code := h.run([]string{"run", "-Dpostgres.url-file=url", "-Dpostgres.url=hunter2"})
	if output := h.err.String(); code == exitDone || !strings.Contains(output, "remove one of them") || strings.Contains(output, "hunter2") {
		t.Errorf("with both keys: exit code %d:\n%s", code, output)
	}
}
