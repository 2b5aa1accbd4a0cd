package lsm

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/spill"
	"github.com/weirstream/weir/state"
)

// The expired parts of a row are removed too: elements, map entries, and values next to state that
// stays.
func TestExpiredPartsOfRowsAreRemoved(t *testing.T) {
	const keys = 1500
	x := newExpiring(t)
	x.write(0, keys, func(k int64) error {
		return errors.Join(x.kept.Set(k), x.seen.Set("a value that does not fit into a slot"), x.list.AddAll(k, k+1, k+2), x.table.Put(k, "old"))
	})
	x.now += 60
	x.write(0, keys, func(k int64) error {
		if k%3 == 0 {
			return errors.Join(x.list.Add(-k), x.table.Put(-k-1, "new"))
		}
		return nil
	})
	before := x.bytes()
	x.now += 60
	x.write(10_000, 20_000, func(int64) error { return x.kept.Clear() })
	if after := x.bytes(); after > before*2/3 {
		t.Errorf("rows of %d bytes are left of %d; at most half has not expired", after, before)
	}
	x.now -= 60 // turn the clock back to expose data that was not removed
	bare := 0
	for k := range int64(keys) {
		if !x.s.Lookup(k, x.hash(k)) {
			t.Fatalf("key %d is gone", k)
		}
		if v, err := x.kept.Get(); v != k || err != nil {
			t.Fatalf("key %d holds %d, error %v", k, v, err)
		}
		list, err := x.list.Get()
		if k%3 == 0 && (len(list) == 0 || list[len(list)-1] != -k) || err != nil {
			t.Fatalf("key %d: the unexpired element is missing: %v, error %v", k, list, err)
		}
		if _, found, err := x.table.Get(-k - 1); found != (k%3 == 0) || err != nil {
			t.Fatalf("key %d: unexpired entry found: %v, error %v", k, found, err)
		}
		if _, seen, _ := x.seen.Lookup(); !seen && len(list) <= 1 {
			bare++
		}
		x.s.Release()
	}
	if bare < keys*9/10 {
		t.Errorf("of %d keys, only %d had their expired parts removed", keys, bare)
	}
}

// expiring is a store with almost no memory, most of whose state has a TTL.
type expiring struct {
	t     *testing.T
	s     *heap.Store[int64]
	tier  *Tier
	cur   *entry.Cursor
	now   int64
	hash  func(int64) uint32
	seen  state.Value[string]
	list  state.List[int64]
	table state.Map[int64, string]
	kept  state.Value[int64]
}

func newExpiring(t *testing.T) *expiring {
	pool := memory.NewPool(0)
	x := &expiring{t: t, cur: &entry.Cursor{}, now: 1000}
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(x.cur))
	ttl := state.TTL(100 * time.Millisecond)
	x.seen, x.list = state.ValueIn[string](reg, "seen", ttl), state.ListIn[int64](reg, "list", ttl)
	x.table, x.kept = state.MapIn[int64, string](reg, "table", ttl), state.ValueIn[int64](reg, "kept")
	o := heap.Options{Operator: "op", Cursor: x.cur, MaxParallelism: 4, Range: keygroup.Range{First: 0, Last: 3}, Pool: pool,
		Fields: append((*cell.Registry)(reg).Fields(), heap.NewTimerField(entry.EventTime)), Clock: func() int64 { return x.now }}
	backend("tiny", 1000).Prepare(t, &o)
	x.tier = o.Tier.(*Tier)
	var err error
	if x.s, err = heap.New[int64](o); err != nil {
		t.Fatal(err)
	}
	h, _ := keygroup.NewHasher[int64]()
	x.hash = h.Hash
	t.Cleanup(func() {
		x.s.Close()
		_ = pool.Close()
	})
	return x
}

func (x *expiring) write(from, n int64, set func(k int64) error) {
	eachKey(x.s, from, n, func(k int64) {
		if err := set(k); err != nil {
			x.t.Fatal(err)
		}
	})
}

// rows returns the number of rows, and bytes returns their total size.
func (x *expiring) rows() (n int) {
	x.scan(func([]byte) { n++ })
	return n
}

func (x *expiring) bytes() (n int) {
	x.scan(func(row []byte) { n += len(row) })
	return n
}

func (x *expiring) scan(fn func(row []byte)) {
	if err := x.tier.Scan(nil, func(_, row []byte) error { fn(row); return nil }); err != nil {
		x.t.Fatal(err)
	}
}

// Rows of keys that never recur are removed when they expire. Rows with a timer or with state
// without a TTL stay.
func TestExpiredRowsAreRemoved(t *testing.T) {
	x := newExpiring(t)
	x.write(0, 3000, func(k int64) error {
		switch {
		case k%30 == 1:
			return x.kept.Set(k)
		case k%30 == 2:
			x.cur.Timers.Set(entry.EventTime, 5000+k)
		}
		return x.seen.Set("a value that does not fit into a slot")
	})
	if n := x.rows(); n < 2000 {
		t.Fatalf("%d rows on disk: the case tests nothing", n)
	}
	x.now += 1000
	x.write(10_000, 10_000, func(int64) error { return x.kept.Clear() })
	// One key in 30 has only state without a TTL, and another has a timer next to expiring state. A
	// few of these keys are in memory.
	if n := x.rows(); n < 150 || n > 200 {
		t.Fatalf("%d rows are left, want the 200 that never expire completely, minus the rows in memory", n)
	}
	for k := int64(1); k < 3000; k += 30 {
		if !x.s.Lookup(k, x.hash(k)) {
			t.Fatalf("key %d is missing, but its state has no TTL", k)
		}
		if v, err := x.kept.Get(); v != k || err != nil {
			t.Fatalf("key %d holds %d, error %v", k, v, err)
		}
		x.s.Release()
	}
	fired, _, err := x.s.AdvanceEventTime(10_000, 1000, func(int64) error { return nil })
	if fired != 100 || err != nil {
		t.Fatalf("%d timers fire, want 100; error %v", fired, err)
	}
}

