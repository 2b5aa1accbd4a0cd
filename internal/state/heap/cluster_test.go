//go:build long

package heap

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// forgetfulTier discards all writes.
type forgetfulTier struct {
	noTier
	Changes
}

func (forgetfulTier) Fetch([][]byte, func(int, []byte) error) error { return nil }
func (f forgetfulTier) Change() Changes                             { return f }
func (forgetfulTier) Put(_, _ []byte) error                         { return nil }
func (forgetfulTier) Commit() error                                 { return nil }
func (f forgetfulTier) Load() (Changes, error)                      { return f, nil }

func (forgetfulTier) Walk([]byte, func(_, _ []byte) (bool, error)) error { return nil }

// longestRun returns the longest run of occupied positions, which a removal has to scan.
func (c *core) longestRun(t *table) (longest int) {
	run := 0
	for pos := range t.positions() {
		run++
		if *entry.Bits(c.at(t, pos))&entry.Used == 0 {
			run = 0
		}
		longest = max(longest, run)
	}
	return longest
}

// longestRunWith writes keys, which are their own hashes, to a store with one table. It also
// returns how many keys are displaced in the end.
func longestRunWith(t *testing.T, o Options, keys []uint32) (longest int, displaced uint32) {
	n := newNumber("count")
	o.Operator = "op"
	o.Fields = []*entry.Field{n.Field}
	o.Cursor = &entry.Cursor{}
	o.MaxParallelism, o.Range, o.Pool = 1, whole(1), memory.NewPool(0)
	defer o.Pool.Close()
	s, err := New[uint32](o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for batch := range slices.Chunk(keys, 2048) {
		s.Bind(batch, batch)
		for i := range batch {
			s.Seek(i)
			n.add(o.Cursor)
		}
		longest = max(longest, s.core.longestRun(&s.core.tables[0]))
	}
	all := !slices.ContainsFunc(keys, func(k uint32) bool { return !s.Lookup(k, k) })
	if want := o.Tier == nil; all != want {
		t.Errorf("all keys are there: %v, want %v", all, want)
	}
	return longest, s.core.tables[0].displaced
}

func cacheOf(bytes int64) Options {
	return Options{Tier: forgetfulTier{}, Share: memory.NewBudget(bytes, 1).Share()}
}

func randomKeys() []uint32 {
	random, source := make([]uint32, 200_000), rand.New(rand.NewPCG(1, 2))
	for i := range random {
		random[i] = source.Uint32()
	}
	return random
}

func TestClusterEnds(t *testing.T) {
	keys := randomKeys()
	slices.Sort(keys[:len(keys)/4])
	if _, displaced := longestRunWith(t, cacheOf(3<<18), keys); displaced >= manyDisplaced {
		t.Errorf("%d keys are displaced long after the cluster", displaced)
	}
}

func TestRunsStayShort(t *testing.T) {
	random := randomKeys()
	ascending := slices.Sorted(slices.Values(random))
	descending := slices.Clone(ascending)
	slices.Reverse(descending)
	for order, keys := range map[string][]uint32{"random": random, "ascending": ascending, "descending": descending} {
		for kind, o := range map[string]Options{"memory": {}, "dense": {Dense: true}, "cache": cacheOf(3 << 20)} {
			t.Run(order+" in "+kind, func(t *testing.T) {
				got, displaced := longestRunWith(t, o, keys)
				if got > 5000 || o.Tier == nil && displaced > 0 {
					t.Errorf("a run of %d positions, and %d keys stay displaced", got, displaced)
				}
			})
		}
	}
}
