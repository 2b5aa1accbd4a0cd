package heap

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The comment of Cache lists what the rest of the package may use. Go has no boundary inside a package, so this test is
// what keeps the list complete and current.
func TestCacheIsUsedAsDocumented(t *testing.T) {
	source, err := os.ReadFile("tier_cache.go")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^//\t\w+: +(.*)$`).FindAllSubmatch(source, -1) {
		listed = append(listed, strings.Split(string(row[1]), ", ")...)
	}
	used := cacheMembersUsedOutside(t)
	for name, position := range used {
		if !slices.Contains(listed, name) {
			t.Errorf("%s uses %s, which the comment of Cache does not list", position, name)
		}
	}
	for _, name := range listed {
		if _, ok := used[name]; !ok {
			t.Errorf("the comment of Cache lists %s, which only the files tier*.go use", name)
		}
	}
}

// cacheMembersUsedOutside returns the names that follow ".cache." outside the files tier*.go, each with one position.
func cacheMembersUsedOutside(t *testing.T) map[string]token.Position {
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	used := map[string]token.Position{}
	for _, path := range paths {
		if strings.HasPrefix(path, "tier") || strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			member, ok := node.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			if owner, ok := member.X.(*ast.SelectorExpr); ok && owner.Sel.Name == "cache" {
				used[member.Sel.Name] = files.Position(member.Pos())
			}
		}
	}
	return used
}
