package command

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/goldenlist"
)

func TestListedFlags(t *testing.T) {
	for _, line := range goldenlist.Lines(t, "flags.txt") {
		// Flags are parsed in order, so the help is printed only if all flags before it
		// are valid. The command itself does not run.
		r := weir(t, "", append(strings.Fields(line), "--help")...)
		if r.code != exitDone || !strings.HasPrefix(r.out, "Usage: weir") {
			t.Errorf("weir %s: exit code %d\n%s%s", line, r.code, r.out, r.err)
		}
	}
}
