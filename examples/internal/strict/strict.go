// Package strict makes the test of an example fail if its job logs a warning that the test does not provoke.
package strict

import (
	"io"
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

// T returns t with an Output that applies Check. The jobs of package streamtest log there.
func T(t testing.TB, provoked ...string) testing.TB { return checked{t, provoked} }

// Logger returns a logger that applies Check, and writes warnings and errors to the test's log.
func Logger(t testing.TB, provoked ...string) *slog.Logger {
	return slog.New(slog.NewTextHandler(T(t, provoked...).Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

type checked struct {
	testing.TB
	provoked []string
}

func (c checked) Output() io.Writer { return c }

// Write takes whole lines, as a logger writes them.
func (c checked) Write(lines []byte) (int, error) {
	Check(c.TB, string(lines), c.provoked...)
	return c.TB.Output().Write(lines)
}
