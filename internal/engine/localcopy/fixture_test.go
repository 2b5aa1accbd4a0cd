package localcopy

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// fixture is a job with one subtask, its storage and a local directory, in virtual time.
type fixture struct {
	*testing.T
	blobs   *countingBlobs
	dir     string
	lineage string
	uploads *snapshot.Uploads
	packer  *snapshot.Packer
	random  *rand.ChaCha8
	// id is that of the last checkpoint, and content holds all files by their path.
	id      int64
	content map[string][]byte
	// free is the free space of a disk of 1 GB.
	free atomic.Int64

	mu  sync.Mutex
	log strings.Builder
}

type countingBlobs struct {
	*storagetest.Faulty
	read atomic.Int64
}

func (b *countingBlobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	data, err := b.Faulty.GetRange(ctx, name, off, n)
	b.read.Add(int64(len(data)))
	return data, err
}

func withFixture(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, dir: t.TempDir(), random: rand.NewChaCha8([32]byte{}), content: map[string][]byte{}}
		f.blobs = &countingBlobs{Faulty: storagetest.NewFaulty(mem.New())}
		f.free.Store(1e9)
		f.beginLineage("first")
		test(f)
	})
}

// beginLineage empties the storage.
func (f *fixture) beginLineage(name string) {
	f.must(f.blobs.List(f.Context(), "", func(name string, _ int64) error { return f.blobs.Vanish(name) }))
	f.lineage, f.id = name, 0
	f.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: name, Attempt: 1, Stage: "op"}, nil)
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *fixture) wantLog(text string) {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !strings.Contains(f.log.String(), text) {
		f.Errorf("the log lacks %q:\n%s", text, &f.log)
	}
}

// open stands for the start of a process.
func (f *fixture) open() *Copy { return f.openJob("job") }

func (f *fixture) openJob(job string) *Copy {
	c := Open(f.Context(), Config{
		Dir: f.dir, Job: job, Blobs: f.blobs, Logger: slog.New(slog.NewTextHandler(f, nil)),
		space: func(string) space { return space{Free: f.free.Load(), Total: 1e9} },
	})
	f.Cleanup(func() {
		c.StopFollowing()
		c.Close(false)
	})
	return c
}

func dirOf(m *snapshot.Metadata) string { return snapshot.CheckpointDir("job", m.ID) }

func blobOf(m *snapshot.Metadata, i int) string { return path.Join(dirOf(m), m.Files[i].Stored()) }

// upload writes a new shared file of each size, or a file in the checkpoint's directory for a negative size. c may be
// nil.
func (f *fixture) upload(c *Copy, kept []snapshot.File, sizes ...int) *snapshot.Metadata {
	f.id++
	m := &snapshot.Metadata{Job: "job", Lineage: f.lineage, Attempt: 1, ID: f.id, Kind: snapshot.Checkpoint}
	local := c.BeginUpload(f.lineage, m.ID, dirOf(m))
	defer local.Close()
	up := f.uploads.Begin(m.ID, local.Through(f.blobs), dirOf(m), true)
	if f.packer != nil {
		up.PackWith(f.packer)
	}
	for _, file := range kept {
		up.Refer(file)
	}
	for _, size := range sizes {
		put := up.PutData
		if size < 0 {
			put, size = up.PutExclusive, -size
		}
		data := make([]byte, size)
		_, _ = f.random.Read(data)
		file, err := put(f.Context(), func(w io.Writer) error {
			_, err := w.Write(data)
			return err
		})
		f.must(err)
		f.content[path.Join(dirOf(m), file.Name)] = data
	}
	local.Done(up.Files(), up.Packed())
	f.must(snapshot.StorePacks(f.Context(), f.blobs, dirOf(m), up.Packed()))
	m.Files = up.Files()
	return m
}

// checkpoint is upload, followed by the completion and the work in the background.
func (f *fixture) checkpoint(c *Copy, kept []snapshot.File, sizes ...int) *snapshot.Metadata {
	m := f.upload(c, kept, sizes...)
	f.must(snapshot.Store(f.Context(), f.blobs, dirOf(m), m))
	c.Complete(m.ID)
	synctest.Wait()
	return m
}

// read compares all files of a checkpoint, in ranges of a random order. It returns the bytes that the storage has sent.
func (f *fixture) read(from storage.Blobs, m *snapshot.Metadata) int64 {
	f.Helper()
	const step = 50_000
	before := f.blobs.read.Load()
	for i, file := range m.Files {
		want := f.content[path.Join(dirOf(m), file.Name)]
		for _, n := range rand.New(f.random).Perm((len(want) + step - 1) / step) {
			part := want[n*step : min((n+1)*step, len(want))]
			got, err := from.GetRange(f.Context(), blobOf(m, i), file.Offset+int64(n*step), int64(len(part)))
			if err != nil || !bytes.Equal(got, part) {
				f.Fatalf("%s has other content at %d; error: %v", file.Name, n*step, err)
			}
		}
	}
	return f.blobs.read.Load() - before
}

// restore begins an attempt from a checkpoint, and checks how many bytes the storage sends for it.
func (f *fixture) restore(c *Copy, m *snapshot.Metadata, want int64) {
	f.Helper()
	from, _ := c.Reading(f.blobs, dirOf(m), m)
	c.BeginAttempt()
	if got := f.read(from, m); got != want {
		f.Errorf("the restore has read %d bytes from the storage, want %d", got, want)
	}
	synctest.Wait()
}

// files returns the local files of all processes.
func (f *fixture) files() []string {
	paths, err := filepath.Glob(filepath.Join(f.dir, "weir-copy-*", "[0-9a-f]*"))
	f.must(err)
	return paths
}

func (f *fixture) wantFiles(n int) {
	f.Helper()
	synctest.Wait()
	if paths := f.files(); len(paths) != n {
		f.Errorf("the directory has %d files, want %d: %v", len(paths), n, paths)
	}
}

// corrupt flips a bit in the original of a file. A second call flips it back.
func (f *fixture) corrupt(m *snapshot.Metadata, i int) {
	f.must(f.blobs.Corrupt(blobOf(m, i), func(data []byte) []byte {
		data[m.Files[i].Offset] ^= 1
		return data
	}))
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}
