package heap

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

func TestFewRecordsClearAnExpiredBurst(t *testing.T) {
	x := newExpiring(t, 1000)
	for range 100 {
		x.batch(1000)
	}
	peak := x.pool.InUse()
	x.now += 1000
	x.store.Core().Tidy()
	if n := x.store.Len(); n != 100_000 {
		t.Fatalf("a store without input has %d of 100,000 keys left", n)
	}
	for range 100 {
		x.batch(1)
	}
	if keys, bytes := x.store.Len(), x.pool.InUse(); keys > 1000 || bytes > peak/8 {
		t.Errorf("100 records after the burst has expired, %d keys take %d bytes; the peak was %d", keys, bytes, peak)
	}
}

// burst gives n keys a timer at the time at. The keys are too long for an entry, so they are in the arena.
func (c *timerRig) burst(n int, at int64) {
	for i := range n {
		c.set("a key that is too long to be stored in its entry, "+strconv.Itoa(i), at)
	}
}

func TestMemoryReturnsWithoutInput(t *testing.T) {
	c := newTimerRig(t, 16, whole(16))
	core := c.store.Core()
	c.set("before", 200)
	c.burst(100_000, 100)
	c.set("after", 300)
	peak := core.pool.InUse()
	snapshot := c.store.Freeze()
	c.watermark(100, 1000)
	c.fired = nil
	snapshot.Release()
	core.Tidy()
	if n := core.pool.InUse(); n > peak/20 {
		t.Errorf("two keys take %d bytes after a peak of %d", n, peak)
	}
	c.watermark(300, 1000)
	c.expect("before@200", "after@300")
}

func TestAlternatingStoreKeepsItsTablesUntilItIsCalm(t *testing.T) {
	c := newTimerRig(t, 16, whole(16))
	core := c.store.Core()
	for round := range int64(5) {
		c.burst(20_000, round)
		positions, chunks := core.Stats().Positions, len(core.domains[entry.EventTime].wheel.chunks.bases)
		c.watermark(round, 1000)
		kept := core.Stats().Positions == positions && len(core.domains[entry.EventTime].wheel.chunks.bases) == chunks
		if kept != (round > 0) {
			t.Fatalf("after peak %d, the store has kept its size: %v", round+1, kept)
		}
	}
	before := core.pool.InUse()
	for i := range 70 {
		c.set(strconv.Itoa(i), 100)
		core.Tidy()
	}
	if n := core.pool.InUse(); n > before/4 {
		t.Errorf("after 70 checkpoints with one record each, the store keeps %d of %d bytes", n, before)
	}
}

func TestShrinkingDoesNotFailAtTheBudget(t *testing.T) {
	pool, cur, timers := memory.NewPool(8<<20), &entry.Cursor{}, NewTimerField(entry.EventTime)
	defer pool.Close()
	s, err := New[int64](Options{Operator: "op", Fields: []*entry.Field{timers}, Cursor: cur, MaxParallelism: 1, Range: whole(1), Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for k := range int64(10_000) {
		s.Bind([]int64{k}, []uint32{s.hasher.Hash(k)})
		s.Seek(0)
		cur.Timers.Set(entry.EventTime, k)
	}
	snapshot := s.Freeze() // It postpones the shrinking of the table.
	if _, _, err := s.AdvanceEventTime(9000, 10_000, func(int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	snapshot.Release()
	s.Release()
	for size := 1 << 20; size >= 64; {
		if _, err := pool.Alloc(size); err != nil {
			size /= 2
		}
	}
	s.Core().Tidy()
	if n := s.Len(); n != 999 {
		t.Errorf("%d keys are left, want 999", n)
	}
}

func TestShrunkWheelKeepsItsReferences(t *testing.T) {
	pool, rng := memory.NewPool(0), rand.New(rand.NewPCG(1, 2))
	defer pool.Close()
	var w wheel
	w.init(pool, func(err error) { t.Fatal(err) })
	defer w.close()
	want := make([]ref, 100_000)
	for i := range want {
		want[i] = ref{at: rng.Int64N(1 << 20), hash: uint32(i)}
		w.add(want[i])
	}
	slices.SortFunc(want, func(a, b ref) int { return int(a.at - b.at) })
	peak := pool.InUse()
	var got []ref
	for to := int64(0); to <= 1<<20; to += 1 << 14 {
		w.shrink()
		got = append(got, drainTo(&w, to, rng)...)
	}
	equalRefs(t, got, want)
	if n := pool.InUse(); n > peak/8 {
		t.Errorf("the empty wheel keeps %d of %d bytes", n, peak)
	}
}

// An eviction lists the positions of the vacant entries that it moves, and a table can shrink before the next removal.
func TestPositionBeyondAShrunkTableIsNotRead(t *testing.T) {
	r, rng := newChainRig(t), rand.New(rand.NewPCG(1, 1))
	c := r.store.Core()
	for g := range c.tables {
		// No memory is mapped that far from a table.
		c.empties = append(c.empties, location{g, math.MaxUint32})
	}
	r.set(rng, 1, 2, 3)
	if len(c.empties) != 0 || r.store.Len() != len(r.model) {
		t.Errorf("%d positions are listed, and the store has %d of %d keys", len(c.empties), r.store.Len(), len(r.model))
	}
}
