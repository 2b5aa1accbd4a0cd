//go:build long

package layout

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// maxFunctionsPerUnit is about 5 % above the present count, which differs a little between versions of Go.
const maxFunctionsPerUnit = 870

// A job compiles generic code again for each of its types. See docs/internals/generic-code.md.
func TestFunctionsPerUnit(t *testing.T) {
	n := functionsOf(t, 2) - functionsOf(t, 1)
	if n < 100 || n > maxFunctionsPerUnit {
		t.Errorf("a further stream pipeline compiles %d functions, want 100 to %d: move code that does not run per record out of generic functions", n, maxFunctionsPerUnit)
	}
	t.Logf("%d functions per unit", n)
}

// functionsOf compiles a package with units of bench/compile, and counts its functions.
func functionsOf(t *testing.T, units int) int {
	t.Helper()
	must := func(data []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	source := "package units\n\nimport \"time\"\n"
	for _, pkg := range strings.Fields("agg codec connector/kafka state stream watermark window") {
		source += fmt.Sprintf("import %q\n", module+"/"+pkg)
	}
	unit := string(must(os.ReadFile("../../../bench/compile/streams.txt")))
	for i := range units {
		source += strings.ReplaceAll(unit, "#", strconv.Itoa(i))
	}
	dir, err := filepath.Abs("units") // The folder exists only in the overlay.
	must(nil, err)
	file, overlay := filepath.Join(t.TempDir(), "units.go"), filepath.Join(t.TempDir(), "overlay.json")
	must(nil, os.WriteFile(file, []byte(source), 0o600))
	must(nil, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(dir, "units.go"): file}})), 0o600))
	archive := list(t, "-overlay", overlay, "-export", "-f", "{{.Export}}", "./internal/tests/layout/units")[0]
	return len(regexp.MustCompile(`(?m)^ *[0-9a-f]+ T `).FindAll(must(exec.Command("go", "tool", "nm", archive).Output()), -1))
}
