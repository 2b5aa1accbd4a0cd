// Package golden handles the checked-in snapshots of the operator tests. Such a snapshot is written
// once, by a test that runs with -write-golden, and is never rewritten.
package golden

import (
	"flag"
	"os"
	"testing"
)

var write = flag.Bool("write-golden", false, "write the checked-in snapshot if there is none")

// Copy returns a temporary copy of the snapshot in dir, for a job to restore. If dir is missing and
// -write-golden is set, it first stores the snapshot whose path take returns. take should use
// checkpoint.Memory, because a snapshot records the checkpoint directory of its job.
func Copy(t testing.TB, dir string, take func() string) string {
	t.Helper()
	if _, err := os.Stat(dir); os.IsNotExist(err) && *write {
		if err := os.CopyFS(dir, os.DirFS(take())); err != nil {
			t.Fatal(err)
		}
	}
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// File returns the content of a checked-in file. If the file is missing and -write-golden is set, it
// first stores current.
func File(t testing.TB, path string, current []byte) []byte {
	t.Helper()
	if _, err := os.Stat(path); os.IsNotExist(err) && *write {
		if err := os.WriteFile(path, current, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return stored
}
