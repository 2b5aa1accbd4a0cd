// Package command implements the weir command. Program receives its streams, clock, environment and
// storages as fields, so that tests can run it in process. Main connects it to the real process.
package command

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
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

const help = `weir controls running jobs and inspects their snapshots, ledgers and Kafka
transactions.

Usage:
  weir list                            list the running jobs on this machine
  weir status [JOB] [--watch]          show a job's health, rates and lag
  weir savepoint JOB [DIR]             take a savepoint and print its path
  weir savepoint --dispose PATH        delete a savepoint
  weir checkpoint JOB                  trigger an additional checkpoint
  weir stop JOB [--drain] [--savepoint DIR]
                                       stop a job with a savepoint
  weir cancel JOB                      cancel a job without a snapshot
  weir checkpoints DIR                 show a job's attempts and snapshots, and
                                       how to restore each snapshot
  weir inspect PATH                    show the contents of a snapshot; with
                                       --state, the entries of one state
  weir diff PATH PATH                  compare two snapshots
  weir verify PATH                     check a whole snapshot for corruption
  weir check PROGRAM -s PATH           check that a job can restore a snapshot
  weir kafka-transactions list         list the open Kafka transactions of jobs
                                       and what each is waiting for
  weir kafka-transactions commit       commit or abort transactions manually,
  weir kafka-transactions abort        after showing the consequences
  weir dev                             run a local Kafka broker for development
  weir dev produce|consume|topics      write, read and list its topics
  weir completion bash|zsh|fish        print a script for shell completion
  weir version                         print the Weir version and its storages
  weir help [COMMAND]                  show the help of a command

Exit codes: 0 success, 1 failed or refused, 2 usage error. verify and
checkpoints --verify also exit with 1 if a snapshot is corrupt, and diff if the
snapshots differ.
`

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

func (p *Program) dispatch(ctx context.Context, args []string) error {
	if len(args) == 0 {
		fmt.Fprint(p.Stderr, help)
		return misuse("no command")
	}
	name, rest := args[0], args[1:]
	switch name {
	case "help", "-h", "-help", "--help":
		return p.help(ctx, rest)
	case completeCommand:
		return p.complete(ctx, rest)
	}
	if do := p.command(name); do != nil {
		return do(ctx, rest)
	}
	return misuse("unknown command %q; commands are list, status, savepoint, checkpoint, stop, cancel, checkpoints, inspect, diff, verify, check, kafka-transactions, dev, completion, version and help", name)
}

// command returns the function that implements a command, or nil if the name is unknown.
func (p *Program) command(name string) func(context.Context, []string) error {
	switch name {
	case "list":
		return p.list
	case "status":
		return p.status
	case "savepoint":
		return p.savepoint
	case "checkpoint":
		return p.checkpoint
	case "stop":
		return p.stop
	case "cancel":
		return p.cancel
	case "checkpoints":
		return p.checkpoints
	case "inspect":
		return p.inspect
	case "diff":
		return p.diff
	case "verify":
		return p.verify
	case "check":
		return p.check
	case "kafka-transactions":
		return p.transactions
	case "dev":
		return p.dev
	case "completion":
		return p.completion
	case "version", "-version", "--version":
		return p.version
	}
	return nil
}

func (p *Program) help(ctx context.Context, args []string) error {
	if len(args) == 0 {
		fmt.Fprint(p.Stdout, help)
		return nil
	}
	if do := p.command(args[0]); do != nil {
		return do(ctx, []string{"--help"})
	}
	return misuse("unknown help topic %q", args[0])
}

// flags is the flag set of one command, with its help text.
type flags struct {
	*flag.FlagSet
	usage  string
	rows   []string
	output string
	// forms are the valid values of --output.
	forms []string
	// choices holds, by flag name, the values that completion offers for other flags.
	choices map[string][]string
}

func newFlags(usage string) *flags {
	f := &flags{FlagSet: flag.NewFlagSet("", flag.ContinueOnError), usage: usage, output: "text", forms: []string{"text", "json"}}
	f.choices = map[string][]string{}
	f.SetOutput(io.Discard)
	f.text(&f.output, "output", "FORMAT", "Output format: text or json. Default text.")
	return f
}

func (f *flags) text(target *string, name, arg, help string) {
	f.StringVar(target, name, *target, "")
	f.rows = append(f.rows, fmt.Sprintf("  --%s %s\n        %s\n", name, arg, help))
}

func (f *flags) boolean(target *bool, name, help string) {
	f.BoolVar(target, name, false, "")
	f.rows = append(f.rows, fmt.Sprintf("  --%s\n        %s\n", name, help))
}

// parse reads flags and operands in any order. If help was requested, it prints the help and
// returns false for proceed. A command must have no effect before it calls parse, because completion
// runs it up to this point.
func (f *flags) parse(out io.Writer, args []string) (operands []string, proceed bool, err error) {
	if c, ok := out.(*flagCollector); ok {
		c.flags = f
		return nil, false, nil
	}
	for {
		if err := f.Parse(args); errors.Is(err, flag.ErrHelp) {
			slices.Sort(f.rows)
			fmt.Fprint(out, f.usage)
			if len(f.rows) > 0 {
				fmt.Fprintf(out, "\nFlags:\n%s", strings.Join(f.rows, ""))
			}
			return nil, false, nil
		} else if err != nil {
			return nil, false, misuse("%s", strings.Replace(err.Error(), "flag provided but not defined: -", "unknown flag -", 1))
		}
		if f.NArg() == 0 {
			break
		}
		operands, args = append(operands, f.Arg(0)), f.Args()[1:]
	}
	if !slices.Contains(f.forms, f.output) {
		return nil, false, misuse("--output %q: must be one of %s", f.output, strings.Join(f.forms, ", "))
	}
	return operands, true, nil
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
