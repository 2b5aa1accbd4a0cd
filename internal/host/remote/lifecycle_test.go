//go:build long

package remote_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
)

const savepointURL = "save://bucket/savepoint-weir"

func TestEndOfInputCommitsWithoutPeriodicCheckpoints(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(1000)
	f.countAndSum(in)
	f.job.Checkpoint.Interval = 0
	f.start().finish()
	f.wantCountsAndSums(in.end)
	f.start().finish() // The ledger knows that the job has finished.
	f.wantCountsAndSums(in.end)
}

func TestSavepointStopAndResume(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(250)
	f.countAndSum(in)
	e := f.start()
	e.awaitRows(counts, 250)
	f.must(e.Request(frame.Savepoint, savepointURL))
	f.wantIntact(storage.Sub(f.savepoints.blobs, "bucket"), "savepoint-weir")

	in.release(550)
	e.awaitRows(counts, 550)
	e.awaitRows(sums, 5*keys)
	stopped := filepath.Join(t.TempDir(), "stop-weir")
	f.must(e.Request(frame.Stop, stopped))
	e.finish()
	f.wantRows(sums, sumsOf(500))

	// The restart must not restore the savepoint again.
	f.host.JobID = "second"
	f.host.Savepoint = stopped
	f.host.Restarts = 1
	f.host.Inject = once(testhost.Released, 2, testhost.CutWorker)
	in.release(750)
	e = f.start()
	e.await("the restart", func() bool { return len(e.Failures()) > 0 })
	in.release(in.end)
	e.finish()
	f.wantCountsAndSums(in.end)
}

func TestPublishFromSurvivesAStop(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(250)
	f.countAndSum(in)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	f.must(err)
	defer log.Close()
	f.job.Logger, f.job.Graph.Reprocess.PublishFrom = slog.New(slog.NewTextHandler(log, nil)), new(int64(500))
	e := f.start()
	e.checkpoint()
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()
	if text, _ := os.ReadFile(log.Name()); !bytes.Contains(text, []byte("published up to 1970-01-01T00:00:00.5Z")) {
		t.Errorf("the log lacks the report of the stop:\n%s", text)
	}

	f.countAndSum(in.release(in.end))
	f.host.JobID = "second"
	f.start().finish()
	f.wantRows(sums, slices.DeleteFunc(sumsOf(in.end), func(r record) bool { return r.Index < 500 }))
}

func TestDrainFiresAllWindows(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(550)
	f.countAndSum(in)
	e := f.start()
	e.awaitRows(counts, 550)
	f.must(e.Request(frame.Drain, savepointURL))
	e.finish()
	f.wantCountsAndSums(550)
}

func TestSavepointWithdrawsAWaitingCheckpoint(t *testing.T) {
	t.Parallel()
	for name, purpose := range map[string]frame.Purpose{"savepoint": frame.Savepoint, "stop": frame.Stop, "drain": frame.Drain} {
		t.Run(name, func(t *testing.T) {
			f, in := newFixture(t), newFeed(1000)
			f.countAndSum(in)
			var wanted, offered atomic.Bool
			f.host.Inject = func(e testhost.Event) testhost.Fault {
				if e.Point == testhost.Offered {
					offered.Store(true)
				} else if e.Point == testhost.Wanted && !offered.Load() {
					wanted.Store(true)
					return testhost.Deny
				}
				return testhost.None
			}
			e := f.start()
			e.await("a checkpoint waits", wanted.Load)
			f.must(e.Request(purpose, savepointURL))
			in.release(in.end)
			e.finish()
			if purpose == frame.Drain {
				f.wantCountsAndSums(0)
				return
			}
			f.start().finish()
			f.wantCountsAndSums(in.end)
		})
	}
}

func TestRefusedSavepointLeavesTheJobRunning(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(500)
	f.countAndSum(in)
	// The worker of slot 1 has a storage of its own behind local://.
	shared := newBucket("local")
	f.inSlot = func(slot int, job *remote.Job) {
		local := shared
		if slot == 1 {
			local = newBucket("local")
		}
		job.Schemes = []storage.Scheme{f.checkpoints, f.savepoints, local}
	}
	e := f.start()
	e.awaitRows(counts, 500)
	f.must(e.Request(frame.Savepoint, savepointURL))
	for _, purpose := range []frame.Purpose{frame.Savepoint, frame.Stop, frame.Drain} {
		expect.Error(t, e.Request(purpose, "local://bucket/savepoint"), "the savepoint directory local://bucket", "is not shared")
		expect.Error(t, e.Request(purpose, "unknown://bucket/savepoint"), "unknown")
		expect.Error(t, e.Request(purpose, savepointURL), "savepoint-weir", "is not empty")
	}
	f.must(shared.blobs.List(f.ctx, "", func(name string, _ int64) error {
		t.Errorf("the file %s is left", name)
		return nil
	}))
	f.wantIntact(storage.Sub(f.savepoints.blobs, "bucket"), "savepoint-weir")
	in.release(in.end)
	e.finish()
	f.wantCountsAndSums(in.end)
}

