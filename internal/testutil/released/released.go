// Package released reads the lists of released flags, configuration keys, metrics and
// routes, which packages keep in testdata/released. Tests check that every line still
// works, which is the first promise of docs/operate/upgrading.md.
package released

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Lines returns the lines of testdata/released/NAME, except those that are empty or begin
// with #. The test fails if the file cannot be read or has no other lines.
func Lines(t *testing.T, name string) []string {
	t.Helper()
	path := filepath.Join("testdata", "released", name)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		t.Fatalf("%s is empty", path)
	}
	return lines
}
