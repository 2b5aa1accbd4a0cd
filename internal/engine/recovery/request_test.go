package recovery

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// mustRestore starts the job, and fails unless it restores the snapshot id. 0 means empty state.
func (j *lossJob) mustRestore(id int64, o StartOptions) {
	j.Helper()
	var log bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	j.mustStart(o)
	var got int64
	if j.a.Restored != nil {
		got = j.a.Restored.ID
	}
	if got != id {
		j.Fatalf("the attempt restores %d, want %d", got, id)
	}
	if j.a.starter.repeats != 0 && !strings.Contains(log.String(), `level=INFO msg="resuming`) {
		j.Errorf("the log does not report that the flags were not applied: %s", &log)
	}
}

// copyTo copies the checkpoint id to dir as a savepoint. The copies of different edits differ in their content.
func (j *lossJob) copyTo(dir string, id, edit int64) string {
	j.Helper()
	m, err := snapshot.Load(j.Context(), j.blobs, snapshot.CheckpointDir("job", id))
	expect.NoError(j.T, err)
	m.Kind, m.Triggered = snapshot.Savepoint, edit
	expect.NoError(j.T, DeleteDirectory(j.Context(), j.blobs, dir))
	expect.NoError(j.T, snapshot.Store(j.Context(), j.blobs, dir, m))
	return "memory:/" + dir
}

func (j *lossJob) finish() {
	j.Helper()
	expect.NoError(j.T, j.a.RecordEnd(j.Context(), StoppedRecord, &Ref{Lineage: j.a.Lineage, Attempt: j.a.Number, ID: j.a.NextID}, Finished))
}

func TestRewindIsRepeatedOnlyByASupervisor(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.publish(2, nil)
	one := j.copyTo("one", 1, 0)
	j.mustRestore(1, StartOptions{RestorePath: one, Rewind: true})
	j.publish(3, nil)
	for _, path := range []string{one, one + "/_metadata", j.copyTo("copy", 1, 0), one} {
		j.mustRestore(3, StartOptions{RestorePath: path, Rewind: true})
	}
	j.mustRestore(3, StartOptions{})
	wantRefusal(t, j.start(StartOptions{RestorePath: one, Rewind: true}), "started without them", "pass -s memory:/one --rewind=2")
	again := StartOptions{RestorePath: one, Rewind: true, Nth: 2}
	j.mustRestore(1, again)
	j.publish(4, nil)
	expect.NoError(t, DeleteDirectory(t.Context(), j.blobs, "one"))
	j.mustRestore(4, again)
	wantRefusal(t, j.start(StartOptions{RestorePath: one, Rewind: true}), "--rewind=3")
}

func TestSecondFreshIsNotIgnored(t *testing.T) {
	j := newLossJob(t)
	j.mustRestore(0, StartOptions{Fresh: true})
	j.publish(1, nil)
	j.mustRestore(1, StartOptions{Fresh: true})
	j.mustRestore(1, StartOptions{})
	for range 2 { // A refused start does not count as one that has carried the flag.
		wantRefusal(t, j.start(StartOptions{Fresh: true}), "attempt 2 has already applied --fresh", "pass --fresh=2", "remove them")
	}
	j.mustRestore(1, StartOptions{})
	j.mustRestore(0, StartOptions{Fresh: true, Nth: 2})
}

func TestSecondEditIsNotIgnored(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.mustRestore(1, StartOptions{RestorePath: j.copyTo("edited", 1, 1)})
	// The job has made no progress, so another edit at the same path rolls nothing back.
	j.mustRestore(1, StartOptions{RestorePath: j.copyTo("edited", 1, 2)})
	if j.a.Restored.Triggered != 2 || !j.a.from.explicit {
		t.Errorf("the attempt has restored edit %d", j.a.Restored.Triggered)
	}
	j.publish(2, nil)
	wantRefusal(t, j.start(StartOptions{RestorePath: j.copyTo("other", 1, 3)}), "Add --rewind")
	wantRefusal(t, j.start(StartOptions{RestorePath: j.copyTo("edited", 1, 3)}), "holds another snapshot", "pass -s memory:/edited --rewind")
	j.mustRestore(1, StartOptions{RestorePath: "memory:/edited", Rewind: true})
	j.publish(3, nil)
	j.mustRestore(1, StartOptions{RestorePath: j.copyTo("other", 1, 4), Rewind: true})
}

