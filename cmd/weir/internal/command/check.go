package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/weirstream/weir/internal/storage/location"
)

const checkUsage = `Usage: weir check PROGRAM -s PATH [flags] [-- ARGUMENTS]

Check whether a job's program can restore a snapshot, before you stop the running
job. If it cannot, list every reason with the operator, the state, and the stored
and expected formats. Also list the state that the restore drops, and the results
that will be incomplete.

PROGRAM is a binary that uses runner.Main, or the directory of a Go package to
build. weir runs the program's own check command, which builds the job graph but
opens no connector, claims nothing and writes nothing. PATH may be a URL of any
storage that the program includes. ARGUMENTS are the job's flags, as for run: its
own flags, -p, -n and -D.

Exit codes: 0 the snapshot can be restored, 1 it cannot or --strict found a
warning, 2 usage error.
`

func (p *Program) check(f *flags) action {
	var path string
	f.StringVarP(&path, "restore", "s", "", "")
	f.describe("restore", "PATH", "The snapshot to check: the directory of a savepoint or checkpoint, or its _metadata file. Short form: -s.")
	var strict bool
	f.boolean(&strict, "strict", "Also exit with code 1 if the restore would drop state or may misread it.")
	return func(ctx context.Context, operands []string) error {
		var jobArgs []string
		if dash := f.ArgsLenAtDash(); dash >= 0 {
			operands, jobArgs = operands[:dash], operands[dash:]
		}
		switch {
		case len(operands) != 1:
			return misuse("check needs one program: weir check PROGRAM -s PATH")
		case path == "":
			return misuse("check needs a snapshot: weir check PROGRAM -s PATH")
		}
		if !location.IsURL(path) {
			// Reject a local path that is not a snapshot before building or running the program. URLs
			// are left to the program, which has the job's storage configuration.
			if _, err := p.open(ctx, path); err != nil {
				return err
			}
		}
		program, remove, err := p.binary(ctx, operands[0])
		if err != nil {
			return err
		}
		defer remove()
		if strict { // The job may have its own flag --strict.
			jobArgs = append([]string{"--strict-restore"}, jobArgs...)
		}
		call := append([]string{"check", "--restore", path, "--output", f.output}, jobArgs...)
		cmd := exec.CommandContext(ctx, program, call...)
		cmd.Stdin = nil
		cmd.Stdout = p.rawStdout
		cmd.Stderr = p.rawStderr
		err = cmd.Run()
		var exit *exec.ExitError
		switch {
		case errors.As(err, &exit) && exit.ExitCode() == exitFailed:
			return exitError{exitFailed, errQuiet}
		case errors.As(err, &exit) && exit.ExitCode() == exitUsage:
			return exitError{exitUsage, fmt.Errorf("%s rejected the arguments %q: check that it uses runner.Main and this version of Weir", operands[0], strings.Join(call, " "))}
		case err != nil:
			return fmt.Errorf("run %s: %w", operands[0], err)
		}
		return nil
	}
}

// binary returns the path of the executable, and builds it first if path is a Go package directory.
// The caller must call remove when it no longer needs the executable.
func (p *Program) binary(ctx context.Context, path string) (program string, remove func(), err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", nil, err
	}
	if !info.IsDir() {
		program, err = filepath.Abs(path)
		return program, func() {}, err
	}
	dir, err := os.MkdirTemp("", "weir-check-")
	if err != nil {
		return "", nil, err
	}
	remove = func() {
		_ = os.RemoveAll(dir) // it is temporary
	}
	program = filepath.Join(dir, "job")
	if runtime.GOOS == "windows" {
		program += ".exe" // Windows starts no file without an extension.
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-o", program, ".")
	cmd.Dir = path
	cmd.Stdout = p.rawStderr
	cmd.Stderr = p.rawStderr
	if err := cmd.Run(); err != nil {
		remove()
		return "", nil, fmt.Errorf("build %s: %w", path, err)
	}
	return program, remove, nil
}
