package layout

import (
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// A release recognizes the snapshots of later releases only by this number.
func TestSnapshotsRecordTheNextRelease(t *testing.T) {
	list, err := os.ReadFile("../../../scripts/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	if released := len(strings.Fields(string(list))); snapshot.Release != released+1 {
		t.Errorf("scripts/releases.txt lists %d releases, but snapshot.Release is %d: set it to %d", released, snapshot.Release, released+1)
	}
}