// A restart has no flags. Earlier releases recorded none for it, and a summary omits the start before it.
func TestRestartsCarryTheRequest(t *testing.T) {
	for _, earlierRelease := range []bool{false, true} {
		j := newLossJob(t)
		j.mustStart(StartOptions{Fresh: true, Process: "a"})
		j.publish(1, nil)
		j.mustStart(StartOptions{Fresh: true, Process: "b"})
		for range 5 {
			j.mustStart(StartOptions{Process: "b", After: j.a.Number, SummaryEvery: 1})
		}
		if earlierRelease {
			j.removeRequestsOfRestarts()
		}
		j.mustRestore(1, StartOptions{Fresh: true, Process: "c", SummaryEvery: 1})
		// A cluster keeps its job id when the user removes the flag.
		j.mustStart(StartOptions{Process: "c"})
		wantRefusal(t, j.start(StartOptions{Fresh: true, Process: "c"}), "--fresh=2")
	}
}

func (j *lossJob) removeRequestsOfRestarts() {
	j.Helper()
	for name, data := range contents(j.T, j.blobs) {
		if path.Base(name) == SummaryName {
			expect.NoError(j.T, j.blobs.Delete(j.Context(), name))
		}
		r, err := ParseRecord([]byte(data))
		if err != nil || r.Kind != RestoredRecord || r.Attempt <= 3 {
			continue
		}
		r.Request = nil
		encoded, err := r.encode()
		expect.NoError(j.T, err)
		expect.NoError(j.T, j.blobs.Delete(j.Context(), name))
		expect.NoError(j.T, j.blobs.PutIfAbsent(j.Context(), name, encoded))
	}
}

func waitingSince(attempt int64) *Standby { return &Standby{Waited: true, Since: attempt} }

// A rolling update adds the flag, and a second one removes it. Old and new replicas take over in turn.
func TestRollingUpdateWithFresh(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.mustRestore(0, StartOptions{Fresh: true, Standby: waitingSince(1)})
	j.publish(2, nil)
	j.mustRestore(2, StartOptions{Standby: waitingSince(1)})
	j.mustRestore(2, StartOptions{Fresh: true, Standby: waitingSince(3)})

	j.mustRestore(2, StartOptions{Standby: waitingSince(4)})
	j.mustRestore(2, StartOptions{Fresh: true, Standby: waitingSince(4)})
	j.mustRestore(2, StartOptions{Standby: waitingSince(4)})
	wantRefusal(t, j.start(StartOptions{Fresh: true, Standby: waitingSince(7)}), "--fresh=2")
	j.mustRestore(0, StartOptions{Fresh: true, Nth: 2, Standby: waitingSince(7)})
}

func TestFreshAfterTheJobHasFinished(t *testing.T) {
	j := newLossJob(t)
	j.mustStart(StartOptions{Fresh: true})
	j.finish()
	if err := j.start(StartOptions{Fresh: true, Standby: waitingSince(2)}); !errors.Is(err, ErrFinished) {
		t.Errorf("a replica that takes over gets %v, want ErrFinished", err)
	}
	wantRefusal(t, j.start(StartOptions{Fresh: true, Standby: &Standby{}}), "that run has ended", "--fresh=2")
	j.mustRestore(0, StartOptions{Fresh: true, Nth: 2, Standby: &Standby{}})
	j.finish()
	j.mustRestore(0, StartOptions{Fresh: true, Nth: 2})
}

func TestAdviceNamesTheNextNumber(t *testing.T) {
	j := newLossJob(t)
	j.mustStart(StartOptions{Fresh: true})
	j.publish(1, nil)
	incompatible := func(context.Context, *Attempt) (map[string]stage.Committer, error) {
		return nil, errors.New("the key type has changed: start with --fresh")
	}
	expect.Error(t, j.start(StartOptions{Fresh: true, Prepare: incompatible}), "the key type", "pass --fresh=2")
}

// The flags offered for a snapshot that was already restored once do work.
func TestFlagsToRestoreTheSameSnapshotAgain(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.publish(2, nil)
	for n, want := range []string{"--rewind", "--rewind=2", "--rewind=3"} {
		got := j.inspect(false).Snapshots[0].Restore
		if got != "-s memory:/job/chk-1 "+want {
			t.Fatalf("offered by %q, want %q", got, want)
		}
		j.mustStart(StartOptions{RestorePath: "memory:/job/chk-1", Rewind: true, Nth: n + 1})
		if j.a.Restored.ID != 1 {
			t.Fatalf("%s begins from %d", got, j.a.Restored.ID)
		}
		j.publish(int64(3+n), nil)
	}
}
