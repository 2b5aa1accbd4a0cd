//go:build long

package lsm

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered/memtree"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/state"
)

func parkingDisk(t *testing.T, fs vfs.FS, bytes int64) *Disk {
	t.Helper()
	d, err := Open(Options{Dir: "state", FS: fs, Memory: bytes, Stores: manyStores, Incremental: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// modeled is a store with the values that it should have.
type modeled struct {
	*numbers
	tier  *Tier
	model map[int64]int64
}

func newModeled(t *testing.T, tier *Tier, o heap.Options) *modeled {
	o.Tier, o.Incremental = tier, true
	s := &modeled{numbersOn(t, o), tier, map[int64]int64{}}
	t.Cleanup(func() {
		s.Close()
		s.check(s.pool.Close())
	})
	return s
}

// set changes the first keys, and deletes some of them.
func (s *modeled) set(keys, salt int64) {
	eachKey(s.Store, 0, keys, func(k int64) {
		if (k+salt)%7 == 0 {
			delete(s.model, k)
			s.check(s.n.Clear())
			return
		}
		s.model[k] = k + salt
		s.check(s.n.Set(k + salt))
	})
}

func (s *modeled) verify(keys int64) {
	eachKey(s.Store, 0, keys, func(k int64) {
		if got, err := s.n.Get(); got != s.model[k] || err != nil {
			s.t.Fatalf("key %d holds %d, want %d; error %v", k, got, s.model[k], err)
		}
	})
}

func TestLittleStateNeedsNoDatabase(t *testing.T) {
	d := parkingDisk(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpRemoveAll {
			t.Errorf("%s is accessed", op.Path)
		}
		return nil
	})), 16<<20)
	d.budget.Withhold(16 << 20)
	s := newModeled(t, d.LazyTier("op"), heap.Options{Share: d.Share()})
	s.set(500, 1)
	s.Core().Cache().ReturnMemory()
	f := s.Freeze()
	defer f.Release()
	if !f.IsInMemory() {
		t.Error("the snapshot needs the tier")
	}
}

func TestIdleStoreReturnsMemory(t *testing.T) {
	const budget, keys = 1 << 20, 20_000
	d, b := parkingDisk(t, vfs.NewMem(), 16<<20), memory.NewBudget(budget, 100)
	s := newModeled(t, d.LazyTier("op"), heap.Options{Share: b.Share()})
	s.set(keys, 1)
	s.set(keys, 2)
	before := s.pool.InUse()
	for range 15 {
		b.Share().Add(budget / 16)
	}
	s.Core().Cache().ReturnMemory()
	if after := s.pool.InUse(); before < budget/2 || after > budget/16 {
		t.Errorf("of %d bytes, the store takes %d alone and %d as one of 16", budget, before, after)
	}
	s.verify(keys)
}

// Stores with the same keys share a database through snapshots, restores, and the growth of one of them.
func TestParkedDatabases(t *testing.T) {
	const keys = 1000
	d, blobs := parkingDisk(t, vfs.NewMem(), 16<<20), mem.New()
	d.maxParked = 128 << 10
	tiny := func() *memory.Share { return memory.NewBudget(8<<10, 1).Share() }
	other, s := newModeled(t, d.LazyTier("other"), heap.Options{Share: tiny()}), newModeled(t, d.LazyTier("op"), heap.Options{Share: tiny()})
	uploads, id := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil), int64(0)
	store := func() *Stored {
		id++
		f, dir := s.Freeze(), snapshot.CheckpointDir("job", id)
		defer f.Release()
		up := uploads.Begin(id, blobs, dir, true)
		native, err := f.StoreNative(t.Context(), up)
		s.check(err)
		up.Done()
		uploads.Complete(id)
		return s.wantStored(up, blobs, dir, native, s.model)
	}
	other.set(keys, 100)
	s.set(keys, 0)
	first := store()
	tier, err := d.Reopen(t.Context(), "op", first.Groups, []*Stored{first})
	s.check(err)
	restored := newModeled(t, tier, heap.Options{Share: tiny(), Filled: true, Stored: tier.Stored()})
	restored.model, s = s.model, restored
	s.set(3, 1)
	if !slices.ContainsFunc(store().Files, func(f StoredFile) bool { return isTable(f.Local) && slices.Contains(first.Files, f) }) {
		t.Error("a small change after a restore has stored all tables again")
	}
	for salt := range int64(2 * parkedTables) {
		s.set(keys/4, salt)
		if n := len(store().Files); n > parkedTables+3 { // A manifest, and two levels below level 0.
			t.Fatalf("the snapshot has %d files", n)
		}
	}
	if d.databases.open != 0 {
		t.Fatalf("%d databases are open", d.databases.open)
	}
	s.verify(keys)
	s.set(15*keys, 5)
	if s.tier.parked != nil || d.databases.open != 1 {
		t.Errorf("after a store has grown, %d databases are open", d.databases.open)
	}
	store()
	s.verify(keys)
	other.verify(keys)
}

