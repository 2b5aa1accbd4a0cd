package heap

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/entry"
	"github.com/weirstream/weir/internal/memory"
)

// forgetfulTier drops what it is given.
type forgetfulTier struct {
	noTier
	Changes
}

func (forgetfulTier) Fetch([][]byte, func(int, []byte) error) error { return nil }
func (f forgetfulTier) Change() Changes                             { return f }
func (forgetfulTier) Put(_, _ []byte) error                         { return nil }
func (forgetfulTier) Commit() error                                 { return nil }

// longestRun is the most positions in a row that are used: a removal looks at them all.
func (c *core) longestRun(t *table) (longest int) {
	run := 0
	for pos := range t.positions() {
		if run++; *entry.Bits(c.at(t, pos))&entry.Used == 0 {
			run = 0
		}
		longest = max(longest, run)
	}
	return longest
}

func TestEvictionsKeepRunsShort(t *testing.T) {
	pool := memory.NewPool(0)
	defer pool.Close()
	cur, n := &entry.Cursor{}, newNumber("count")
	s, err := New[uint32](Options{Operator: "op", Fields: []*entry.Field{n.Field}, Cursor: cur,
		MaxParallelism: 1, Range: whole(1), Pool: pool, Tier: forgetfulTier{}, Share: memory.NewBudget(3<<19, 1).Share()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	keys, random := make([]uint32, 150_000), rand.New(rand.NewPCG(1, 2))
	for i := range keys {
		keys[i] = random.Uint32()
	}
	longest := 0
	for batch := range slices.Chunk(keys, 1024) {
		s.Bind(batch, batch)
		for i := range batch {
			s.Seek(i)
			n.add(cur)
		}
		longest = max(longest, s.longestRun(&s.tables[0]))
	}
	if size := s.tables[0].positions(); size != 1<<15 || longest > 1000 {
		t.Errorf("a run of %d in %d positions, want at most 1000 in %d", longest, size, 1<<15)
	}
}
