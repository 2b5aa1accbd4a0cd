//go:build long

package lsm

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/sections"
	"github.com/weirstream/weir/state"
)

// Tables and arena together stay within the memory limit, except while a table grows, whatever the
// state holds and however long a snapshot takes. All state can be read back.
func TestMemoryLimitIsRespected(t *testing.T) {
	const given, keys = 8 << 20, 100_000
	pool := memory.NewPool(0)
	defer pool.Close()
	cur := &entry.Cursor{}
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
	text := state.ValueIn[string](reg, "text")
	o := heap.Options{Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: 16,
		Range: keygroup.Range{First: 0, Last: 15}, Pool: pool}
	backend("some", given*pebbleShare/(pebbleShare-1)).Prepare(t, &o)
	s, err := heap.New[int64](o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	h, _ := keygroup.NewHasher[int64]()
	value := func(k, round int64) string { return strings.Repeat(string(rune('a'+(k+round)%26)), 100+int(k%50)) }
	batch, hashes := make([]int64, 1000), make([]uint32, 1000)
	each := func(fn func(k int64)) {
		for from := int64(0); from < keys; from += 1000 {
			for i := range batch {
				batch[i] = (from + int64(i)) * 7919 % keys
			}
			h.HashAll(batch, hashes)
			s.Bind(batch, hashes)
			for i, k := range batch {
				s.Seek(i)
				fn(k)
			}
			s.Release()
		}
	}
	most := int64(0)
	var last *heap.Frozen
	for round := range int64(3) {
		each(func(k int64) {
			if round > 0 {
				if got, err := text.Get(); got != value(k, round-1) || err != nil {
					t.Fatalf("round %d: key %d holds %.10q, want %.10q; error %v", round, k, got, value(k, round-1), err)
				}
			}
			if err := text.Set(value(k, round)); err != nil {
				t.Fatal(err)
			}
			most = max(most, pool.InUse())
		})
		if last != nil {
			last.Release()
		}
		last = s.Freeze()
		if err := last.FlushDirty(false); err != nil {
			t.Fatal(err)
		}
	}
	last.Release()
	if most > given*3/2 {
		t.Errorf("peak usage is %d bytes, the limit is %d", most, given)
	}
	if most < given*3/4 {
		t.Errorf("only %d bytes in use, the limit is %d", most, given)
	}
}

// A cache that is full of changed keys takes some more while a snapshot writes them, whether its tables or its arena are
// the limit. Otherwise each checkpoint would stop a live job for the whole flush.
func TestFullCacheDoesNotWaitForAFlush(t *testing.T) {
	for length, keys := range map[int]int64{0: 200_000, 200: 40_000} {
		pool := memory.NewPool(0)
		defer pool.Close()
		cur := &entry.Cursor{}
		reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
		text := state.ValueIn[string](reg, "text")
		o := heap.Options{Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: 1, Pool: pool}
		backend("some", 4<<20).Prepare(t, &o)
		s, err := heap.New[int64](o)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		set := func(int64) { err = errors.Join(err, text.Set(strings.Repeat("x", length))) }
		eachKey(s, 0, keys, set)
		eachKey(s, 0, keys, set)
		f := s.Freeze()
		rescue := time.AfterFunc(20*time.Second, f.Release)
		eachKey(s, 0, int64(s.Len()/40), set)
		if !rescue.Stop() {
			t.Fatalf("values of %d bytes: the store has waited for the flush", length)
		}
		if err := errors.Join(err, f.FlushDirty(false)); err != nil {
			t.Fatal(err)
		}
		f.Release()
	}
}

// When a snapshot larger than memory is restored, the first key groups do not take all memory:
// tables rarely shrink, and the other key groups would have no cache.
func TestRestoreLeavesMemoryToAllGroups(t *testing.T) {
	const groups, keys, hot = 64, 200_000, 10_000
	pool := memory.NewPool(0)
	defer pool.Close()
	var tier *countedTier
	newStore := func(bytes int64) (*heap.Store[int64], state.Value[int64]) {
		cur := &entry.Cursor{}
		reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
		n := state.ValueIn[int64](reg, "n")
		o := heap.Options{Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: groups, Range: keygroup.Range{Last: groups - 1}, Pool: pool}
		backend("some", bytes).Prepare(t, &o)
		tier = &countedTier{Tier: o.Tier}
		o.Tier = tier
		s, err := heap.New[int64](o)
		if err != nil {
			t.Fatal(err)
		}
		return s, n
	}
	from, n := newStore(64 << 20)
	defer from.Close()
	var err error
	eachKey(from, 0, keys, func(k int64) { err = errors.Join(err, n.Set(k)) })
	f := from.Freeze()
	defer f.Release()
	s, n := newStore(4 << 20)
	defer s.Close()
	var all []sections.Section
	for g := range groups {
		err = errors.Join(err, f.EncodeGroup(g, sectionFunc(func(st snapshot.State, count int, data []byte) error {
			all = append(all, sections.Section{Group: g, State: st, Count: count, Data: bytes.Clone(data)})
			return nil
		})))
	}
	if err := errors.Join(err, sections.Load(t.Context(), all, s.KeyFormat(), f.Groups(), s.Loader())); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		eachKey(s, 0, hot, func(k int64) {
			if got, err := n.Get(); got != k || err != nil {
				t.Fatalf("key %d holds %d; error %v", k, got, err)
			}
		})
	}
	if tier.fetched > hot {
		t.Errorf("%d keys that fit in memory were read from disk %d times", hot, tier.fetched)
	}
}

// countedTier counts the keys that are fetched.
type countedTier struct {
	heap.Tier
	fetched int
}

func (c *countedTier) Fetch(keys [][]byte, found func(int, []byte) error) error {
	c.fetched += len(keys)
	return c.Tier.Fetch(keys, found)
}

// Copies made for a snapshot do not count as state: state that fits stays in memory.
func TestCopiesDoNotCountAsState(t *testing.T) {
	pool, cur := memory.NewPool(0), &entry.Cursor{}
	defer pool.Close()
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
	v := state.ValueIn[[1000]byte](reg, "v")
	o := heap.Options{Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: 1, Pool: pool}
	both("some", 8<<20).Prepare(t, &o)
	s, err := heap.New[int64](o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, keys := range []int64{4000, 5000, 5900, 0} {
		f := s.Freeze()
		if !f.IsInMemory() {
			t.Error("state was evicted, although at most 6 MB of state had 8 MB of memory")
			keys = 0 // evictions would wait for the snapshot
		}
		eachKey(s, 0, keys, func(int64) { err = errors.Join(err, v.Set([1000]byte{})) })
		f.Release()
	}
	if err != nil {
		t.Error(err)
	}
}