// A failure between the two copies of the rows must not lead to a snapshot.
func TestFailureOfAParkedDatabaseIsPermanent(t *testing.T) {
	for _, part := range []string{"-journal", "-next", "-shared"} {
		var healed atomic.Bool
		d := parkingDisk(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if !healed.Load() && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWriteAt || op.Kind == errorfs.OpMkdirAll) && strings.Contains(op.Path, part) {
				return syscall.ENOSPC
			}
			return nil
		})), 16<<20)
		use := func(tier *Tier) error {
			files := tier.Files()
			return errors.Join(put(tier, 0), files.Capture(), files.Close())
		}
		failed, next := d.LazyTier("failed"), d.LazyTier("next")
		for range 2 {
			if err := use(failed); !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "free space") {
				t.Errorf("%s: error %v", part, err)
			}
			healed.Store(true)
		}
		if err := use(next); err != nil {
			t.Errorf("%s: another tier fails: %v", part, err)
		}
		failed.Close()
		next.Close()
	}
}

func TestSmallNativeRestoreNeedsNoDatabase(t *testing.T) {
	const keys = 200
	from := newModeled(t, parkingDisk(t, vfs.NewMem(), 16<<20).LazyTier("op"), heap.Options{Share: memory.NewBudget(memory.NoBudget, 1).Share()})
	from.set(keys, 1)
	f, blobs, dir := from.Freeze(), mem.New(), snapshot.CheckpointDir("job", 1)
	defer f.Release()
	up := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil).Begin(1, blobs, dir, true)
	native, err := f.StoreNative(t.Context(), up)
	from.check(err)
	stored := from.wantStored(up, blobs, dir, native, from.model)

	d := parkingDisk(t, vfs.NewMem(), 256<<20)
	if d.IsWorthReopening(stored.Groups, []*Stored{stored}) {
		t.Fatalf("%d bytes are worth a database", storedBytes(stored.Groups, []*Stored{stored}))
	}
	s := newModeled(t, d.LazyTier("op"), heap.Options{Share: d.Share()})
	v, err := OpenSnapshot(t.Context(), stored)
	s.check(err)
	op := &snapshot.Operator{KeyFormat: new(s.KeyFormat()), States: native.States}
	s.check(errors.Join(v.Load(stored.Groups, op, native.States, s.Core()), v.Close()))
	s.model = from.model
	s.verify(keys)
	if s.tier.db != nil {
		t.Error("the restore has opened a database")
	}
}

func TestSortedRowsReturnTheirMemory(t *testing.T) {
	d, pool := parkingDisk(t, vfs.NewMem(), 16<<20), memory.NewPool(0)
	defer pool.Close()
	s, share := d.Ordered("op", memtree.New(pool, "op")), d.Share()
	defer s.Close()
	room, value := share.Room(), make([]byte, d.budget.Small()/8)
	set := func(key []byte) error { return s.Put(key, value) }
	withheldAfter := func(keys byte, change func([]byte) error) int64 {
		for key := range keys {
			if err := change([]byte{key}); err != nil {
				t.Fatal(err)
			}
		}
		return room - share.Room()
	}
	if full, empty := withheldAfter(16, set), withheldAfter(16, s.Delete); full == 0 || empty != 0 {
		t.Errorf("%d bytes are withheld for the rows, and %d after their deletion", full, empty)
	}
	version, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if n := withheldAfter(100, set); n <= databaseCost {
		t.Errorf("%d bytes are withheld for a database and an older snapshot", n)
	}
	version.Close()
	if n := room - share.Room(); n != databaseCost || pool.InUse() != 0 {
		t.Errorf("after the last snapshot, %d bytes are withheld and %d are in use", n, pool.InUse())
	}
}

