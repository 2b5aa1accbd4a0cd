// Package goldenlist reads the golden files that list flags, configuration keys, metrics and routes.
// Tests check that every line works, so that no name changes by accident. An intended change edits the list.
package goldenlist

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Lines returns the lines of testdata/NAME, except those that are empty or begin
// with #. The test fails if the file cannot be read or has no other lines.
func Lines(t *testing.T, name string) []string {
	t.Helper()
	path := filepath.Join("testdata", name)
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
