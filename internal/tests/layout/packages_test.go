package layout

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// goList runs go list in the root of the module, and returns its output.
func goList(args ...string) ([]byte, error) {
	cmd := exec.Command("go", append([]string{"list", "-tags=long", "-buildvcs=false"}, args...)...)
	cmd.Dir = "../../.."
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list %v: %w\n%s", args, err, &stderr)
	}
	return out, nil
}

// listed is a package in the output of go list.
type listed struct {
	// ImportPath is followed by " [PACKAGE.test]" if ForTest is set.
	ImportPath string
	// ForTest is the package for whose tests Go compiles this variant, or "".
	ForTest string
	// Module is zero in the standard library.
	Module struct {
		Path     string
		Indirect bool
	}
	Imports, TestImports, XTestImports []string
}

// folder returns the path of a package of Weir within the module.
func (p listed) folder() string {
	if p.ImportPath == module {
		return "."
	}
	return strings.TrimPrefix(p.ImportPath, module+"/")
}

// packages holds the packages of Weir, their tests and all that these import, by import path.
type packages map[string]listed

// All tests share one call of go list, because each call takes seconds.
var listPackages = sync.OnceValues(func() (packages, error) {
	out, err := goList("-deps", "-test", "-json=ImportPath,ForTest,Module,Imports,TestImports,XTestImports", "./...")
	if err != nil {
		return nil, err
	}
	all := packages{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		all[p.ImportPath] = p
	}
	return all, nil
})

func modulePackages(t *testing.T) packages {
	t.Helper()
	all, err := listPackages()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// own returns the packages of Weir without their tests, in the order of their paths.
func (all packages) own() (own []listed) {
	for _, path := range slices.Sorted(maps.Keys(all)) {
		p := all[path]
		isTest := p.ForTest != "" || strings.HasSuffix(path, ".test")
		if p.Module.Path == module && !isTest {
			own = append(own, p)
		}
	}
	return own
}

// needed returns the roots and all packages that they import, directly or not.
func (all packages) needed(roots ...listed) packages {
	found := packages{}
	var visit func(p listed)
	visit = func(p listed) {
		found[p.ImportPath] = p
		for _, path := range p.Imports {
			_, seen := found[path]
			if imported, ok := all[path]; ok && !seen { // The import "C" is no package.
				visit(imported)
			}
		}
	}
	for _, p := range roots {
		visit(p)
	}
	return found
}

// in returns the package in a folder of Weir.
func (all packages) in(t *testing.T, folder string) listed {
	t.Helper()
	p, ok := all[module+"/"+folder]
	if !ok {
		t.Fatalf("there is no package %s", folder)
	}
	return p
}

// modules returns the other modules that provide the packages. The value is true for a direct requirement of go.mod.
func (all packages) modules() map[string]bool {
	found := map[string]bool{}
	for _, p := range all {
		if m := p.Module; m.Path != "" && m.Path != module {
			found[m.Path] = !m.Indirect
		}
	}
	return found
}

// A test file inside a package makes Go compile each package between it and its external tests again. If stream is among
// them, so is most of the engine, which takes longer than the tests of most packages.
func TestNoTestCompilesStreamAgain(t *testing.T) {
	for path, p := range modulePackages(t) {
		if strings.HasPrefix(path, module+"/stream [") {
			t.Errorf("the tests of %s compile stream again: move its test files to the external test package, "+
				"or move what they test to a package of its own", p.ForTest)
		}
	}
}