func TestSortedRowsMoveToADatabase(t *testing.T) {
	d, pool := parkingDisk(t, vfs.NewMem(), 1<<20), memory.NewPool(0)
	defer pool.Close()
	s := d.Ordered("op", memtree.New(pool, "op"))
	defer s.Close()
	for databases, keys := range []int{10, 2000} {
		value := fmt.Sprint(keys)
		for i := range 2000 {
			if err := s.Put(fmt.Append(nil, i%keys), []byte(value)); err != nil {
				t.Fatal(err)
			}
		}
		version, err := s.Snapshot()
		if err != nil || d.databases.open != databases {
			t.Fatalf("%d keys have %d databases; error %v", keys, d.databases.open, err)
		}
		defer func() { // The first version must survive the move.
			defer version.Close()
			for i := range keys {
				var got string
				if err := version.Get(fmt.Append(nil, i), func(v []byte) { got = string(v) }); err != nil || got != value {
					t.Fatalf("key %d holds %q, want %q; error %v", i, got, value, err)
				}
			}
		}()
	}
}

// A checkpoint changes 10 of 120,000 keys. Such checkpoints must not rewrite the database, parked or open.
func TestSmallChangesAreStoredAsSuch(t *testing.T) {
	const keys, checkpoints = 120_000, 64
	for _, parks := range []bool{true, false} {
		d, blobs := parkingDisk(t, vfs.NewMem(), 16<<20), mem.New()
		tier := d.LazyTier("op")
		tier.large.Store(!parks)
		s := newModeled(t, tier, heap.Options{Share: memory.NewBudget(256<<10, 1).Share()})
		uploads := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil)
		s.set(keys, 0)
		seen, size, written := map[string]bool{}, int64(0), int64(0)
		for id := range int64(2 * checkpoints) {
			eachKey(s.Store, id*10, 10, func(int64) { s.check(s.n.Set(id)) })
			f, up := s.Freeze(), uploads.Begin(id+1, blobs, snapshot.CheckpointDir("job", id+1), true)
			_, err := f.StoreNative(t.Context(), up)
			s.check(err)
			f.Release()
			up.Done()
			uploads.Complete(id + 1)
			size = 0
			for _, file := range up.Files() {
				size += file.Size
				if id >= checkpoints && (!seen[file.Name] || !snapshot.IsShared(file.Name)) { // The load has settled.
					written += file.Size
				}
				seen[file.Name] = true
			}
			if !parks {
				s.check(tier.finishCompactions())
			}
		}
		limit := size // A rewrite at each compaction of level 0 gives five to eight times that.
		if !parks {
			limit = 4 * size // The state is only 2.7 times as large as the base level.
		}
		if (tier.parked != nil) != parks || written > limit {
			t.Errorf("parked %v: %d checkpoints have written %d bytes for a state of %d", tier.parked != nil, checkpoints, written, size)
		}
	}
}

// The values that a small cache keeps would hold a part of every chunk of the arena.
func TestIdleStoreReturnsItsArena(t *testing.T) {
	const budget, keys = 16 << 20, 60_000
	pool := memory.NewPool(0)
	defer pool.Close()
	cur := &entry.Cursor{}
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
	text := state.ValueIn[string](reg, "text")
	d, b := parkingDisk(t, vfs.NewMem(), 16<<20), memory.NewBudget(budget, 100)
	s, err := heap.New[int64](heap.Options{
		Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: 1, Pool: pool,
		Tier: d.LazyTier("op"), Share: b.Share(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	eachKey(s, 0, keys, func(int64) { err = errors.Join(err, text.Set(strings.Repeat("x", 150))) })
	before := pool.InUse()
	for range 15 {
		b.Share().Add(budget / 16)
	}
	s.Core().Cache().ReturnMemory()
	if after := pool.InUse(); err != nil || before < budget/2 || after > budget/8 {
		t.Errorf("of %d bytes, the store takes %d alone and %d as one of 16; error %v", budget, before, after, err)
	}
}
