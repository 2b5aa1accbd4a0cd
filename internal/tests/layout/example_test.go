package layout

import (
	"go/ast"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEachPackageForJobAuthorsHasAnExample(t *testing.T) {
	// These packages are for authors of hosts and storages, or hold only tests or documentation.
	exempt := []string{".", "deploy", "runner/embedded", "storage"}
	libraries := moduleSources(t).packagesWith(func(n ast.Node) bool {
		file, ok := n.(*ast.File)
		return ok && file.Name.Name != "main"
	})
	if !slices.Contains(libraries, "stream") {
		t.Fatalf("the packages are %q", libraries)
	}
	for _, pkg := range libraries {
		tests, _ := filepath.Glob(filepath.Join("..", "..", "..", pkg, "example*_test.go"))
		found := slices.ContainsFunc(tests, func(path string) bool {
			text, err := os.ReadFile(path)
			return err == nil && strings.Contains(string(text), "\nfunc Example")
		})
		if !found && !isInternal(pkg) && !slices.Contains(exempt, pkg) {
			t.Errorf("%s has no Example: add one in example_test.go", pkg)
		}
	}
}
