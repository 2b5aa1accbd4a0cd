package hashmap

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The index is almost full, so many distances exceed their bits. The wider masks are those of huge maps.
func TestIndexKeepsAllCellsReachable(t *testing.T) {
	for _, mask := range []uint32{127, belowDistance, math.MaxUint32} {
		random := rand.New(rand.NewPCG(1, 2))
		x, hashes := index{make([]uint32, 100), mask}, make([]uint64, 95)
		add := func(i int) {
			hashes[i] = random.Uint64()
			x.insert(i, hashes[i])
		}
		for i := range hashes {
			add(i)
		}
		for range 2000 {
			replaced := random.IntN(len(hashes))
			x.remove(x.cellOf(replaced, hashes[replaced]), func(i int) uint64 { return hashes[i] })
			add(replaced)
			for i, hash := range hashes {
				for c := x.home(hash); !x.mayHold(x.cells[c], hash) || x.position(x.cells[c]) != i; c = x.next(c) {
					if x.cells[c] == 0 {
						t.Fatalf("mask %x: position %d is lost", mask, i)
					}
				}
			}
		}
	}
}
