//go:build long && (linux || darwin)

package remote_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// notes is the number of keys of a job with 4 MB of state. Each key has two records.
const notes = 1000

// noter stores a note for each key, and emits the records whose note it has found.
type noter struct{ note state.Value[string] }

func (n *noter) Process(ctx *stream.Ctx[int64, record], r record) error {
	want := make([]byte, 4000)
	_, _ = rand.NewChaCha8([32]byte{byte(r.Index % notes), byte(r.Index % notes >> 8)}).Read(want)
	got, err := n.note.Get()
	if err != nil {
		return err
	}
	r.Label = "new"
	if got == string(want) {
		r.Label = "found"
	}
	ctx.Emit(r)
	return n.note.Set(string(want))
}

// stopWithNotes runs such a job through the first record of each key, and returns the directory of its last checkpoint.
func (f *fixture) stopWithNotes(in *feed) (dir string, m *snapshot.Metadata) {
	f.build(func(j *stream.Job) stream.Stream[record] {
		keyed := stream.KeyBy(read(j, "in", in), func(r record) int64 { return r.Index % notes })
		return stream.Process(keyed, "note",
			func(r *state.Registry) *noter { return &noter{state.ValueIn[string](r, "note")} })
	})
	in.release(notes)
	job, e := f.startEmbedded()
	e.awaitRows("new", notes)
	job.Suspend()
	e.finish()
	return f.newestCheckpoint()
}

func (f *fixture) newestCheckpoint() (dir string, newest *snapshot.Metadata) {
	f.must(f.checkpoints.blobs.List(f.ctx, "", func(name string, _ int64) error {
		if path.Base(name) != snapshot.MetadataName {
			return nil
		}
		m, err := snapshot.Load(f.ctx, f.checkpoints.blobs, name)
		if err == nil && (newest == nil || m.ID > newest.ID) {
			dir, newest = path.Dir(name), m
		}
		return err
	}))
	return dir, newest
}

// meteredBucket counts the bytes of ranges, in which only data files are read.
type meteredBucket struct {
	*bucket
	read atomic.Int64
}

func (b *meteredBucket) Open(ctx context.Context, u *url.URL) (storage.Blobs, error) {
	blobs, err := b.bucket.Open(ctx, u)
	return meteredFolder{blobs, &b.read}, err
}

type meteredFolder struct {
	storage.Blobs
	read *atomic.Int64
}

func (f meteredFolder) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if off > 0 || n > 1 { // A later checkpoint reads the first byte of a file to see whether it exists.
		f.read.Add(n)
	}
	return f.Blobs.GetRange(ctx, name, off, n)
}

func TestRestoreReadsEachByteOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cluster, fromLSM, toLSM bool
		parallelism             int
	}{
		{false, false, false, 3}, {false, true, true, 2}, {false, true, true, 3}, {false, false, true, 2},
		{false, true, false, 2}, {true, false, false, 2}, {true, true, true, 2}, {true, true, true, 1},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			f, in := newFixture(t), newFeed(2*notes)
			f.job.LSM, f.job.LSMDir, f.job.LSMMemory = c.fromLSM, t.TempDir(), 1<<20
			_, m := f.stopWithNotes(in)
			var size int64
			for _, file := range m.Files {
				size += file.Size
			}

			workers, master := &meteredBucket{bucket: f.checkpoints}, &meteredBucket{bucket: f.checkpoints}
			f.job.LSM, f.job.Parallelism, f.job.Schemes = c.toLSM, c.parallelism, []storage.Scheme{workers}
			f.inSlot = func(slot int, job *remote.Job) {
				if slot == testhost.Master {
					job.Schemes = []storage.Scheme{master}
				}
			}
			var e *execution
			if c.cluster {
				e = f.start()
			} else {
				_, e = f.startEmbedded()
			}
			in.release(notes + 100)
			e.awaitRows("found", 100)
			e.await("the download was deleted", func() bool {
				left, _ := filepath.Glob(filepath.Join(f.job.LSMDir, "*", "download-*"))
				return len(left) == 0
			})
			in.release(in.end)
			e.finish()
			f.wantRows("found", records(in.end)[notes:])
			if workers.read.Load() != size || master.read.Load() != 0 {
				t.Errorf("of %d bytes, the workers have read %d and the master %d", size, workers.read.Load(), master.read.Load())
			}
		})
	}
}

