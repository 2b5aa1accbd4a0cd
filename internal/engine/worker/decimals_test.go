package worker

import (
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
)

func TestSnapshotsThatPrecedeDigits(t *testing.T) {
	for dir, want := range map[string]bool{"95935b5f/heap": true, "95935b5f/lsm": true, "v2/heap": false, "v2/lsm": false} {
		m, err := snapshot.Load(t.Context(), file.New("../../tests/tables/testdata"), dir)
		if err != nil {
			t.Fatal(err)
		}
		if got := precedesDigits(m); got != want {
			t.Errorf("%s: got %t", dir, got)
		}
	}
	for home, want := range map[string]bool{"": true, "/checkpoints": false} {
		if got := precedesDigits(&snapshot.Metadata{Kind: snapshot.Checkpoint, Home: home}); got != want {
			t.Errorf("a checkpoint without tables and with the home %q: got %t", home, got)
		}
	}
}
