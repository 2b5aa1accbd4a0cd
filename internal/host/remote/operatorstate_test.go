//go:build long && (linux || darwin)

package remote_test

import (
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
)

var writeGolden = flag.Bool("write-golden", false, "write the snapshots with list files if there are none")

// lookUpAndCount builds countAndSum behind a tableLookup. label is "log" or empty.
func (f *fixture) lookUpAndCount(in *feed, rows int64, label string) {
	f.job.Checkpoint.Incremental = true
	f.build(func(j *stream.Job) stream.Stream[record] {
		s := lookUpInTable(j, labeled(read(j, "in", in), label), rows)
		return stream.Union(count(s), sum(s))
	})
}

// suspendAfter runs the job in the embedded runner up to n counts, and returns its last checkpoint.
func (f *fixture) suspendAfter(in *feed, n int) (dir string, m *snapshot.Metadata) {
	in.release(int64(n))
	job, e := f.startEmbedded()
	e.awaitRows(counts, n)
	job.Suspend()
	e.finish()
	return f.newestCheckpoint()
}

func listFilesOf(m *snapshot.Metadata) []snapshot.File {
	return slices.DeleteFunc(slices.Clone(m.Files), func(f snapshot.File) bool { return !f.IsList() })
}

// wantLog verifies a snapshot, and checks that its operator list has each of the first n records once.
func (f *fixture) wantLog(blobs storage.Blobs, dir string, n int64) {
	f.Helper()
	report, err := savepoint.VerifyIn(f.ctx, blobs, dir, nil)
	f.must(err)
	s, err := savepoint.OpenIn(f.ctx, blobs, dir)
	f.must(err)
	var got, want []string
	for e, err := range s.Entries(f.ctx, "lookup", "log") {
		f.must(err)
		got = append(got, e.Value.(string))
	}
	for i := range n {
		want = append(want, rowOf(i))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) || len(report.Damage) > 0 {
		f.Errorf("%s has %d of %d rows, or other rows; damage: %q", dir, len(got), n, report.Damage)
	}
}

func TestBroadcastStateIsStoredOnceAndReadOnce(t *testing.T) {
	const rows, parallelism = 500, 16
	f, in := newFixture(t), newFeed(1000)
	f.job.Parallelism = parallelism
	f.lookUpAndCount(in, rows, "")
	_, m := f.suspendAfter(in, 250)
	table := listFilesOf(m)
	if len(table) != 1 || len(m.Outside) > 0 {
		t.Fatalf("one process has stored the table in %v", table)
	}

	meters := map[int]*meteredBucket{testhost.Master: {bucket: f.checkpoints}}
	for slot := range parallelism {
		meters[slot] = &meteredBucket{bucket: f.checkpoints}
	}
	f.inSlot = func(slot int, job *remote.Job) { job.Schemes = []storage.Scheme{meters[slot]} }
	f.job.Checkpoint.Interval, f.job.Checkpoint.Retained = time.Hour, 100
	e := f.start()
	e.checkpoint()
	e.checkpoint()
	if _, m = f.newestCheckpoint(); !slices.Equal(listFilesOf(m), table) {
		t.Errorf("the unchanged table is now in %v", listFilesOf(m))
	}
	if n := e.Traffic().ToMaster.Bytes; n > parallelism*table[0].Size/4 {
		t.Errorf("%d bytes have passed the master", n)
	}
	for slot, meter := range meters {
		if n := meter.read.Load(); n > table[0].Size*11/10 || slot == testhost.Master && n > 0 {
			t.Errorf("slot %d has read %d bytes for a table of %d", slot, n, table[0].Size)
		}
	}
	in.release(in.end)
	e.finish()
	f.wantCountsAndSums(in.end)
}

func TestLargeOperatorListSurvivesRescalingAndFailures(t *testing.T) {
	t.Parallel()
	for _, incremental := range []bool{false, true} {
		t.Run(fmt.Sprint("incremental ", incremental), func(t *testing.T) {
			f, in := newFixture(t), newFeed(1000)
			f.lookUpAndCount(in, 40, "log")
			f.job.Checkpoint.Incremental = incremental
			f.job.Graph.LocalCopyDir = t.TempDir()
			f.suspendAfter(in, 400)

			f.job.Parallelism, f.host.Restarts = 16, 1
			f.host.Inject = once(testhost.Released, 2, testhost.CutWorker)
			in.release(700)
			e := f.start()
			e.await("the restart", func() bool { return len(e.Failures()) > 0 })
			e.awaitRows(counts, 700)
			e.checkpoint()
			f.must(e.Request(frame.Stop, savepointURL))
			e.finish()
			f.wantLog(f.savepoints.blobs, "bucket/savepoint-weir", 700) // That storage has no shared files.

			f.job.Parallelism = 3
			dir, _ := f.suspendAfter(in, 900)
			f.wantLog(f.checkpoints.blobs, dir, 900)
			f.wantRows(counts, countsOf(900))
		})
	}
}

