package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// sources maps the folder of each package to its files for all platforms and tags, without tests.
type sources map[string][]*ast.File

// walkSources calls visit with each Go file outside bench that is no test.
func walkSources(root fs.FS, visit func(name string, text []byte) error) error {
	return fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case d.IsDir() && (name == "bench" || d.Name() == "testdata" || d.Name() == "node_modules" || strings.ContainsAny(d.Name()[:1], "._")):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		return visit(name, text)
	})
}

func parseSources(root fs.FS) (sources, error) {
	found := sources{}
	err := walkSources(root, func(name string, text []byte) error {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
		found[path.Dir(name)] = append(found[path.Dir(name)], file)
		return err
	})
	return found, err
}

var parseModule = sync.OnceValues(func() (sources, error) { return parseSources(os.DirFS("../../..")) })

func moduleSources(t *testing.T) sources {
	t.Helper()
	s, err := parseModule()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// packagesWith returns the packages in which a node matches.
func (s sources) packagesWith(matches func(ast.Node) bool) []string {
	found := map[string]bool{}
	for pkg, files := range s {
		for _, file := range files {
			for n := range ast.Preorder(file) {
				if matches(n) {
					found[pkg] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// wantListed reports each name that is found but not listed, or listed but not found.
func wantListed(t *testing.T, found, listed []string, list, problem string) {
	t.Helper()
	for _, name := range found {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is not in %s: %s", name, list, problem)
		}
	}
	for _, name := range listed {
		if !slices.Contains(found, name) {
			t.Errorf("%s does not need its entry in %s: remove the entry", name, list)
		}
	}
}
