//go:build long && unix

package lsm

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/mem"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rewrite returns a function that changes the content of a file in place.
func rewrite(change func([]byte) []byte) func(path string) error {
	return func(path string) error {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, change(content), 0o600)
	}
}

// checkpointed is a store's newest checkpoint and the values that it must have.
type checkpointed struct {
	blobs  storage.Blobs
	id     int64
	stored *Stored
	files  []snapshot.File
	model  map[int64]int64
}

// attempt restores the checkpoint, and takes further checkpoints whose contents it verifies.
func (c *checkpointed) attempt(t *testing.T, d *Disk, checkpoints int) (err error) {
	const keys = 400
	var tier *Tier
	if c.stored == nil {
		tier = d.LazyTier("op")
	} else if tier, err = d.Reopen(t.Context(), "op", c.stored.Groups, []*Stored{c.stored}); err != nil {
		return err
	}
	n, err := tryNumbersOn(t, heap.Options{Tier: tier, Share: memory.NewBudget(8<<10, 1).Share(), Filled: c.stored != nil, Stored: tier.Stored()})
	if err != nil {
		tier.Close()
		return err
	}
	s := &modeled{n, tier, map[int64]int64{}}
	maps.Copy(s.model, c.model)
	defer func() {
		if p := recover(); p != nil {
			err = p.(error)
		}
		s.Close()
		s.check(s.pool.Close())
	}()
	uploads := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: c.id + 1, Stage: "op"}, c.files)
	for i := range checkpoints {
		c.id++
		if i%2 == 0 { // Otherwise the keys below stay in the cache and go to an overlay.
			s.verify(keys)
			s.set(keys-20*c.id, c.id)
		}
		s.set(10, c.id+1)
		if p := tier.parked; p != nil { // The shared database gets a table.
			p.shared.tier.dirty.Store(true)
			if err := p.shared.tier.flushAndWait(); err != nil {
				return err
			}
		}
		f, dir := s.Freeze(), snapshot.CheckpointDir("job", c.id)
		up := uploads.Begin(c.id, c.blobs, dir, true)
		native, err := f.StoreNative(t.Context(), up)
		f.Release()
		if err != nil {
			return err
		}
		up.Done()
		uploads.Complete(c.id)
		c.stored, c.files, c.model = s.wantStored(up, c.blobs, dir, native, s.model), up.Files(), maps.Clone(s.model)
	}
	return nil
}

// A file is damaged just before one of its uses, during a restore or later. Each checkpoint that succeeds is whole, and
// no error blames the snapshot.
func TestDamagedLocalFiles(t *testing.T) {
	damages := map[string]func(string) error{
		"removed":           os.Remove,
		"directory removed": func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
		"halved":            rewrite(func(b []byte) []byte { return b[:len(b)/2] }),
		"end replaced":      rewrite(func(b []byte) []byte { slices.Reverse(b[len(b)/2:]); return b }),
	}
	common := []string{`op/.*sst`, `op/MANIFEST`, `op/OPTIONS`, `captured.*sst`, `captured.*MANIFEST`, `-overlay|OVERLAY`, `load-`}
	for stores, kinds := range map[int][]string{1: common, manyStores: slices.Concat(common, []string{`-journal`, `shared/.*sst`})} {
		for _, kind := range kinds {
			for name, damage := range damages {
				t.Run(fmt.Sprintf("%d stores, %s, %s", stores, kind, name), func(t *testing.T) {
					use := int64(1)
					for damageAtUse(t, stores, regexp.MustCompile(kind), use, damage) {
						use *= 5
					}
					if use == 1 {
						t.Error("no such file is used")
					}
				})
			}
		}
	}
}

