//go:build weir_nolsm

package nolsm

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestEachCommandRefusesEachSelection(t *testing.T) {
	file := filepath.Join(t.TempDir(), "weir.yaml")
	expect.NoError(t, os.WriteFile(file, []byte("state.backend.type: lsm\n"), 0o600))
	for _, selection := range []struct {
		origin     string
		flags, env []string
	}{
		{origin: "weir.yaml", flags: []string{"--config", file}},
		{origin: "WEIR_STATE_BACKEND_TYPE", env: []string{"WEIR_STATE_BACKEND_TYPE=lsm"}},
		{origin: "code", env: []string{"BACKEND_IN_CODE=lsm"}},
		{origin: "--state-backend", flags: []string{"--state-backend=lsm"}},
		{origin: "-D", flags: []string{"-D", "state.backend.type=rocksdb"}},
	} {
		dir := t.TempDir()
		for _, args := range [][]string{
			runFlags(dir, "--http=off"),
			{"check", "-s", dir},
			{"flink", "jar", filepath.Join(dir, "job.jar"), "--checkpoint-dir", dir},
		} {
			cmd := command(t, job, append(args, selection.flags...)...)
			cmd.Env = append(os.Environ(), selection.env...)
			wantTagNamed(t, 2, cmd, selection.origin, "use heap")
			wantEmpty(t, dir)
		}
	}
}

func TestFlagOverridesTheCode(t *testing.T) {
	t.Setenv("BACKEND_IN_CODE", "lsm")
	if n := firstCount(t, job, t.TempDir(), "--state-backend=heap"); n != 1 {
		t.Errorf("the first count is %d, want 1", n)
	}
}

func numbers(j *stream.Job) stream.Stream[int64] { return stream.FromSlice(j, "numbers", []int64{1}) }

func printNumbers(j *stream.Job) { stream.Print(numbers(j), "out") }

func TestServiceIsRefused(t *testing.T) {
	dir := t.TempDir()
	opts := []runner.Option{
		runner.WithOption("state.backend.type", "lsm"), runner.WithOption("execution.checkpointing.dir", dir),
	}
	expect.Error(t, runner.Run(t.Context(), "job", printNumbers, opts...), tag)
	_, err := runner.Start(t.Context(), "job", printNumbers, opts...)
	expect.Error(t, err, tag)

	j := stream.NewJob("job")
	printNumbers(j)
	g, err := j.Build()
	expect.NoError(t, err)
	_, err = local.New(g, local.Options{StateBackend: local.LSM, Checkpoint: checkpoint.Options{Dir: dir}})
	expect.Error(t, err, tag)
	wantEmpty(t, dir)
}

// fatalRecorder is a test that records its fatal error instead of failing.
type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatal(args ...any) { r.Fatalf("%s", fmt.Sprint(args...)) }

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestHarnessIsRefused(t *testing.T) {
	lsm := streamtest.Backend(stream.LSM)
	identity := func(in stream.Stream[int64]) stream.Stream[int64] { return in }
	for name, use := range map[string]func(testing.TB){
		"New":      func(t testing.TB) { streamtest.New(t, identity, lsm) },
		"Run":      func(t testing.TB) { streamtest.Run(t, numbers, lsm) },
		"Survives": func(t testing.TB) { streamtest.Survives(t, numbers, lsm) },
		"Start":    func(t testing.TB) { streamtest.Start(t, numbers, lsm) },
	} {
		r := &fatalRecorder{TB: t}
		done := make(chan struct{})
		go func() {
			defer close(done)
			use(r)
		}()
		<-done
		if !strings.Contains(r.message, tag) {
			t.Errorf("%s fails with %q, which does not name the tag", name, r.message)
		}
	}
}
