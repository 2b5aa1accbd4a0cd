//go:build weir_nolsm

// Package nolsm tests the refusals of a build with the tag weir_nolsm. The step nolsm of .ci/run runs it.
package nolsm

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const tag = "weir_nolsm"

// The paths of the programs. Only fullJob has the lsm backend.
var fullJob, job, tool string

func TestMain(m *testing.M) { os.Exit(buildAndRun(m)) }

func buildAndRun(m *testing.M) int {
	dir, err := os.MkdirTemp("", "weir-nolsm-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	build := func(name, tags, pkg string) string {
		path := filepath.Join(dir, name)
		if out, err := exec.Command("go", "build", "-tags="+tags, "-o", path, pkg).CombinedOutput(); err != nil {
			panic(fmt.Sprintf("build %s: %v\n%s", name, err, out))
		}
		return path
	}
	fullJob = build("full", "", "./testdata/job")
	job = build("job", tag, "./testdata/job")
	tool = build("weir", tag, "../../../cmd/weir")
	return m.Run()
}

// command returns a command that is killed if it hangs, such as an endless job that should have been refused.
func command(t *testing.T, program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return exec.CommandContext(ctx, program, args...)
}

// wantTagNamed checks the exit code of a command, and that its output has the tag and the other parts.
func wantTagNamed(t *testing.T, code int, cmd *exec.Cmd, parts ...string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		t.Errorf("%v: %v, want the exit code %d\n%s", cmd, err, code, out)
	}
	for _, part := range append(parts, tag) {
		if !strings.Contains(string(out), part) {
			t.Errorf("%v: the output lacks %q:\n%s", cmd, part, out)
		}
	}
}

// runFlags returns the arguments that run the job with its checkpoints in dir.
func runFlags(dir string, more ...string) []string {
	return append([]string{"run", "--parallelism=1", "--checkpoint-dir", dir, "--checkpoint-interval=1h"}, more...)
}

// firstCount suspends the job after its first line of output, and returns the count in that line.
func firstCount(t *testing.T, program, dir string, flags ...string) int {
	t.Helper()
	cmd := command(t, program, runFlags(dir, append(flags, "--http=off")...)...)
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	expect.NoError(t, err)
	expect.NoError(t, cmd.Start())
	line, _ := bufio.NewReader(out).ReadString('\n')
	_ = cmd.Process.Signal(syscall.SIGTERM) // Wait reports a job that has failed.
	_, _ = io.Copy(io.Discard, out)
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, &log)
	}
	count, err := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(line, "sums:0>")))
	expect.NoError(t, err)
	return count
}

// suspendedOnLSM returns the checkpoint directory of a job whose final snapshot has lsm files, and that snapshot.
func suspendedOnLSM(t *testing.T) (dir, snapshot string) {
	t.Helper()
	dir = t.TempDir()
	// Only state that exceeds its budget is stored as lsm files.
	firstCount(t, fullJob, dir, "--state-backend=lsm", "-D", "state.backend.lsm.memory=1",
		"-D", "state.backend.lsm.dir="+t.TempDir())
	found, err := filepath.Glob(filepath.Join(dir, "job", "*", "_metadata"))
	if err != nil || len(found) != 1 {
		t.Fatalf("the snapshots are %q, want one: %v", found, err)
	}
	return dir, filepath.Dir(found[0])
}

// contents returns the files below dir by their paths. It omits the lock file, which is no claim: a process
// holds it only while no other process runs the job.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	expect.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == file.LockName {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	}))
	return files
}

func wantEmpty(t *testing.T, dir string) {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("%s holds %v, want nothing: %v", dir, entries, err)
	}
}
