package memory

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Values that grow in steps leave free blocks of sizes that are never requested again.
func TestFreedMemoryServesOtherSizes(t *testing.T) {
	const total = 8 << 20
	for _, size := range []int{400, 4000, 60_000, 1 << 20} {
		if size > chunkBytes && !canReturn {
			continue
		}
		for _, shuffled := range []bool{false, true} {
			pool := NewPool(2 * total)
			a := NewArena(pool)
			blocks := make([]Handle, total/size)
			rng := rand.New(rand.NewPCG(1, 2))
			for n := size / 20; n <= size; n += size / 20 {
				if shuffled {
					rng.Shuffle(len(blocks), func(i, j int) { blocks[i], blocks[j] = blocks[j], blocks[i] })
				}
				for i, old := range blocks {
					if old != 0 && a.Bytes(old, 1)[0] != byte(old) {
						t.Fatalf("size %d: block %d has changed", size, old)
					}
					blocks[i] = a.Alloc(n) // It panics if the budget is exceeded.
					a.Bytes(blocks[i], 1)[0] = byte(blocks[i])
					a.Free(old)
				}
			}
			if err := pool.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestEmptiedArenaReturnsItsMemory(t *testing.T) {
	pool := NewPool(0)
	defer pool.Close()
	a, blocks := NewArena(pool), make([]Handle, 20_000)
	for i := range blocks {
		blocks[i] = a.Alloc(i % 1000)
	}
	a.Tidy(math.MaxInt)
	v := a.Freeze()
	for _, h := range blocks {
		a.Free(h)
	}
	full := pool.InUse()
	a.Tidy(0)
	if pool.InUse() != full {
		t.Error("memory was returned under a snapshot")
	}
	a.Thaw(v)
	for range 100 {
		a.Tidy(math.MaxInt)
	}
	if n := pool.InUse(); n > keptBytes {
		t.Errorf("the empty arena keeps %d of %d bytes", n, full)
	}
}

func TestRefillingArenaKeepsItsMemoryUntilItIsIdle(t *testing.T) {
	pool := NewPool(0)
	defer pool.Close()
	a, blocks := NewArena(pool), make([]Handle, 5000)
	for round := range 4 {
		for i := range blocks {
			blocks[i] = a.Alloc(1000)
			a.Tidy(math.MaxInt)
		}
		full := pool.InUse()
		for _, h := range blocks {
			a.Free(h)
			a.Tidy(math.MaxInt)
		}
		if kept := pool.InUse() == full; kept != (round > 0) {
			t.Errorf("round %d: the arena keeps %d of %d bytes", round, pool.InUse(), full)
		}
	}
	for range 100 {
		a.Tidy(math.MaxInt)
	}
	if n := pool.InUse(); n > keptBytes {
		t.Errorf("the idle arena keeps %d bytes", n)
	}
}

// After a peak, the live blocks are spread over all runs. Each that replaces another must not take its place.
func TestBlocksLeaveSparseRuns(t *testing.T) {
	pool := NewPool(0)
	defer pool.Close()
	a, blocks := NewArena(pool), make([]Handle, 100_000)
	for i := range blocks {
		blocks[i] = a.Alloc(200)
	}
	a.Tidy(math.MaxInt)
	peak := pool.InUse()
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(blocks), func(i, j int) { blocks[i], blocks[j] = blocks[j], blocks[i] })
	for _, h := range blocks[2000:] {
		a.Free(h)
	}
	for range 100 {
		a.Tidy(math.MaxInt)
	}
	if n := pool.InUse(); n < peak*9/10 {
		t.Fatalf("%d of %d bytes are in use: the case tests nothing", n, peak)
	}
	for i := range 3 * 2000 {
		h := &blocks[i%2000]
		a.Free(*h)
		*h = a.Alloc(200)
		a.Tidy(math.MaxInt)
	}
	if n := pool.InUse(); n > 3*int64(a.Live()) {
		t.Errorf("blocks of %d bytes keep %d bytes, after a peak of %d", a.Live(), n, peak)
	}
}

func TestRetiredRunsAreReusedBeforeTheArenaGrows(t *testing.T) {
	pool := NewPool(0)
	defer pool.Close()
	a, blocks := NewArena(pool), make([]Handle, 100_000)
	for i := range blocks {
		blocks[i] = a.Alloc(200)
	}
	a.Tidy(math.MaxInt)
	peak := pool.InUse()
	for i, h := range blocks {
		if i%10 != 0 {
			a.Free(h)
		}
	}
	for range 100 {
		a.Tidy(math.MaxInt)
	}
	for range len(blocks) * 9 / 10 {
		a.Alloc(200)
	}
	if n := pool.InUse(); n > peak+peak/idleShare {
		t.Errorf("the second peak takes %d bytes, and the first %d", n, peak)
	}
}

// BenchmarkSweep merges an arena that is far larger than the CPU cache, after a quarter of its blocks were freed.
func BenchmarkSweep(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 2))
	p := NewPool(0)
	defer p.Close()
	blocks := make([]Handle, 1<<20)
	for range b.N {
		b.StopTimer()
		a := NewArena(p)
		for i := range blocks {
			blocks[i] = a.Alloc(100 + rng.IntN(600))
		}
		for _, i := range rng.Perm(len(blocks))[:len(blocks)/4] {
			a.Free(blocks[i])
		}
		b.StartTimer()
		a.sweep(len(a.runs))
		a.Close()
	}
}
