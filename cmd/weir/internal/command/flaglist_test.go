package command

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/goldenlist"
)

func TestListedFlags(t *testing.T) {
	for _, line := range goldenlist.Lines(t, "flags.txt") {
		// The help is printed only if all flags are valid. The command itself does not run.
		for _, spelled := range []string{line + " --help", strings.ReplaceAll(line, " --", " -") + " -help"} {
			r := weir(t, "", strings.Fields(spelled)...)
			if r.code != exitDone || !strings.HasPrefix(r.out, "Usage: weir") {
				t.Errorf("weir %s: exit code %d\n%s%s", spelled, r.code, r.out, r.err)
			}
		}
	}
}
