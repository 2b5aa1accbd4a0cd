package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
)

func TestPacksAreCheckedAndDeleted(t *testing.T) {
	const dir = "job/chk-7"
	root := t.TempDir()
	blobs, err := file.New(root), os.CopyFS(root, os.DirFS("../../state/snapshot/testdata/v4/packs"))
	if err != nil {
		t.Fatal(err)
	}
	m, err := snapshot.Load(t.Context(), blobs, dir)
	if err != nil {
		t.Fatal(err)
	}
	pack := filepath.Join(root, dir, m.Files[1].Pack)
	if err := errors.Join(checkFiles(t.Context(), blobs, dir, m), os.Truncate(pack, m.Files[1].Offset+1)); err != nil {
		t.Fatal(err)
	}
	if err := checkFiles(t.Context(), blobs, dir, m); !errors.Is(err, errIncomplete) {
		t.Errorf("a truncated pack: %v", err)
	}
	if err := DeleteListed(t.Context(), blobs, dir); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(pack); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the pack was not deleted: %v", err)
	}
}
