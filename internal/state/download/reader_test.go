//go:build linux || darwin

package download

import (
	"bytes"
	"context"
	"hash/crc32"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/localdisk"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const (
	fileBytes  = 2<<20 + 77
	totalBytes = 2 * fileBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type countedBlobs struct {
	storage.Blobs
	read atomic.Int64
}

func (b *countedBlobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	b.read.Add(n)
	return b.Blobs.GetRange(ctx, name, off, n)
}

// fixture is a reader with a snapshot of a table and another file.
type fixture struct {
	*testing.T
	reader   *Reader
	snapshot Snapshot
	blobs    *countedBlobs
	content  map[string][]byte
	free     int64
	log      bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, blobs: &countedBlobs{Blobs: mem.New()}, content: map[string][]byte{}, free: 1 << 40}
	native, random := &snapshot.Native{}, rand.NewChaCha8([32]byte{})
	m := &snapshot.Metadata{Operators: []snapshot.Operator{{Subtasks: []snapshot.Subtask{{Native: native}}}}}
	for _, name := range []string{"000001.sst", "OVERLAY"} {
		content := make([]byte, fileBytes)
		_, _ = random.Read(content)
		f.content["chk-1/"+name] = content
		expect.NoError(t, f.blobs.PutIfAbsent(t.Context(), "chk-1/"+name, content))
		m.Files = append(m.Files, snapshot.File{Name: name, Size: fileBytes, CRC: crc32.Checksum(content, castagnoli)})
		native.Files = append(native.Files, snapshot.NativeFile{Local: name, File: name})
	}
	dir, log := t.TempDir(), slog.New(slog.NewTextHandler(&f.log, nil))
	f.snapshot = Snapshot{Blobs: f.blobs, Dir: "chk-1", Meta: m}
	f.reader = NewReader(dir, lsm.NewDownloads(dir, log), log)
	f.reader.spaceOf = func(string) (localdisk.Space, error) { return localdisk.Space{Free: f.free}, nil }
	t.Cleanup(func() {
		f.reader.Release()
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("left: %v, %v", left, err)
		}
	})
	return f
}

func (f *fixture) download() error {
	return f.reader.Download(f.Context(), f.snapshot, f.snapshot.Meta.Files)
}

// wantContent reads all files in pieces that are not aligned to blocks.
func (f *fixture) wantContent() {
	f.Helper()
	blobs := f.reader.Open(f.blobs, "chk-1")
	for name, want := range f.content {
		for off, n := int64(0), int64(1); off < fileBytes; off, n = off+n, min(3*n, fileBytes-off-n) {
			got, err := blobs.GetRange(f.Context(), name, off, n)
			if err != nil || !bytes.Equal(got, want[off:off+n]) {
				f.Fatalf("%s: %d bytes at %d are wrong: %v", name, n, off, err)
			}
		}
	}
}

func (f *fixture) table() string {
	names, err := filepath.Glob(filepath.Join(f.reader.dir, "*", "download-*"))
	if len(names) != 1 {
		f.Fatalf("tables: %v, %v", names, err)
	}
	return names[0]
}

func TestEachByteIsReadOnce(t *testing.T) {
	f := newFixture(t)
	expect.NoError(t, f.download())
	expect.NoError(t, f.download())
	f.wantContent()
	if got := f.blobs.read.Load(); got != totalBytes {
		t.Errorf("read %d bytes of %d: %s", got, totalBytes, &f.log)
	}
	f.reader.Release()
	f.wantContent()
}

func TestTheLocalDiskCostsOnlyTime(t *testing.T) {
	for name, c := range map[string]struct {
		before, after func(*fixture)
		cause         string
	}{
		"no directory": {before: func(f *fixture) { f.reader.dir = os.DevNull }, cause: "not a directory"},
		"small disk":   {before: func(f *fixture) { f.free = totalBytes }, cause: "bytes are free"},
		"disk fills":   {after: func(f *fixture) { f.free = totalBytes / 4 }, cause: "bytes are free"},
		"table removed": {
			after: func(f *fixture) { expect.NoError(f.T, os.Remove(f.table())) }, cause: "no such file",
		},
		"table shortened": {
			after: func(f *fixture) { expect.NoError(f.T, os.Truncate(f.table(), 1<<20)) }, cause: "is shorter",
		},
		"file altered": {
			after: func(f *fixture) {
				_, err := f.reader.kept.Load().temp.WriteAt([]byte("altered"), 1<<20)
				expect.NoError(f.T, err)
			},
			cause: "has changed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			if c.before != nil {
				c.before(f)
			}
			expect.NoError(t, f.download())
			if c.after != nil {
				c.after(f)
			}
			f.wantContent()
			if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, c.cause) {
				t.Errorf("the log is %q, want one line with %q", log, c.cause)
			}
		})
	}
}

func TestALargeDownloadStaysOutOfMemory(t *testing.T) {
	f := newFixture(t)
	f.reader.spaceOf = func(string) (localdisk.Space, error) {
		return localdisk.Space{Free: f.free, InMemory: true}, nil
	}
	f.snapshot.Meta.Files[1].Size = maxInMemory
	expect.ErrorIs(t, f.download(), snapshot.ErrTruncated)
	if !strings.Contains(f.log.String(), "is in memory") {
		t.Errorf("the log is %q", &f.log)
	}
}

func TestACorruptFileIsNotKept(t *testing.T) {
	for i := range 2 {
		f := newFixture(t)
		f.snapshot.Meta.Files[i].CRC++
		expect.ErrorIs(t, f.download(), snapshot.ErrChecksum)
		expect.ErrorIs(t, f.download(), snapshot.ErrChecksum)
	}
}

func TestAnotherSnapshotWithTheSameFilesIsVerifiedAgain(t *testing.T) {
	f := newFixture(t)
	expect.NoError(t, f.download())
	f.snapshot.Dir = "chk-2"
	expect.ErrorIs(t, f.download(), storage.ErrNotFound)
}

// slowTables takes a minute for each write.
type slowTables struct{ Tables }

func (s slowTables) Create(snapshot.File) (io.WriteCloser, error) { return unclosed{s}, nil }

func (slowTables) Write(p []byte) (int, error) {
	backoff.Sleep(context.Background(), time.Minute)
	return len(p), nil
}

func TestASlowDiskDoesNotHoldBackPendingTransactions(t *testing.T) {
	for pending, want := range map[bool]time.Duration{false: 3 * time.Minute, true: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f, began := newFixture(t), time.Now()
			f.reader.tables, f.snapshot.Pending = slowTables{f.reader.tables}, pending
			expect.NoError(t, f.download())
			if got := time.Since(began); got != want {
				t.Errorf("pending = %t: took %v, want %v", pending, got, want)
			}
		})
	}
}
