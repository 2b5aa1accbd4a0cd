//go:build long

package local_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

var errPoison = errors.New("poison record")

// failsAtGate has two pipelines. One has keyed state and takes part in snapshots. The
// other holds up barriers until the gate opens, and then fails with errPoison.
func failsAtGate(g *jobtest.Gate) func(*stream.Job) {
	return func(j *stream.Job) {
		countJob(collect.New[string](), script(records("a", "b"), hold(jobtest.NewGate())))(j)
		failing := stream.TryMap(jobtest.Script(j, "other", records("x")...), func(string) (string, error) {
			g.Wait()
			return "", errPoison
		})
		stream.To(failing, "nowhere", collect.New[string]())
	}
}

// snapshotFiles lists the files in the storages, without the ledger.
func snapshotFiles(t *testing.T, storages ...storage.Blobs) (names []string) {
	t.Helper()
	for _, b := range storages {
		err := b.List(t.Context(), "", func(name string, _ int64) error {
			names = append(names, name)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, "test/ledger/") })
}

func TestInterruptedSnapshotReportsTheCauseAndLeavesNoFiles(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(r *run, dir string) error{
		"checkpoint": func(r *run, _ string) error { _, err := r.job.Checkpoint(r.ctx); return err },
		"savepoint":  func(r *run, dir string) error { _, err := r.job.Savepoint(r.ctx, dir); return err },
		"stop":       func(r *run, dir string) error { _, err := r.job.StopWithSavepoint(r.ctx, dir); return err },
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			gate := jobtest.NewGate()
			blobs := mem.New()
			dir := t.TempDir()
			r := launch(t, checkpoint.Memory, local.Options{Storage: blobs}, failsAtGate(gate))
			synctest.Wait()
			answer := make(chan error)
			go func() { answer <- take(r, dir) }()
			synctest.Wait()
			if len(snapshotFiles(t, blobs, file.New(dir))) == 0 {
				t.Error("the snapshot has written no file")
			}
			gate.Open()
			if err := <-answer; !errors.Is(err, errPoison) {
				t.Errorf("the request ended with %v", err)
			}
			if err := r.result(); !errors.Is(err, errPoison) {
				t.Errorf("the job ended with %v", err)
			}
			want(t, "files left", snapshotFiles(t, blobs, file.New(dir)))
			if all := r.job.History().Snapshots; len(all) != 1 || all[0].State != local.SnapshotFailed || !strings.Contains(all[0].Failure, errPoison.Error()) {
				t.Errorf("history %+v", all)
			}
		})
	}
}

func TestInterruptedSuspendReportsTheCause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		gate := jobtest.NewGate()
		o := local.Options{Restart: checkpoint.FixedDelay{Attempts: 9, Delay: ms}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		r := launch(t, checkpoint.Memory, o, failsAtGate(gate))
		synctest.Wait()
		r.job.Suspend()
		synctest.Wait()
		gate.Open()
		r.end()
		if e := r.events[len(r.events)-1]; e.Kind != local.Suspended || !errors.Is(e.Err, errPoison) {
			t.Errorf("the last event is %+v", e)
		}
		if text := log.String(); !strings.Contains(text, "failed while it was stopping") || strings.Contains(text, "restarting") {
			t.Errorf("log:\n%s", text)
		}
	})
}

// The files are deleted even though a blocked task keeps the attempt from ending. The blocked task
// is logged.
func TestCheckpointThatTimesOutFailsTheJobAndLeavesNoFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		gate, blobs := jobtest.NewGate(), mem.New()
		o := local.Options{Storage: blobs, Checkpoint: checkpoint.Options{Timeout: 5 * time.Second}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		r := launch(t, checkpoint.Memory, o, failsAtGate(gate))
		synctest.Wait()
		_, err := r.job.Checkpoint(r.ctx)
		expect.Error(t, err, "timed out")
		elapse(40 * time.Second)
		want(t, "files left", snapshotFiles(t, blobs))
		if text := log.String(); !strings.Contains(text, "cannot continue until its code returns") || !strings.Contains(text, "task other/0 to end") {
			t.Errorf("log:\n%s", text)
		}
		gate.Open()
		err = r.result()
		expect.Error(t, err, "other/0", "back-pressure", "execution.checkpointing.timeout")
		if strings.Contains(err.Error(), "tolerable-failed-checkpoints") {
			t.Errorf("wrong advice: %v", err)
		}
	})
}

func TestRestoreOfWindowsLogsNothingAboutLateRecords(t *testing.T) {
	t.Parallel()
	var log syncBuffer
	gate := jobtest.NewGate()
	build := tumbling(collect.New[string](), script(records("a"), []jobtest.Item[string]{jobtest.WM[string](5)}, hold(gate)))
	o := local.Options{Parallelism: 3, Storage: mem.New(), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	r := launch(t, checkpoint.Memory, o, build)
	r.reach(gate)
	r.suspend()
	gate.Open()
	launch(t, checkpoint.Memory, o, build).end()
	if text := log.String(); strings.Contains(text, " late") {
		t.Errorf("log:\n%s", text)
	}
}

// A failure that the coordinator finds is logged even if a commit ignores its context.
func TestBlockedCommitDoesNotHideAFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		blocked := &failingCommits{Sink: collect.NewExactlyOnce[string](), gate: jobtest.NewGate()}
		failing := &failingCommits{Sink: collect.NewExactlyOnce[string]()}
		failing.fail.Store(true)
		r := launch(t, checkpoint.Memory, local.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(j *stream.Job) {
			in := jobtest.Script(j, "in", records("a")...)
			stream.To(in, "blocked", blocked)
			stream.To(in, "failing", failing)
		})
		elapse(10 * time.Second)
		if text := log.String(); !strings.Contains(text, "cannot continue until its code returns") || !strings.Contains(text, "no commits today") {
			t.Errorf("log:\n%s", text)
		}
		blocked.gate.Open()
		expect.Error(t, r.result(), "no commits today")
	})
}
