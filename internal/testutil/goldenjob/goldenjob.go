// Package goldenjob checks that a job resumes from the checked-in savepoints of both state backends.
// The files are written once, with -write-golden; see package golden.
package goldenjob

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

var backends = []local.Backend{local.Heap, local.LSM}

func options(t *testing.T, backend local.Backend, parallelism int) local.Options {
	o := local.Options{Parallelism: parallelism, MaxParallelism: 2, StateBackend: backend, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}
	if backend == local.LSM {
		o.LSMDir, o.LSMMemory = t.TempDir(), 1 // Only state that exceeds its budget is stored as LSM files.
	}
	return o
}

// Restores calls restore for the savepoints dir/heap and dir/lsm, with the options that restore each
// into both backends, once at the stored parallelism and once at a higher one. take returns the path of
// a new savepoint, and is called only to write a missing one.
func Restores(t *testing.T, dir string, take func(local.Options) string, restore func(*testing.T, local.Options)) {
	for _, from := range backends {
		for _, into := range backends {
			t.Run(string(from)+" into "+string(into), func(t *testing.T) {
				o := options(t, into, 2)
				if from == into {
					o.Parallelism = 1
				}
				o.RestorePath = golden.Copy(t, filepath.Join(dir, string(from)), func() string { return take(options(t, from, 1)) })
				metadata, err := os.ReadFile(filepath.Join(o.RestorePath, "_metadata"))
				if native := strings.Contains(string(metadata), `"pebble/`); err != nil || native != (from == local.LSM) {
					t.Fatalf("the savepoint does not have the format of its backend; error: %v", err)
				}
				restore(t, o)
			})
		}
	}
}

// Stop starts a job, stops it when ready is closed, and returns the path of its savepoint, which has the
// backend's own format.
func Stop(t *testing.T, o local.Options, ready <-chan struct{}, build func(*stream.Job)) string {
	t.Helper()
	job, done := jobtest.Job(t, o, build), make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	select {
	case <-ready:
	case err := <-done:
		t.Fatalf("the job ended before its savepoint: %v", err)
	}
	path, err := job.SavepointWith(t.Context(), local.SavepointOptions{Dir: t.TempDir(), Stop: true, Native: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return path
}

// Resume restores the savepoints in dir, which were taken at the gate, and runs the job to its end. The
// results, in any order, must be those of dir/results/after. Together with dir/results/before, which the
// job had emitted at the gate, they must be the results of a run without a restore. A result is one line.
func Resume(t *testing.T, dir string, results func(*stream.Job, *jobtest.Gate) stream.Stream[string]) {
	resume(t, dir, results, true)
}

// ResumeLikeWriter is Resume without the comparison with a run that has no restore. It is for savepoints whose
// writer has lost values.
func ResumeLikeWriter(t *testing.T, dir string, results func(*stream.Job, *jobtest.Gate) stream.Stream[string]) {
	resume(t, dir, results, false)
}

func resume(t *testing.T, dir string, results func(*stream.Job, *jobtest.Gate) stream.Stream[string], lossless bool) {
	var out *collect.Sink[string]
	build := func(gate *jobtest.Gate) func(*stream.Job) {
		out = collect.New[string]()
		return func(j *stream.Job) { stream.To(results(j, gate), "out", out) }
	}
	take := func(o local.Options) string {
		gate := jobtest.NewGate()
		return Stop(t, o, gate.Reached(), build(gate))
	}
	finish := func(t *testing.T, o local.Options) []string {
		gate := jobtest.NewGate()
		gate.Open()
		jobtest.Run(t, o, build(gate))
		return out.Values()
	}
	stored := golden.Copy(t, filepath.Join(dir, "results"), func() string {
		written, o := t.TempDir(), options(t, local.Heap, 1)
		o.RestorePath = take(o)
		writeLines(t, filepath.Join(written, "before"), out.Values())
		writeLines(t, filepath.Join(written, "after"), finish(t, o))
		return written
	})
	before, after := readLines(t, filepath.Join(stored, "before")), readLines(t, filepath.Join(stored, "after"))
	if lossless {
		wantLines(t, finish(t, options(t, local.Heap, 1)), slices.Concat(before, after))
	}
	Restores(t, dir, take, func(t *testing.T, o local.Options) { wantLines(t, finish(t, o), after) })
}

func writeLines(t *testing.T, path string, lines []string) {
	if err := os.WriteFile(path, []byte(strings.Join(slices.Sorted(slices.Values(lines)), "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func readLines(t *testing.T, path string) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func wantLines(t *testing.T, got, want []string) {
	t.Helper()
	missing := slices.Clone(want)
	for _, line := range got {
		if i := slices.Index(missing, line); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else {
			t.Errorf("unexpected result: %s", line)
		}
	}
	for _, line := range missing {
		t.Errorf("missing result: %s", line)
	}
}
