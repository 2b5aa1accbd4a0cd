package runner

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/stream"
)

// A test binary has no module version. scripts/check-install.sh checks installed binaries.
func TestVersion(t *testing.T) {
	text := fmt.Sprintf("test-job (devel)\nweir (devel) %s %s/%s\n", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	for _, tc := range []struct {
		args string
		code int
		want string
	}{
		{"version", exitDone, text},
		{"--version", exitDone, text},
		{"version --output json", exitDone, `{"job":"test-job","weir":"(devel)","main":"(devel)","go":"`},
		{"help version", exitDone, "Usage: test-job version"},
		{"version --output yaml", exitUsage, `test-job: --output "yaml"`},
		{"version extra", exitUsage, `test-job: unexpected argument "extra"`},
	} {
		h := newHarness(func(*stream.Job) { t.Error("the job was built") }, nil)
		code := h.run(strings.Fields(tc.args))
		if got := h.out.String() + h.err.String(); code != tc.code || !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: exit code %d and %q, want %d and %q", tc.args, code, got, tc.code, tc.want)
		}
	}
}
