package heap

import (
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// The batches mix new, repeated and removed keys. Key 0 equals the bytes of a free position.
func TestLargeBatchesFindTheirEntries(t *testing.T) {
	pool := memory.NewPool(0)
	defer pool.Close()
	cur, n := &entry.Cursor{}, newNumber("count")
	s, err := New[int64](Options{Operator: "op", Fields: []*entry.Field{n.Field}, Cursor: cur,
		MaxParallelism: 8, Range: whole(8), Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	h, _ := keygroup.NewHasher[int64]()
	random, want := rand.New(rand.NewPCG(1, 2)), map[int64]int64{}
	for round := range int64(400) {
		keys := make([]int64, 1+random.IntN(1024))
		for i := range keys {
			keys[i] = random.Int64N(1 + 10*round)
		}
		hashes := make([]uint32, len(keys))
		h.HashAll(keys, hashes)
		s.Bind(keys, hashes)
		for i, key := range keys {
			s.Seek(i)
			if got, ok := n.get(cur); ok != (want[key] > 0) || ok && got != want[key] || s.Key() != key {
				t.Fatalf("round %d, key %d: entry of key %d with count %d, want %d", round, key, s.Key(), got, want[key])
			}
			if random.IntN(16) == 0 {
				*entry.Bits(cur.P) &^= n.Bit
				delete(want, key)
				continue
			}
			n.add(cur)
			want[key]++
		}
		s.Release()
		if s.Len() != len(want) {
			t.Fatalf("round %d: %d entries, want %d", round, s.Len(), len(want))
		}
	}
}
