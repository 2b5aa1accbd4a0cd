package recovery

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// pruneJob is a job whose checkpoints a test writes.
type pruneJob struct {
	*testing.T
	blobs   storage.Blobs
	attempt *Attempt
}

// newPruneJob returns a job with the checkpoints 1 and 2. They have the shared file 0 in common, and each has one of
// its own.
func newPruneJob(t *testing.T) *pruneJob {
	j := &pruneJob{T: t, blobs: file.New(t.TempDir())}
	j.start(StartOptions{})
	j.publish(1, nil, 0, 1)
	j.publish(2, nil, 0, 2)
	return j
}

func (j *pruneJob) path(id int64) string {
	return path.Join(j.blobs.String(), snapshot.CheckpointDir("job", id))
}

func (j *pruneJob) tryStart(o StartOptions) (err error) {
	o.Job, o.Blobs, o.OpenPath = "job", j.blobs, OpenLocal
	j.attempt, err = Start(j.Context(), o)
	return err
}

func (j *pruneJob) start(o StartOptions) { expect.NoError(j, j.tryStart(o)) }

// publish stores a checkpoint that refers to shared files of the first attempt.
func (j *pruneJob) publish(id int64, operators []snapshot.Operator, shared ...int64) {
	a, dir := j.attempt, snapshot.CheckpointDir("job", id)
	m := &snapshot.Metadata{Job: "job", Lineage: a.Lineage, Attempt: a.Number, ID: id, Kind: snapshot.Checkpoint,
		Operators: operators}
	for _, n := range shared {
		f, err := putFile(j.Context(), j.blobs, dir, snapshot.SharedName(a.Lineage, 1, "count", 0, n))
		expect.NoError(j, err)
		m.Files = append(m.Files, f)
	}
	expect.NoError(j, snapshot.Store(j.Context(), j.blobs, dir, m))
}

func (j *pruneJob) prune(beforeEach func()) (Pruned, error) {
	return Prune(j.Context(), InspectOptions{Job: "job", Blobs: j.blobs, OpenPath: OpenLocal},
		func(string) (string, error) {
			beforeEach()
			return "", nil
		})
}

// wantPruned prunes, and compares the remaining checkpoints, the number of shared files, and a part of each reason.
func (j *pruneJob) wantPruned(checkpoints string, shared int, reasons ...string) {
	j.Helper()
	result, err := j.prune(func() {})
	expect.NoError(j, err)
	listed, err := ListJob(j.Context(), j.blobs, "job")
	expect.NoError(j, err)
	got := fmt.Sprint(sortedKeys(listed.Checkpoints))
	if got != checkpoints || len(listed.shared) != shared || len(result.Kept) != len(reasons) {
		j.Fatalf("%+v leaves %s and %q, want %s and %d shared files", result, got, listed.shared, checkpoints, shared)
	}
	for i, kept := range result.Kept {
		if !strings.Contains(kept.Reason, reasons[i]) {
			j.Errorf("kept %+v, want the reason %q", kept, reasons[i])
		}
	}
}

func TestPruneKeepsTheWayBackUntilTheNextCheckpoint(t *testing.T) {
	j := newPruneJob(t)
	j.wantPruned("[1 2]", 3)
	j.start(StartOptions{RestorePath: j.path(2)})
	j.wantPruned("[1 2]", 3, "no checkpoint since", "resumes from it")
	j.publish(3, nil)
	j.wantPruned("[3]", 0)
	j.start(StartOptions{RestorePath: j.path(2)}) // A supervisor repeats the flag.

	j.start(StartOptions{Fresh: true})
	j.wantPruned("[3]", 0, "no checkpoint since")
	j.publish(4, nil)
	j.wantPruned("[4]", 0)
}

func TestPruneKeepsPendingOutputWithItsSharedFiles(t *testing.T) {
	j := newPruneJob(t)
	j.publish(3, []snapshot.Operator{{ID: "out",
		Committables: []snapshot.Committable{{Checkpoint: 3, Data: []byte("t")}}}}, 0)
	j.start(StartOptions{RestorePath: j.path(1), Rewind: true})
	j.publish(4, nil)
	j.wantPruned("[3 4]", 1, "not known to be committed")
}

func TestPruneLeavesSharedFilesToAJobThatMayReuseThem(t *testing.T) {
	for stopped, shared := range map[bool]int{false: 3, true: 2} {
		j := newPruneJob(t)
		j.start(StartOptions{RestorePath: j.path(1), Claim: true})
		j.publish(3, nil, 0)
		if stopped {
			last := &Ref{Lineage: j.attempt.Lineage, Attempt: 2, ID: 3, Path: "job/chk-3"}
			expect.NoError(t, j.attempt.RecordEnd(t.Context(), StoppedRecord, last, Stopped))
		}
		j.wantPruned("[1 3]", shared)
	}
}

func TestPruneKeepsWhatARepairMayNeed(t *testing.T) {
	j := newPruneJob(t)
	j.start(StartOptions{Fresh: true})
	j.publish(3, nil)
	rewriteBlob(t, j.blobs, "job/chk-3/_metadata", flipLastBit)
	j.wantPruned("[1 2 3]", 3, "a repair", "a repair")
	j.publish(4, nil)
	j.wantPruned("[3 4]", 3) // The unreadable checkpoint may refer to any shared file.
}

func TestPruneYieldsToAStart(t *testing.T) {
	j := newPruneJob(t)
	j.start(StartOptions{Fresh: true})
	j.publish(3, nil)
	interrupted := errors.New("interrupted before the restored record")
	prepare := func(context.Context, *Attempt) (map[string]stage.Committer, error) { return nil, interrupted }
	_, err := j.prune(func() {
		expect.ErrorIs(t, j.tryStart(StartOptions{RestorePath: j.path(1), Prepare: prepare}), interrupted)
	})
	expect.Error(t, err, "attempt 3 has started meanwhile")
	j.wantPruned("[1 3]", 2, "may be restoring it")
}