// startEmbedded runs the job in the embedded runner.
func (f *fixture) startEmbedded() (*local.Job, *execution) {
	f.Helper()
	j := f.job
	o := local.Options{Parallelism: j.Parallelism, Checkpoint: j.Checkpoint, RestorePath: j.Restore.Path, Schemes: j.Schemes, Logger: j.Logger}
	o.MaxParallelism = j.MaxParallelism
	if j.LSM {
		o.StateBackend = local.LSM
		o.LSMDir = j.LSMDir
		o.LSMMemory = j.LSMMemory
	}
	job, err := local.New(j.Graph, o)
	f.must(err)
	return job, f.background(job.Run)
}

// Each run has a checkpoint directory of its own, so only the savepoints carry the state.
func TestStateMovesBetweenTheEmbeddedRunnerAndTheHost(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"heap", "lsm"} {
		t.Run(backend, func(t *testing.T) {
			f, in := newFixture(t), newFeed(1000).release(250)
			f.countAndSum(in)
			f.job.LSM, f.job.LSMDir, f.job.LSMMemory = backend == "lsm", t.TempDir(), 1000
			job, e := f.startEmbedded()
			e.awaitRows(counts, 250)
			path, err := job.StopWithSavepoint(f.ctx, "save://bucket/embedded")
			f.must(err)
			e.finish()
			for _, step := range []struct {
				name                 string
				parallelism, records int
			}{{"three", 3, 550}, {"one", 1, 750}} {
				f.job.Parallelism = step.parallelism
				f.job.Restore.Path = path
				f.job.Checkpoint.Dir = "chk://bucket/" + step.name
				in.release(int64(step.records))
				e = f.start()
				e.awaitRows(counts, step.records)
				path = "save://bucket/" + step.name
				f.must(e.Request(frame.Stop, path))
				e.finish()
			}
			f.job.Parallelism = 2
			f.job.Restore.Path = path
			f.job.Checkpoint.Dir = "chk://bucket/last"
			in.release(in.end)
			_, e = f.startEmbedded()
			e.finish()
			f.wantCountsAndSums(in.end)
		})
	}
}

func TestRestoreIsRefusedBesideTheClustersSavepoint(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(250)
	f.countAndSum(in)
	e := f.start()
	e.checkpoint()
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()

	f.job.Restore.Path = "save://bucket/other"
	f.host.JobID, f.host.Savepoint = "second", savepointURL
	in.release(in.end)
	f.start().wantFailure(true, "the job has -s save://bucket/other, but the cluster restores a savepoint", "remove them")
	f.job.Restore.Path = ""
	f.start().finish()
	f.wantCountsAndSums(in.end)
}

func TestRewindAppliesOnceForEachNumber(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(0)
	f.countAndSum(in)
	e := f.start()
	e.checkpoint()
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()
	in.release(in.end)
	run := func(id string, r remote.Restore) *execution {
		f.host.JobID, f.job.Restore = id, r
		return f.start()
	}
	run("second", remote.Restore{}).finish()

	rewind := remote.Restore{Path: savepointURL, Rewind: true}
	run("third", rewind).finish()
	run("fourth", rewind).finish()
	f.wantRows(counts, slices.Repeat(countsOf(in.end), 2))
	rewind.Nth = 2
	run("fifth", rewind).finish()
	f.wantRows(counts, slices.Repeat(countsOf(in.end), 3))
}

// The Kubernetes operator upgrades a job through savepoints, and keeps its arguments.
func TestSecondFreshIsNotIgnored(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(250)
	f.countAndSum(in)
	deploy := func(id string, fresh bool) {
		f.host.JobID, f.job.Restore.Fresh = id, fresh
		e := f.start()
		e.checkpoint()
		f.host.Savepoint = filepath.Join(t.TempDir(), "stop-weir")
		f.must(e.Request(frame.Stop, f.host.Savepoint))
		e.finish()
	}
	deploy("first", true)
	deploy("second", true)
	deploy("third", true)
	in.release(in.end / 2)
	deploy("fourth", false)

	f.host.JobID, f.job.Restore.Fresh = "fifth", true
	f.start().wantFailure(true, "the cluster restores a savepoint", "pass --fresh=2 to a new Flink job without a savepoint")
	f.host.Savepoint = ""
	f.start().wantFailure(true, "started without them", "pass --fresh=2")
	before := len(f.out.labeled(counts))
	f.job.Restore.Nth = 2
	in.release(in.end)
	f.start().finish()
	if got, want := len(f.out.labeled(counts))-before, len(countsOf(in.end)); got != want {
		t.Errorf("--fresh=2 has published %d rows, want %d", got, want)
	}
}