// flip changes one bit in the middle of a blob. A second call undoes that.
func (f *fixture) flip(blobs storage.Blobs, name string) {
	content, err := blobs.Get(f.ctx, name)
	f.must(err)
	content = slices.Clone(content)
	content[len(content)/2] ^= 1
	f.must(blobs.Delete(f.ctx, name))
	f.must(blobs.PutIfAbsent(f.ctx, name, content))
}

func TestCorruptionThatAWorkerFindsConsumesNoRequest(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(250)
	f.countAndSum(in)
	e := f.start()
	e.awaitRows(counts, 250)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()
	const dir = "bucket/savepoint-weir"
	m, err := snapshot.Load(f.ctx, f.savepoints.blobs, dir)
	f.must(err)

	// This job drops the windows, whose files must be verified all the same.
	f.build(func(j *stream.Job) stream.Stream[record] { return count(read(j, "in", in)) })
	f.job.Checkpoint.Dir, f.job.Parallelism = "chk://bucket/other", 3
	f.job.Restore = remote.Restore{Path: savepointURL, AllowNonRestoredState: true}
	in.release(in.end)
	for _, file := range m.Files {
		f.flip(f.savepoints.blobs, path.Join(dir, file.Name))
		f.start().wantFailure(true, "start refused", file.Name, "checksum mismatch")
		f.flip(f.savepoints.blobs, path.Join(dir, file.Name))
	}
	f.wantRows(counts, countsOf(250))
	f.start().finish()
	f.wantRows(counts, countsOf(in.end))
}

func TestCorruptCheckpointIsRefusedWithAnExactlyOnceSink(t *testing.T) {
	f := newFixture(t)
	dir, m := f.stopWithNotes(newFeed(2 * notes))
	f.flip(f.checkpoints.blobs, path.Join(dir, m.Files[0].Name))
	f.start().wantFailure(true, "start refused", m.Files[0].Name, "checksum mismatch")
}

// laxDatabase is a database that does not promise to publish each record once.
type laxDatabase struct{ *database }

func (laxDatabase) Delivery() connector.Delivery { return connector.AtLeastOnce }

func TestCorruptionThatAWorkerFindsLeadsToTheFallback(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(250)
	f.build(func(j *stream.Job) stream.Stream[record] { return count(read(j, "in", in)) })
	job, e := f.startEmbedded()
	e.awaitRows(counts, 250)
	job.Suspend()
	e.finish()
	dir, m := f.newestCheckpoint()
	f.flip(f.checkpoints.blobs, path.Join(dir, m.Files[0].Name))

	j := stream.NewJob("test")
	stream.To(count(read(j, "in", in.release(in.end))), "out", laxDatabase{f.out})
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	f.must(err)
	defer log.Close()
	f.job.Logger = slog.New(slog.NewTextHandler(log, nil))
	f.job.Graph, err = j.Build()
	f.must(err)
	f.start().finish()
	f.wantRows(counts, countsOf(in.end))
	if text, _ := os.ReadFile(log.Name()); !strings.Contains(string(text), "falling back to the previous one") {
		t.Errorf("the log lacks the fallback:\n%s", text)
	}
}

func TestCheckpointThatAWorkerDoesNotSeeIsNotCalledCorrupt(t *testing.T) {
	f := newFixture(t)
	f.stopWithNotes(newFeed(2 * notes))
	f.inSlot = func(slot int, job *remote.Job) {
		if slot == 1 {
			job.Schemes = []storage.Scheme{newBucket("chk")}
		}
	}
	f.start().wantFailure(true, "the checkpoint directory chk://bucket/jobs is not shared")
}
