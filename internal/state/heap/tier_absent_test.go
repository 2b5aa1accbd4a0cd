package heap

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/memory"
)

// keysTier is a tier that can only walk its sorted keys.
type keysTier struct {
	Tier
	keys [][]byte
}

func (k keysTier) Walk(first []byte, fn func(key, row []byte) (bool, error)) error {
	i, _ := slices.BinarySearchFunc(k.keys, first, bytes.Compare)
	for _, key := range k.keys[i:] {
		if more, err := fn(key, nil); !more || err != nil {
			return err
		}
	}
	return nil
}

// A filter excludes no row at any step of its scan. With less memory it excludes fewer absent keys, and stays
// within its part of the share.
func TestFilterDegradesWithMemory(t *testing.T) {
	const rows = 10_000
	rng := rand.New(rand.NewPCG(1, 2))
	hashes := []uint32{0, 0, allHashes - 1}
	for range rows {
		hashes = append(hashes, rng.Uint32())
	}
	slices.Sort(hashes)
	var tier keysTier
	for _, hash := range hashes {
		tier.keys = append(tier.keys, appendPrefix(nil, 0, hash))
	}
	for bits, percent := range map[int64]int{64: 99, 8: 95, 4: 75, 1: 0} {
		c, budget := &core{pool: memory.NewPool(0), tables: make([]table, 1)}, rows*bits/8*filterShare*2
		c.cache.tier, c.cache.share, c.cache.groups = tier, memory.NewBudget(budget, 1).Share(), make([]cachedGroup, 1)
		f := &c.cache.groups[0].filter
		for range 2 * stepMisses * rows / stepRows {
			c.noteMiss(0)
			if slices.ContainsFunc(hashes, f.excludes) {
				t.Fatalf("%d bits per row: the filter excludes a row when it covers %d hashes", bits, f.covered)
			}
		}
		excluded := 0
		for range rows {
			if f.excludes(rng.Uint32()) {
				excluded++
			}
		}
		if charged := budget - c.cache.share.Room(); excluded < rows*percent/100 || charged != int64(len(f.mem)) || charged > rows*bits/8 {
			t.Errorf("%d bits per row: %d bytes, charged as %d, exclude %d of %d absent keys", bits, len(f.mem), charged, excluded, rows)
		}
		if err := c.pool.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
