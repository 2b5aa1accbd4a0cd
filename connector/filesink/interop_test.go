//go:build long

package filesink

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestInteropOutput(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("WEIR_PYTHON is not set")
	}
	root := t.TempDir()
	for _, format := range []Format[visit]{JSONLines[visit](), CSV[visit](KeepFormulas())} {
		for _, how := range []Compression{Uncompressed, Gzip, Zstd} {
			writeVisits(t, output{t: t, to: Local(filepath.Join(root, "out"+format.Extension()+how.extension()))}, format, how)
		}
	}
	out, err := exec.CommandContext(t.Context(), python, "testdata/read_output.py", root).CombinedOutput()
	if err != nil || string(out) != "6 directories\n" {
		t.Fatalf("%v\n%s", err, out)
	}
}
