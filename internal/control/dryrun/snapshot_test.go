package dryrun

import (
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/mem"
)

func TestCopyOfACheckpointWithPacks(t *testing.T) {
	c := copier{to: mem.New(), copied: map[string]snapshot.File{}}
	if err := c.copy(t.Context(), file.New("../../state/snapshot/testdata/v4/packs"), "job/chk-7"); err != nil {
		t.Fatal(err)
	}
	m, err := snapshot.Load(t.Context(), c.to, copyName)
	if err != nil {
		t.Fatal(err)
	}
	if err := snapshot.Verify(t.Context(), c.to, copyName, m); err != nil || len(m.Files) != 4 {
		t.Errorf("the copy has the files %v: %v", m.Files, err)
	}
}
