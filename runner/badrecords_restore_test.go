//go:build long

package runner

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// oddJob is a job that fails on odd numbers. It runs in a synctest bubble.
type oddJob struct {
	*testing.T
	checkpoints string
	in          *streamtest.Source[int]
}

func (o oddJob) build(j *stream.Job) {
	stream.To(stream.Map(o.in.Stream(j, "numbers"), refuseOdd), "out", connector.Discard[int]())
}

func (o oddJob) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// run starts the job and waits until it has read its input and n. dir is "" for no key.
func (o oddJob) run(dir string, n int, opts ...Option) *Handle {
	o.Helper()
	opts = append(opts, WithOption("execution.checkpointing.dir", o.checkpoints), WithOption("execution.checkpointing.interval", "24 h"),
		WithOption("execution.checkpointing.min-pause", "24 h"), WithOption("restart-strategy.type", "none"))
	if dir != "" {
		opts = append(opts, WithOption("bad-records.map-2.dir", dir))
	}
	h, err := Start(o.Context(), "odd", o.build, opts...)
	o.must(err)
	o.Cleanup(func() { <-h.Done() })
	o.must(h.WaitRunning(o.Context()))
	o.in.Push(n)
	synctest.Wait()
	return h
}

// crashBeforeCommit ends the job with a complete checkpoint whose file in dir is still staged.
func (o oddJob) crashBeforeCommit(h *Handle, dir string) {
	o.Helper()
	staged, _ := filepath.Glob(filepath.Join(dir, "_weir/*/*/*.weir-data"))
	if len(staged) != 1 {
		o.Fatalf("staged files: %v", staged)
	}
	obstacle := filepath.Join(dir, "part-"+strings.TrimSuffix(filepath.Base(staged[0])[1:], ".weir-data")+".jsonl")
	o.must(os.WriteFile(obstacle, nil, 0o600))
	_, _ = h.Checkpoint(o.Context()) // The job may fail before it answers.
	if err := h.Wait(); err == nil || !strings.Contains(err.Error(), "never overwrites") {
		o.Fatalf("the commit: %v", err)
	}
	o.must(os.Remove(obstacle))
	wantSetAside(o.T, dir)
}

func TestBadRecordsKeyChangesAfterACrash(t *testing.T) {
	for name, then := range map[string]func(o oddJob, dir, other string){
		"rescaled": func(o oddJob, dir, _ string) {
			o.must(o.run(dir, 3, WithParallelism(3)).Stop(o.Context()))
			wantSetAside(o.T, dir, 1, 3)
		},
		"at least once": func(o oddJob, dir, _ string) {
			o.must(o.run(dir, 3, WithOption("execution.checkpointing.mode", "at-least-once")).Stop(o.Context()))
			wantSetAside(o.T, dir, 1, 3)
		},
		"changed": func(o oddJob, dir, other string) {
			o.must(o.run(other, 3).Stop(o.Context()))
			wantSetAside(o.T, dir, 1)
			wantSetAside(o.T, other, 3)
		},
		"moved": func(o oddJob, dir, other string) {
			o.must(os.Rename(dir, other))
			o.must(o.run(other, 3).Stop(o.Context()))
			wantSetAside(o.T, other, 1, 3)
		},
		"removed": func(o oddJob, dir, _ string) {
			snapshots, _ := filepath.Glob(filepath.Join(o.checkpoints, "odd/chk-*"))
			if h := newHarness(o.build, nil); h.run([]string{"check", "-s", snapshots[len(snapshots)-1]}) != exitDone {
				o.Errorf("check: %s%s", &h.out, &h.err)
			}
			o.must(o.run("", 4).Stop(o.Context()))
			o.must(o.run("", 6).Stop(o.Context()))
			wantSetAside(o.T, dir, 1)
		},
		"savepoint": func(o oddJob, dir, other string) {
			path, err := o.run(dir, 3).StopWithSavepoint(o.Context(), other)
			o.must(err)
			wantSetAside(o.T, dir, 1, 3)
			o.must(os.RemoveAll(dir))
			o.checkpoints = o.TempDir()
			o.must(o.run("", 4, WithRestore(path)).Stop(o.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, root := oddJob{t, t.TempDir(), streamtest.NewSource[int](t)}, t.TempDir()
				dir := filepath.Join(root, "first")
				o.must(o.run("", 2).Stop(t.Context()))
				o.crashBeforeCommit(o.run(dir, 1, WithParallelism(1)), dir)
				then(o, dir, filepath.Join(root, "second"))
			})
		})
	}
}
