//go:build long

package remote_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

// After a failover, the cluster knows of earlier attempts only through its own checkpoint.
func TestRestartWithoutTheLedgerIsRefused(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]testhost.Fault{"restart": testhost.CutMaster, "failover": testhost.Supersede} {
		t.Run(name, func(t *testing.T) {
			f, in := newFixture(t), newFeed(400).release(200)
			f.build(func(j *stream.Job) stream.Stream[record] { return count(read(j, "in", in)) })
			dir := filepath.Join(t.TempDir(), "checkpoints")
			f.job.Checkpoint.Dir = dir
			f.job.Checkpoint.Interval = 0
			f.host.Restarts = 3
			var armed atomic.Bool
			f.host.Inject = func(e testhost.Event) testhost.Fault {
				if e.Attempt > 1 {
					in.release(in.end)
				}
				if e.Point == testhost.Offered && armed.CompareAndSwap(true, false) {
					return fault
				}
				return testhost.None
			}
			e := f.start()
			e.await("200 rows", func() bool {
				e.checkpoint()
				return len(f.out.labeled(counts)) >= 200
			})
			f.must(os.Rename(dir, dir+".away"))
			armed.Store(true)
			if err := e.Request(frame.Checkpoint, ""); err == nil {
				t.Error("the checkpoint has completed without its master")
			}
			e.wantFailure(true, "starting from scratch would duplicate output")
			if rows := len(f.out.labeled(counts)); rows != 200 {
				t.Errorf("%d rows are committed, want 200", rows)
			}
		})
	}
}

func TestRestoreCommitsThePendingOutputOfALostLedger(t *testing.T) {
	f, in := newFixture(t), newFeed(400).release(200)
	f.countAndSum(in)
	f.job.Checkpoint.Dir = t.TempDir()
	f.job.Checkpoint.Interval = 0
	e := f.start()
	e.await("a committed row", func() bool {
		e.checkpoint()
		return len(f.out.labeled(counts)) > 0
	})
	f.must(os.RemoveAll(filepath.Join(f.job.Checkpoint.Dir, "test", "ledger")))
	in.release(in.end) // The final snapshot holds the rest of the output, and cannot complete.
	expect.Error(t, e.wait(), "lifecycle rule", "-s PATH")

	listed, err := recovery.ListJob(t.Context(), file.New(f.job.Checkpoint.Dir), "test")
	f.must(err)
	newest := slices.Max(slices.Collect(maps.Keys(listed.Checkpoints)))
	f.host.JobID = "second"
	f.job.Restore.Path = filepath.Join(f.job.Checkpoint.Dir, snapshot.CheckpointDir("test", newest))
	f.start().finish()
	f.wantCountsAndSums(in.end)
}

func TestCheckpointOfAnotherJobNeedsItsLedger(t *testing.T) {
	f, in := newFixture(t), newFeed(100).release(100)
	f.countAndSum(in)
	f.host.Checkpointed = 3
	f.start().wantFailure(true, "the cluster restores a checkpoint of attempt 3")
	f.job.Restore.Fresh = true
	f.start().finish()
	f.wantCountsAndSums(in.end)
}

// The cluster fails over after the job has finished, and before the cluster knows that.
func TestFreshIsNotRepeatedAfterAFailover(t *testing.T) {
	f, in := newFixture(t), newFeed(100).release(100)
	f.countAndSum(in)
	f.job.Restore.Fresh, f.job.Checkpoint.Interval = true, 0
	f.start().finish()
	f.start().finish()
	f.wantCountsAndSums(in.end)
}

func TestFinishedJobIsRefusedWithOtherInput(t *testing.T) {
	f, in := newFixture(t), newFeed(100).release(100)
	f.countAndSum(in)
	f.job.Restore.Fresh = true
	f.start().finish()
	f.build(func(j *stream.Job) stream.Stream[record] { return count(read(j, "other", in)) })
	f.job.Restore.Fresh = false
	f.start().wantFailure(true, `source "other": it is new`, "pass --fresh=2")
	f.job.Restore.Fresh, f.job.Restore.Nth = true, 2
	f.start().finish()
	f.wantRows(counts, append(countsOf(in.end), countsOf(in.end)...))
}

func TestMasterRemovesStaleFiles(t *testing.T) {
	f, in := newFixture(t), newFeed(100).release(50)
	f.countAndSum(in)
	f.job.Checkpoint.Dir = t.TempDir()
	stale, old := filepath.Join(f.job.Checkpoint.Dir, "test", "shared", ".tmp-deadbeef0123456789abcdef"), time.Now().Add(-72*time.Hour)
	f.must(os.MkdirAll(filepath.Dir(stale), 0o700))
	f.must(os.WriteFile(stale, []byte("x"), 0o600))
	f.must(os.Chtimes(stale, old, old))
	e := f.start()
	e.await("the file of a killed worker is removed", func() bool {
		_, err := os.Stat(stale)
		return os.IsNotExist(err)
	})
	in.release(in.end)
	e.finish()
}
