//go:build unix

package file

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestAdoptedFileLosesThePermissionsOfOthers(t *testing.T) {
	t.Parallel()
	for worldReadable, want := range map[bool]fs.FileMode{false: 0o640, true: 0o644} {
		dir := t.TempDir()
		local, b := filepath.Join(dir, "local"), New(filepath.Join(dir, "storage"))
		b.SetWorldReadable(worldReadable)
		if err := os.WriteFile(local, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(local, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := b.Adopt(t.Context(), "blob", local); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(filepath.Join(dir, "storage", "blob")); err != nil || info.Mode() != want {
			t.Errorf("world-readable %t: %v, want mode %v; error %v", worldReadable, info, want, err)
		}
	}
}
