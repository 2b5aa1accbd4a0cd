package layout

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// examples/README.md lists the files that a reader can copy into another module.
func TestExamplesAndTheirTestsCanBeCopied(t *testing.T) {
	examples := os.DirFS("../../../examples")
	programs, err := fs.Glob(examples, "*/main.go")
	if err != nil || len(programs) == 0 {
		t.Fatalf("the examples are %q, %v", programs, err)
	}
	folders := []string{"internal/jsonlines", "internal/sample"}
	var helpers []string
	for _, folder := range folders {
		helpers = append(helpers, module+"/examples/"+folder)
	}
	for _, program := range programs {
		folder := path.Dir(program)
		if folder == "quickstart" { // Its driver runs Weir's broker and calls the internal REST client.
			continue
		}
		if _, err := fs.Stat(examples, folder+"/main_test.go"); err != nil {
			t.Errorf("examples/%s has no test to copy: %v", folder, err)
		}
		folders = append(folders, folder)
	}
	for _, folder := range folders {
		names, _ := fs.Glob(examples, folder+"/*.go") // The pattern is valid.
		for _, name := range names {
			checkExampleFile(t, examples, name, helpers)
		}
	}
}

// checkExampleFile checks the build tag and the imports of a file. helpers are the internal packages that readers copy too.
func checkExampleFile(t *testing.T, examples fs.FS, name string, helpers []string) {
	t.Helper()
	text, err := fs.ReadFile(examples, name)
	if err != nil {
		t.Fatal(err)
	}
	isLong := strings.HasPrefix(string(text), "//go:build long\n")
	if strings.HasPrefix(path.Base(name), "project_") {
		if !isLong {
			t.Errorf("examples/%s needs the tag long, so that go test without tags shows that no other file needs it", name)
		}
		return
	}
	if isLong {
		t.Errorf("examples/%s has the tag long, so a reader's go test would skip it", name)
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range file.Imports {
		pkg := strings.Trim(spec.Path.Value, `"`)
		if isInternal(pkg) && !slices.Contains(helpers, pkg) {
			t.Errorf("examples/%s imports %s, which a reader cannot: use public packages, or move the test to project_test.go", name, pkg)
		}
	}
}
