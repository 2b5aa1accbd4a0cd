// Package script runs data-driven tests. A script is a text file of commands, each followed by its
// expected output.
package script

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the output of each script command into testdata instead of comparing it")

// Printf writes output of the current command.
type Printf func(format string, args ...any)

// Run runs each script in testdata/dir as a subtest. The expected output of a command follows it on
// indented lines; the flag -rewrite updates that output. Empty lines and lines that begin with #
// are comments. begin is called once per script and returns the function that executes a command,
// given its words.
func Run(t *testing.T, dir string, begin func(*testing.T, Printf) func(words []string)) {
	t.Helper()
	scripts, err := filepath.Glob(filepath.Join("testdata", dir, "*.txt"))
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(script)
			if err != nil {
				t.Fatal(err)
			}
			got := run(t, string(want), begin)
			if *rewrite {
				if err := os.WriteFile(script, []byte(got), 0o666); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("%s differs, got:\n%s", script, got)
			}
		})
	}
}

func run(t *testing.T, script string, begin func(*testing.T, Printf) func(words []string)) string {
	var out strings.Builder
	step := begin(t, func(format string, args ...any) {
		fmt.Fprintln(&out, "  "+strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "\n    "))
	})
	for line := range strings.SplitSeq(strings.TrimRight(script, "\n"), "\n") {
		if strings.HasPrefix(line, " ") {
			continue // Skip the expected output.
		}
		fmt.Fprintln(&out, line)
		if line != "" && !strings.HasPrefix(line, "#") {
			step(strings.Fields(line))
		}
	}
	return out.String()
}