// damageAtUse reports whether the files of a kind were used that many times.
func damageAtUse(t *testing.T, stores int, kind *regexp.Regexp, use int64, damage func(string) error) bool {
	var left atomic.Int64
	root := filepath.Join(t.TempDir(), "local")
	fs := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		uses := []errorfs.OpKind{errorfs.OpOpen, errorfs.OpLink, errorfs.OpRename, errorfs.OpFileReadAt}
		if slices.Contains(uses, op.Kind) && kind.MatchString(strings.TrimPrefix(op.Path, root)) && left.Add(-1) == 0 {
			_ = damage(op.Path) // A compaction may be removing or adding files.
		}
		return nil
	}))
	c := &checkpointed{blobs: mem.New()}
	attempt := func(checkpoints int) error {
		d, err := Open(Options{Dir: root, FS: noSyncFS{fs}, Memory: 1 << 20, Stores: stores, Incremental: true, Logger: slog.New(slog.DiscardHandler)})
		must(t, err)
		return errors.Join(c.attempt(t, d, checkpoints), d.Close())
	}
	must(t, attempt(2))
	left.Store(use)
	err := attempt(3)
	if errors.Is(err, snapshot.ErrChecksum) || errors.Is(err, snapshot.ErrMalformed) || errors.Is(err, snapshot.ErrTruncated) {
		t.Errorf("use %d: the error blames the snapshot: %v", use, err)
	}
	if err != nil && !errors.Is(err, errUnsafeDir) {
		t.Errorf("use %d: the error has no remedy: %v", use, err)
	}
	return left.Load() <= 0
}

// Pebble compares the size of each table with its manifest when it opens a database.
func TestTableIsShortenedBeforeItsDatabaseOpens(t *testing.T) {
	c := &checkpointed{blobs: mem.New()}
	d := open(t, Options{Dir: t.TempDir(), FS: noSyncFS{vfs.Default}, Incremental: true})
	must(t, errors.Join(c.attempt(t, d, 2), d.Close()))
	fs := errorfs.Wrap(noSyncFS{vfs.Default}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpLock {
			return nil
		}
		tables, err := filepath.Glob(filepath.Join(filepath.Dir(op.Path), "*.sst"))
		for _, path := range tables {
			err = errors.Join(err, os.Truncate(path, 100))
		}
		return err
	}))
	d = open(t, Options{Dir: t.TempDir(), FS: fs, Incremental: true})
	if err := errors.Join(c.attempt(t, d, 1), d.Close()); !errors.Is(err, errUnsafeDir) {
		t.Errorf("the error has no remedy: %v", err)
	}
}

// The checkpoint directory is on the same file system, where a hard link would pass the damage on.
func TestLocalFilesAreNotTheStoredFiles(t *testing.T) {
	c := &checkpointed{blobs: file.New(t.TempDir())}
	d := open(t, Options{Dir: t.TempDir(), FS: errorfs.Wrap(noSyncFS{vfs.Default}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpRemoveAll || !strings.HasSuffix(op.Path, "-op") {
			return nil
		}
		tables, err := filepath.Glob(filepath.Join(op.Path, "*.sst"))
		for _, path := range tables {
			err = errors.Join(err, os.Truncate(path, 0))
		}
		return err
	})), Incremental: true})
	for range 3 {
		must(t, c.attempt(t, d, 1))
	}
	must(t, d.Close())
}

// oneRow returns a tier with one table, and the path of that table.
func oneRow(t *testing.T, d *Disk, row string) (*Tier, string) {
	tier, err := d.Tier("op")
	must(t, err)
	c := tier.Change()
	must(t, errors.Join(c.Put(append(groupKey(1), "12345"...), []byte(row)), c.Commit(), tier.flushAndWait()))
	tables, err := filepath.Glob(filepath.Join(tier.dir, "*.sst"))
	must(t, err)
	return tier, tables[0]
}

func TestTableIsReplacedByAValidTableOfTheSameSize(t *testing.T) {
	d := open(t, Options{Dir: t.TempDir()})
	mine, to := oneRow(t, d, "mine")
	other, from := oneRow(t, d, "else")
	content, err := os.ReadFile(from)
	must(t, errors.Join(err, os.WriteFile(to, content, 0o600)))
	err = mine.Scan(nil, func(_, row []byte) error { t.Errorf("the tier has the row %q", row); return nil })
	if err == nil {
		t.Error("the read succeeds")
	}
	mine.Close()
	other.Close()
	must(t, d.Close())
}