// sweepingStore returns a store on a tier, whose only state is a map with a TTL of 100 ms.
func sweepingStore(t *testing.T, tier heap.Tier, d *Disk, filled bool, now *int64, opts ...state.TTLOption) (
	*heap.Store[int64], state.Map[uint64, int64],
) {
	cur, pool := &entry.Cursor{}, memory.NewPool(0)
	t.Cleanup(func() { _ = pool.Close() })
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
	m := state.MapIn[uint64, int64](reg, "map", state.TTL(100*time.Millisecond, opts...))
	s, err := heap.New[int64](heap.Options{
		Operator: "op", Cursor: cur, MaxParallelism: 4, Range: keygroup.Range{First: 0, Last: 3}, Pool: pool,
		Fields: (*cell.Registry)(reg).Fields(), Clock: func() int64 { return *now }, Tier: tier, Share: d.Share(), Filled: filled,
	})
	if err != nil {
		t.Fatal(err)
	}
	return s, m
}

// lentTier outlives the stores that use it.
type lentTier struct{ *Tier }

func (lentTier) Close() {}

// Each run adds 200 elements to spilled maps, and those of the last 10 runs are live. The runs are too short for a
// sweep that waits for 1,024 records, or that begins at the first row.
func TestShortRunsKeepUpWithExpiry(t *testing.T) {
	const runs, perRun, live = 150, 200, 2000
	for name, keys := range map[string]int64{"a map for each record": math.MaxInt64, "one map": 1} {
		t.Run(name, func(t *testing.T) {
			d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: memory.NoBudget, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			tier := d.LazyTier("op")
			defer tier.Close()
			h, _ := keygroup.NewHasher[int64]()
			now, next := int64(0), int64(0)
			for run := range runs {
				s, m := sweepingStore(t, lentTier{tier}, d, run > 0, &now)
				batch, hashes := make([]int64, perRun), make([]uint32, perRun)
				for i := range batch {
					batch[i] = (next + int64(i)) % keys
					hashes[i] = h.Hash(batch[i])
				}
				s.Bind(batch, hashes)
				for i := range batch {
					s.Seek(i)
					err = errors.Join(err, m.Put(uint64(next)*0x9e3779b97f4a7c15, next))
					next++
				}
				f := s.Freeze()
				err = errors.Join(err, f.FlushDirty(false))
				f.Release()
				s.Close()
				now += 100 * perRun / live
			}
			elements := 0
			err = errors.Join(err, tier.Elements().Scan(spill.GroupKey(0), spill.GroupKey(4), func(key, _ []byte) bool {
				if binary.BigEndian.Uint64(key[len(spill.GroupKey(0)):]) != 0 { // Owner rows have the id 0.
					elements++
				}
				return true
			}))
			if err != nil || elements < live || elements > 3*live {
				t.Errorf("the tier has %d of %d elements, of which %d are live; error %v", elements, runs*perRun, live, err)
			}
		})
	}
}

func TestFewRecordsClearAnExpiredBurstOnDisk(t *testing.T) {
	d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: 1000, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	now, tier := int64(0), d.LazyTier("op")
	s, m := sweepingStore(t, tier, d, false, &now)
	defer s.Close()
	eachKey(s, 0, 20_000, func(k int64) { err = errors.Join(err, m.Put(1, k)) })
	for range 5 {
		now += 1000
		eachKey(s, -1, 1, func(int64) {})
	}
	rows := 0
	err = errors.Join(err, tier.Walk(nil, func(_, _ []byte) (bool, error) {
		rows++
		return true, nil
	}))
	if err != nil || rows > 2000 {
		t.Errorf("five records leave %d of 20,000 expired rows; error %v", rows, err)
	}
}

// A faster sweep would change what such reads return.
func TestStateThatReturnsExpiredValuesKeepsItsRate(t *testing.T) {
	const keys = 20_000
	d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: 1000, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	left := func(opts ...state.TTLOption) (rows int) {
		now, tier := int64(0), d.LazyTier("op")
		s, m := sweepingStore(t, tier, d, false, &now, opts...)
		defer s.Close()
		eachKey(s, 0, keys, func(k int64) { err = errors.Join(err, m.Put(1, k)) })
		now += 100
		eachKey(s, keys, 2048, func(int64) {})
		err = errors.Join(err, tier.Walk(nil, func(_, _ []byte) (bool, error) {
			rows++
			return true, nil
		}))
		return rows
	}
	strict, lenient := left(), left(state.ReturnExpiredIfNotCleanedUp)
	if err != nil || strict > keys/10 || lenient < keys*8/10 {
		t.Errorf("of %d expired rows, 2,048 records leave %d, and %d if reads return them; error %v", keys, strict, lenient, err)
	}
}
