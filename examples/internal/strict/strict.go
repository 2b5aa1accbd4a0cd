// Package strict makes the test of an example fail if its job logs a warning that the test does not provoke.
// The tests that readers copy cannot import it, so the CI step "test" searches their output for warnings instead.
package strict

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// warning matches a line of a log, or a warning of a command.
var warning = regexp.MustCompile(`\bWARN\b|^warning: `)

// Check fails the test for each warning in a log that contains none of the provoked texts.
func Check(t testing.TB, log string, provoked ...string) {
	t.Helper()
	for line := range strings.Lines(log) {
		isProvoked := slices.ContainsFunc(provoked, func(text string) bool { return strings.Contains(line, text) })
		if warning.MatchString(line) && !isProvoked {
			t.Errorf("the job has logged a warning: %s", line)
		}
	}
}

// Logger returns a logger that applies Check, and writes warnings and errors to the test's log.
func Logger(t testing.TB, provoked ...string) *slog.Logger {
	return slog.New(slog.NewTextHandler(checked{t, provoked}, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

type checked struct {
	t        testing.TB
	provoked []string
}

// Write takes whole lines, as a logger writes them.
func (c checked) Write(lines []byte) (int, error) {
	Check(c.t, string(lines), c.provoked...)
	return c.t.Output().Write(lines)
}
