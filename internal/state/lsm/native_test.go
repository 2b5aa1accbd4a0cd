package lsm

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/state"
)

// captured captures the current files of a tier.
func captured(tier *Tier) (heap.TierFiles, error) {
	files := tier.Files()
	if err := files.Capture(); err != nil {
		return nil, errors.Join(err, files.Close())
	}
	return files, nil
}

// storeFiles stores the current files of a tier in the directory of a snapshot.
func storeFiles(t *testing.T, tier *Tier, blobs storage.Blobs, id int64, groups keygroup.Range) *Stored {
	t.Helper()
	files, err := captured(tier)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	up := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: id, Stage: "op"}, nil).Begin(id, blobs, snapshot.CheckpointDir("job", id), true)
	n := &snapshot.Native{Format: files.Format(nil)}
	stored := map[string]snapshot.File{}
	for _, f := range files.List() {
		r, err := files.Open(f.Name)
		if err != nil {
			t.Fatal(err)
		}
		s, err := up.Put(t.Context(), copyOf(r))
		if err != nil {
			t.Fatal(err)
		}
		stored[s.Name] = s
		n.Files = append(n.Files, snapshot.NativeFile{Local: f.Name, File: s.Name})
	}
	s, err := NewStored(blobs, snapshot.CheckpointDir("job", id), n, stored, groups)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func rowsOf(t *testing.T, tier *Tier) (keys []string) {
	t.Helper()
	err := tier.Scan(nil, func(key, _ []byte) error { keys = append(keys, string(key)); return nil })
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// A database can be stored and opened again and again, empty or not, also if
// nothing changes in between.
func TestReopenedDatabaseCanBeStoredAgain(t *testing.T) {
	for _, put := range []bool{false, true} {
		d := open(t, Options{Dir: t.TempDir()})
		blobs := mem.New()
		groups := keygroup.Range{First: 0, Last: 3}
		tier, err := d.Tier("op")
		if err != nil {
			t.Fatal(err)
		}
		want := 0
		if put {
			want = 1
			c := tier.Change()
			if err := c.Put(append(groupKey(2), "12345"...), []byte("row")); err != nil {
				t.Fatal(err)
			}
			if err := c.Commit(); err != nil {
				t.Fatal(err)
			}
		}
		for id := int64(1); id < 4; id++ {
			s := storeFiles(t, tier, blobs, id, groups)
			tier.Close()
			if tier, err = d.Reopen(context.Background(), "op", groups, []*Stored{s}); err != nil {
				t.Fatal(err)
			}
			if rows := rowsOf(t, tier); len(rows) != want {
				t.Fatalf("after %d times the rows are %q, want %d", id, rows, want)
			}
		}
		tier.Close()
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}

func copyOf(r io.ReadCloser) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return errors.Join(err, r.Close())
	}
}

// numbered returns a store with state for the given number of keys, and its tier.
func numbered(t *testing.T, keys int64) (*heap.Store[int64], *Tier) {
	t.Helper()
	pool, cur := memory.NewPool(0), &entry.Cursor{}
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
	n := state.ValueIn[int64](reg, "n")
	o := heap.Options{Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: 4, Range: keygroup.Range{First: 0, Last: 3}, Pool: pool}
	incremental("small", 1<<20).Prepare(t, &o)
	s, err := heap.New[int64](o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); pool.Close() })
	eachKey(s, 0, keys, func(k int64) {
		if err := n.Set(k); err != nil {
			t.Fatal(err)
		}
	})
	return s, o.Tier.(*Tier)
}

// Savepoints have their own files, which no checkpoint may refer to. After any number of
// savepoints, the next checkpoint still reuses the files of the previous checkpoint.
func TestCheckpointsReuseFilesAcrossSavepoints(t *testing.T) {
	s, _ := numbered(t, 1000)
	blobs, uploads := mem.New(), snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil)
	store := func(id int64, share bool) (tables int) {
		f := s.Freeze()
		defer f.Release()
		up := uploads.Begin(id, blobs, snapshot.CheckpointDir("job", id), share)
		stored, err := f.StoreNative(t.Context(), up)
		if err != nil {
			t.Fatal(err)
		}
		up.Done()
		for _, f := range stored.Files {
			if _, known := up.Usable(f.File); isTable(f.Local) && !known {
				tables++
			}
		}
		return tables
	}
	if n := store(1, true); n != 1 {
		t.Fatalf("the first checkpoint stores %d tables, want 1", n)
	}
	uploads.Complete(1)
	for id := range int64(20) {
		store(2+id, false)
	}
	if n := store(100, true); n != 0 {
		t.Errorf("a checkpoint without changes stores %d tables again", n)
	}
}
