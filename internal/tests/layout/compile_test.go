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

// unitKind is a kind of unit of bench/runtime/compile.
type unitKind struct {
	name, imports, shared string
	// limit is about 2 % above the present number of functions, which differs a little between versions of Go.
	limit int
}

// A job compiles generic code again for each of its types. See docs/internals/generic-code.md.
func TestFunctionsPerUnit(t *testing.T) {
	for _, k := range []unitKind{
		{"streams", "agg codec connector/kafka state stream watermark window", `import "time"`, 890},
		{"tables", "agg codec connector/kafka stream table", "type Region struct{ Name string }", 570},
		{"patterns", "codec connector/kafka pattern stream watermark", `import "time"`, 675},
	} {
		n := functionsOf(t, k, 2) - functionsOf(t, k, 1)
		if n < 100 || n > k.limit {
			t.Errorf("a further unit of %s compiles %d functions, want 100 to %d: move code that does not run per record out of generic functions", k.name, n, k.limit)
		}
		t.Logf("%d functions per unit of %s", n, k.name)
	}
}

// functionsOf compiles a package with units of bench/runtime/compile, and counts its functions.
func functionsOf(t *testing.T, k unitKind, units int) int {
	t.Helper()
	must := func(data []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	source := "package units\n"
	for _, pkg := range strings.Fields(k.imports) {
		source += fmt.Sprintf("import %q\n", module+"/"+pkg)
	}
	source += k.shared + "\n"
	unit := string(must(os.ReadFile("../../../bench/runtime/compile/" + k.name + ".txt")))
	for i := range units {
		source += strings.ReplaceAll(unit, "#", strconv.Itoa(i))
	}
	dir, err := filepath.Abs("units") // The folder exists only in the overlay.
	must(nil, err)
	file, overlay := filepath.Join(t.TempDir(), "units.go"), filepath.Join(t.TempDir(), "overlay.json")
	must(nil, os.WriteFile(file, []byte(source), 0o600))
	must(nil, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(dir, "units.go"): file}})), 0o600))
	archive := must(goList("-overlay", overlay, "-export", "-f", "{{.Export}}", "./internal/tests/layout/units"))
	symbols := must(exec.Command("go", "tool", "nm", strings.TrimSpace(string(archive))).Output())
	if call := regexp.MustCompile(` U ` + module + `/\S+\(\*(Keyed\)\.(Tick|Seek)|Slot\)\.Paged)\n`).Find(symbols); call != nil {
		t.Errorf("a job does not inline%s", call)
	}
	// Of the states of a pattern, only the map of captured records depends on a type of the job.
	ofMatchState := regexp.MustCompile(` T \S+\[\S*/matcher\.(Partial|Capture|Member|RunEntry)\b.*`)
	if method := ofMatchState.Find(symbols); method != nil {
		t.Errorf("a job compiles%s: keep patterns.matchState out of reach of generic code", method)
	}
	// An instantiated type in a field of the engine costs every job its methods; see general.RecordsByEnd.
	if method := regexp.MustCompile(` T \S+\[\S*/general\.lastTime\b.*`).Find(symbols); method != nil {
		t.Errorf("a job compiles%s: keep the maps of general.CustomEmpties behind interfaces", method)
	}
	return len(regexp.MustCompile(`(?m)^ *[0-9a-f]+ T `).FindAll(symbols, -1))
}
