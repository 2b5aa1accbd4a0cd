// Package command implements the weir command. Program receives its streams, clock, environment and
// storages as fields, so that tests can run it in process. Main connects it to the real process.
package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// Exit codes.
const (
	exitDone   = 0
	exitFailed = 1
	exitUsage  = 2
)

// Program holds the external dependencies of one run of the weir command.
type Program struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Interactive is true if Stdin is a terminal on which the user can answer prompts.
	Interactive bool
	// Terminal is true if Stdout is a terminal.
	Terminal bool
	// TerminalSize returns the columns and rows of Stdout's terminal, or zeros if they are unknown.
	// It may be nil.
	TerminalSize func() (columns, rows int)
	Now          func() time.Time
	// Environ is the environment, as os.Environ returns it.
	Environ []string
	// RuntimeDirs are the directories in which running jobs register; see package discovery.
	RuntimeDirs []string
	// Storages handle URLs that are given in place of directories.
	Storages []storage.Scheme

	opener storageOpener
	// During Run, Stdout and Stderr escape control characters. rawStdout and rawStderr are the same
	// streams without escaping.
	rawStdout, rawStderr io.Writer
}

// usageError is an invalid command line.
type usageError struct{ error }

func misuse(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// Run executes the command in args, which excludes the program name, and returns the exit code.
func (p *Program) Run(ctx context.Context, args []string) int {
	escaping := *p
	escaping.rawStdout, escaping.rawStderr = p.Stdout, p.Stderr
	escaping.Stdout, escaping.Stderr = printable.Writer(p.Stdout), printable.Writer(p.Stderr)
	return escaping.run(ctx, args)
}

func (p *Program) run(ctx context.Context, args []string) int {
	p.opener = storageOpener{location.NewOpener(p.Storages...), p.Stderr}
	err := redact.Error(p.dispatch(ctx, args))
	// All reads and writes have completed, so an error from Close does not matter.
	_ = p.opener.Close()
	var wrong usageError
	var own exitError
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &own):
		if !errors.Is(err, errQuiet) {
			fmt.Fprintf(p.Stderr, "weir: %s\n", strings.ReplaceAll(err.Error(), "\n", "\n  "))
		}
		return own.code
	case errors.As(err, &wrong):
		fmt.Fprintf(p.Stderr, "weir: %v\nTry: weir help\n", err)
		return exitUsage
	}
	fmt.Fprintf(p.Stderr, "weir: %s\n", strings.ReplaceAll(err.Error(), "\n", "\n  "))
	return exitFailed
}

func (p *Program) writeJSON(v any) error {
	enc := json.NewEncoder(p.Stdout)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// redacting returns a copy of p that removes secrets from the URLs in its output. Commands that
// show a ledger need it, because the path of an external snapshot keeps the parameters that are
// needed to open it. A URL must not be split across two writes.
func (p *Program) redacting() *Program {
	redacted := *p
	redacted.Stdout, redacted.Stderr = redactingWriter{p.Stdout}, redactingWriter{p.Stderr}
	return &redacted
}

type redactingWriter struct{ io.Writer }

func (w redactingWriter) Write(b []byte) (int, error) {
	if _, err := w.Writer.Write([]byte(redact.Text(string(b)))); err != nil {
		return 0, err
	}
	return len(b), nil
}
