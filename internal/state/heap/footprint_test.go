package heap

import (
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
)

// counters is a store with a number for each key.
type counters struct {
	*Store[int64]
	pool   *memory.Pool
	cur    *entry.Cursor
	add    func(*entry.Cursor)
	hasher keygroup.Hasher[int64]
}

func newCounters(t *testing.T, groups int, budget int64) *counters {
	t.Helper()
	n := newNumber("n")
	c := &counters{pool: memory.NewPool(budget), cur: &entry.Cursor{}, add: n.add}
	c.hasher, _ = keygroup.NewHasher[int64]()
	var err error
	c.Store, err = New[int64](Options{Operator: "op", Fields: []*entry.Field{n.Field}, Cursor: c.cur, MaxParallelism: groups, Range: whole(groups), Pool: c.pool})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		c.pool.Close()
	})
	return c
}

// count changes the keys below n that are selected.
func (c *counters) count(n int64, selected func(key int64, hash uint32) bool) {
	for k := range n {
		if h := c.hasher.Hash(k); selected(k, h) {
			c.Bind([]int64{k}, []uint32{h})
			c.Seek(0)
			c.add(c.cur)
		}
	}
	c.Release()
}

func everyKey(int64, uint32) bool { return true }

func TestASnapshotSavesOnlyChangedEntriesAndFreesThem(t *testing.T) {
	const keys = 50_000
	c := newCounters(t, 8, 0)
	c.count(keys, everyKey)
	before := c.pool.InUse()
	for _, step := range []int64{1, 16} {
		f := c.Freeze()
		for range 2 {
			c.count(keys, func(k int64, _ uint32) bool { return k%step == 0 })
		}
		if got, changed := c.pool.InUse()-before, keys/step*int64(c.core.size); got > changed*3/2+64<<10 {
			t.Errorf("saving %d bytes of entries takes %d bytes", changed, got)
		}
		f.Release()
		c.Release()
		if c.pool.InUse() != before {
			t.Errorf("%d bytes are in use after the snapshot, and %d before it", c.pool.InUse(), before)
		}
	}
}

func TestSavedEntriesAreFreedBehindTheEncoder(t *testing.T) {
	const keys, groups = 50_000, 8
	c := newCounters(t, groups, 0)
	c.count(keys, everyKey)
	before, f := c.pool.InUse(), c.Freeze()
	defer f.Release()
	for g := range groups {
		c.count(keys, func(_ int64, hash uint32) bool { return keygroup.Group(hash, groups) <= g })
		if err := f.EncodeGroup(g, &discard{}); err != nil {
			t.Fatal(err)
		}
	}
	if got, group := c.pool.InUse()-before, keys/groups*int64(c.core.size); got > 2*group {
		t.Errorf("%d bytes are saved, although the stage was only one key group of %d bytes ahead", got, group)
	}
}

func TestASmallStoreTakesLittleMemory(t *testing.T) {
	c := newCounters(t, 128, 0)
	if got := c.pool.InUse(); got != 0 {
		t.Errorf("an empty store takes %d bytes", got)
	}
	if size := unsafe.Sizeof(c.core); size > 4<<10 {
		t.Errorf("a store without timers is a struct of %d bytes", size)
	}
	c.count(300, everyKey)
	c.core.arena.Alloc(100)
	if got := c.pool.InUse(); got > 48<<10 {
		t.Errorf("300 keys and one block take %d bytes", got)
	}
}

func TestDenseTablesAreAtLeastAlmostHalfFull(t *testing.T) {
	c := newCounters(t, 1, 0)
	c.core.dense = true
	for n := int64(200); n < 20_000; n += n / 8 {
		c.count(n, everyKey)
		if s := c.Stats(); s.Keys != int(n) || s.Keys*100 < 46*s.Positions {
			t.Fatalf("%d keys are %d entries in %d positions", n, s.Keys, s.Positions)
		}
	}
}

func TestLargeTablesAreWellFilledAtEverySize(t *testing.T) {
	c := newCounters(t, growthPhases, 0)
	c.core.largeTable = 1024
	for n := int64(60_000); n < 200_000; n += n / 16 {
		c.count(n, everyKey)
		if s := c.Stats(); s.Keys != int(n) || s.Keys*100 < 65*s.Positions {
			t.Fatalf("%d keys are %d entries in %d positions", n, s.Keys, s.Positions)
		}
	}
}

func TestChangesAreTrackedInThePaddingOfASmallValue(t *testing.T) {
	var cur entry.Cursor
	r := (*state.Registry)(cell.NewRegistry("op").Bind(&cur))
	value := state.ValueIn[int32](r, "value")
	pool := memory.NewPool(0)
	defer pool.Close()
	s, err := New[int64](Options{Operator: "op", Fields: (*cell.Registry)(r).Fields(), Cursor: &cur, MaxParallelism: 1, Range: whole(1), Pool: pool, Incremental: true})
	expect.NoError(t, err)
	defer s.Close()
	if s.core.size != 24 {
		t.Errorf("an entry has %d bytes, want 24", s.core.size)
	}
	for round := range int32(4) { // A negative value would look like a heat.
		s.Bind([]int64{1}, []uint32{1})
		s.Seek(0)
		p := cur.P
		if got, err := value.Get(); got != -round || err != nil {
			t.Fatalf("got %d, %v, want %d", got, err, -round)
		}
		expect.NoError(t, value.Set(-round-1))
		s.Release()
		s.Freeze().Release()
		if last := s.core.seq; !s.core.entryChangedSince(p, last-1) || s.core.entryChangedSince(p, last) {
			t.Fatalf("the change before snapshot %d is marked with %#x", last, *s.core.seqOf(p))
		}
	}
}

func TestTheSweepSavesNoLiveEntryForASnapshot(t *testing.T) {
	const keys = 10_000
	var cur entry.Cursor
	r := (*state.Registry)(cell.NewRegistry("op").Bind(&cur))
	seen := state.ValueIn[bool](r, "seen", state.TTL(time.Hour))
	c := &counters{pool: memory.NewPool(0), add: func(*entry.Cursor) { expect.NoError(t, seen.Set(true)) }}
	defer c.pool.Close()
	c.hasher, _ = keygroup.NewHasher[int64]()
	var err error
	c.Store, err = New[int64](Options{
		Operator: "op", Fields: (*cell.Registry)(r).Fields(), Cursor: &cur, MaxParallelism: 1, Range: whole(1), Pool: c.pool, Clock: func() int64 { return 0 },
	})
	expect.NoError(t, err)
	defer c.Close()
	c.count(keys, everyKey)
	defer c.Freeze().Release()
	c.count(1, everyKey)
	before := c.pool.InUse()
	for range keys {
		c.count(1, everyKey)
	}
	if more := c.pool.InUse() - before; more > 0 {
		t.Errorf("the sweep has taken %d bytes", more)
	}
}

func TestLargeTablesNeedNoRoomToDouble(t *testing.T) {
	c := newCounters(t, 16, 4<<20)
	c.core.largeTable = 1024
	c.count(64_000, everyKey)
	if u := c.pool.Usage(); u.InUse < u.Budget/2 || u.Spent > u.Budget*3/4 {
		t.Errorf("%d of %d bytes are in use, and %d count as spent", u.InUse, u.Budget, u.Spent)
	}
}
