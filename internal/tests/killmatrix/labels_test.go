//go:build unix && (long || killpoints)

package killmatrix

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/base/killpoint"
)

// The labels at which jobs are killed and paused must exist in the code, and the documentation must
// state their number correctly.
func TestKillPointLabelsExist(t *testing.T) {
	labels := killpoint.Labels()
	seen := map[killCase]bool{}
	paused := 0
	for _, b := range append(killCases(), pauses()...) {
		if b.label != "" && !slices.Contains(labels, b.label) {
			t.Errorf("kill point label %q does not exist", b.label)
		}
	}
	for _, b := range pauses() {
		switch {
		case b.label == "":
		case seen[b]:
			t.Errorf("%v is in the list twice", b)
		default:
			seen[b] = true
			paused++
		}
	}
	page, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "internals", "kill-matrix.md"))
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("(SIGSTOP) at up to %d points,", paused); !strings.Contains(string(page), want) {
		t.Errorf("docs/internals/kill-matrix.md does not contain %q", want)
	}
}