func TestCorruptListFileIsRefused(t *testing.T) {
	f, in := newFixture(t), newFeed(1000)
	f.lookUpAndCount(in, 40, "log")
	dir, m := f.suspendAfter(in, 250)
	if len(listFilesOf(m)) != 3 {
		t.Fatalf("the table and two lists are in %v", listFilesOf(m))
	}
	in.release(in.end)
	for _, list := range listFilesOf(m) {
		name := path.Join(dir, list.Name)
		f.flip(f.checkpoints.blobs, name)
		f.start().wantFailure(true, "start refused", path.Base(name), "checksum mismatch")
		_, e := f.startEmbedded()
		expect.Error(t, e.wait(), "start refused", path.Base(name), "checksum mismatch")
		_, err := savepoint.OpenIn(f.ctx, f.checkpoints.blobs, dir)
		expect.ErrorIs(t, err, savepoint.ErrDamaged)
		report, err := savepoint.VerifyIn(f.ctx, f.checkpoints.blobs, dir, nil)
		f.must(err)
		if len(report.Damage) != 1 || !strings.Contains(report.Damage[0], name) {
			t.Errorf("the damage of %s is %q", name, report.Damage)
		}
		f.flip(f.checkpoints.blobs, name)
	}
	f.start().finish()
	f.wantCountsAndSums(in.end)
}

func TestWorkersListSharedFilesOnlyIfOneIsMissing(t *testing.T) {
	f, in := newFixture(t), newFeed(1000)
	f.job.Parallelism = 16
	f.lookUpAndCount(in, 40, "")
	dir, m := f.suspendAfter(in, 250)
	workers := newBucket("chk")
	workers.blobs = f.checkpoints.blobs
	f.inSlot = func(slot int, job *remote.Job) {
		if slot != testhost.Master {
			job.Schemes = []storage.Scheme{workers}
		}
	}
	f.job.Checkpoint.Interval, f.job.Checkpoint.Retained = time.Hour, 100
	e := f.start()
	e.checkpoint()
	e.checkpoint()
	if n := workers.takeRequests()["list"]; n > 0 {
		t.Errorf("the workers have made %d listings", n)
	}

	for _, name := range m.SharedFiles(dir) {
		f.must(f.checkpoints.blobs.Delete(f.ctx, name))
	}
	e.checkpoint()
	dir, m = f.newestCheckpoint()
	f.must(snapshot.Verify(f.ctx, f.checkpoints.blobs, dir, m))
}

// regroup writes a copy of a checkpoint with another max parallelism.
func (f *fixture) regroup(dir string, groups int, to storage.Blobs, name string) {
	s, err := savepoint.OpenIn(f.ctx, f.checkpoints.blobs, dir)
	f.must(err)
	w := savepoint.From(s)
	f.must(w.SetMaxParallelism(groups))
	f.must(w.WriteIn(f.ctx, to, name))
}

// The first restart precedes all checkpoints, so it must find the savepoint and not the checkpoint with its identity.
func TestJobOutgrowsItsMaxParallelism(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"heap", "lsm"} {
		t.Run(backend, func(t *testing.T) {
			f, in := newFixture(t), newFeed(1000)
			f.job.LSM, f.job.LSMDir, f.job.LSMMemory = backend == "lsm", t.TempDir(), 1000
			f.job.MaxParallelism = 4
			f.lookUpAndCount(in, 40, "log")
			dir, _ := f.suspendAfter(in, 250)

			f.job.Parallelism, f.job.MaxParallelism, f.job.LSMMemory = 16, 0, 16<<20
			f.start().wantFailure(true, "parallelism 16 is above the max parallelism 4", "weir regroup")
			f.regroup(dir, 50, f.savepoints.blobs, "bucket/regrouped")
			f.job.Restore.Path, f.host.Restarts = "save://bucket/regrouped", 1
			f.host.Inject = once(testhost.Wanted, 1, testhost.CutWorker)
			e := f.start()
			e.await("the restart", func() bool { return len(e.Failures()) > 0 })
			in.release(in.end)
			e.finish()
			f.wantCountsAndSums(in.end)
		})
	}
}

// Each folder has a checkpoint with shared list files, and a regrouped savepoint. It is written once.
func TestGoldenListFiles(t *testing.T) {
	const stored = 50
	f, in := newFixture(t), newFeed(300)
	current := fmt.Sprint("testdata/metadata", snapshot.MetadataVersion)
	if _, err := os.Stat(current); err != nil && *writeGolden {
		f.job.Parallelism, f.job.MaxParallelism = 1, 4
		f.lookUpAndCount(in, 40, "log")
		dir, m := f.suspendAfter(in, stored)
		f.regroup(dir, 6, file.New(current), "regrouped")
		for _, part := range append(m.Files, snapshot.File{Name: snapshot.MetadataName}) {
			content, err := f.checkpoints.blobs.Get(f.ctx, path.Join(dir, part.Name))
			f.must(err)
			f.must(file.New(current).PutIfAbsent(f.ctx, path.Join("checkpoint", part.Name), content))
		}
	}
	all, err := filepath.Glob("testdata/metadata*")
	if err != nil || !slices.Contains(all, current) {
		t.Fatalf("%s is missing; write it with -write-golden", current)
	}
	for _, folder := range all {
		for _, name := range []string{"checkpoint", "regrouped"} {
			t.Run(folder+" "+name, func(t *testing.T) {
				f, in, copied := newFixture(t), newFeed(300).release(300), t.TempDir()
				f.must(os.CopyFS(copied, os.DirFS(folder)))
				f.wantLog(file.New(copied), name, stored)
				f.lookUpAndCount(in, 40, "log")
				f.job.Restore.Path = filepath.Join(copied, name)
				f.start().finish()
				f.wantRows(counts, countsOf(in.end)[stored:])
				f.wantRows(sums, sumsOf(in.end))
			})
		}
	}
}