func TestUploadOfAnotherFileWithTheSameNameIsNotReused(t *testing.T) {
	blobs, uploads := mem.New(), snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil)
	d := parkingDisk(t, vfs.NewMem(), 16<<20)
	var earlier []snapshot.NativeFile
	for id := int64(1); id <= 2; id++ {
		s := newModeled(t, d.LazyTier("op"), heap.Options{Share: memory.NewBudget(8<<10, 1).Share(), Stored: earlier})
		s.set(1000, 7*id)
		f, dir := s.Freeze(), snapshot.CheckpointDir("job", id)
		up := uploads.Begin(id, blobs, dir, true)
		native, err := f.StoreNative(t.Context(), up)
		f.Release()
		must(t, err)
		up.Done()
		uploads.Complete(id)
		s.wantStored(up, blobs, dir, native, s.model)
		earlier = native.Files
	}
}

func TestSnapshotWithAWrongOrMissingTableIsCorrupt(t *testing.T) {
	d, blobs, groups := open(t, Options{Dir: t.TempDir()}), mem.New(), keygroup.Range{First: 0, Last: 3}
	store := func(id int64, row string) *Stored {
		tier, _ := oneRow(t, d, row)
		defer tier.Close()
		return storeFiles(t, tier, blobs, id, groups)
	}
	s, other := store(1, "row"), store(2, strings.Repeat("row", 100))
	manifest := s.Files[1]
	for _, files := range [][]StoredFile{{other.Files[0], manifest}, {manifest}} {
		s.Files = files
		_, err := d.Reopen(t.Context(), "op", groups, []*Stored{s})
		if !errors.Is(err, snapshot.ErrMalformed) || !strings.Contains(err.Error(), "is corrupt") {
			t.Errorf("with %d files: error %v", len(files), err)
		}
	}
	must(t, d.Close())
}

// Pebble replaces a large manifest during a flush, on its own goroutine, where a panic would end the process.
func TestManifestCannotBeReplaced(t *testing.T) {
	for _, prefix := range []string{manifestPrefix, manifestMarkerPrefix} {
		var gone atomic.Bool
		d, tier := faulty(t, func(op errorfs.Op) error {
			if gone.Load() && op.Kind == errorfs.OpCreate && strings.HasPrefix(filepath.Base(op.Path), prefix) {
				return syscall.ENOENT
			}
			return nil
		})
		gone.Store(true)
		var err error
		for i := 0; err == nil && i < 100; i++ { // The manifest has the first and the last key of each table.
			c := tier.Change()
			err = errors.Join(c.Put(fmt.Appendf(groupKey(1), "%30000d", i), []byte("row")), c.Commit(), tier.flushAndWait())
		}
		if !errors.Is(err, syscall.ENOENT) {
			t.Errorf("%s: error %v", prefix, err)
		}
		tier.Close()
		must(t, d.Close())
	}
}

func TestDirectoryIsRemovedWhileADatabaseOpens(t *testing.T) {
	d, tier := faulty(t, func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".log") {
			return syscall.ENOENT
		}
		return nil
	})
	if err := put(tier, 0); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("error %v", err)
	}
	tier.Close()
	must(t, d.Close())
}

func TestCompactionOfAShortenedTableFailsTheTier(t *testing.T) {
	d, tier := faulty(t, func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && isTable(op.Path) {
			return io.EOF
		}
		return nil
	})
	var err error
	for i := 0; err == nil && i < 10; i++ {
		err = errors.Join(put(tier, 0), tier.flushAndWait())
	}
	<-tier.health.ended
	if err := put(tier, 0); !errors.Is(err, errUnsafeDir) {
		t.Errorf("error %v", err)
	}
	tier.Close()
	must(t, d.Close())
}

func TestCompactionOnAFullDiskIsLoggedAndRetried(t *testing.T) {
	var log strings.Builder
	h := newHealth()
	h.listener(slog.New(slog.NewTextHandler(&log, nil))).BackgroundError(syscall.ENOSPC)
	if h.err() != nil || !strings.Contains(log.String(), syscall.ENOSPC.Error()) {
		t.Errorf("the tier has the error %v, and the log %q", h.err(), &log)
	}
}
