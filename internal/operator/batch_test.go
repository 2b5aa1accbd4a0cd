package operator

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

// A large store binds a batch in chunks. Keys repeat across the chunks of a batch, while insertions
// and removals move their entries, and the clock of the TTL shares Tick with the chunks.
func TestBatchInChunks(t *testing.T) {
	const keys, batches, largest = 150_000, 1000, 1024
	pool := memory.NewPool(0)
	defer pool.Close()
	var k Keyed[int64]
	registry := state.NewRegistry("op").Bind(&k.Cursor)
	count := state.ValueIn[int64](registry, "count", state.TTL(time.Hour))
	var clock int64
	err := k.OpenKeyed(&stage.Context{
		Context: t.Context(), Operator: "op", Parallelism: 1, MaxParallelism: 16, Pool: pool,
		Logger: slog.New(slog.DiscardHandler), Metrics: new(stage.Metrics), Now: func() int64 { return clock / 50 },
	}, KeyedConfig[int64]{States: RegistryStates(registry)})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	hasher, err := keygroup.NewHasher[int64]()
	if err != nil {
		t.Fatal(err)
	}
	rng, want, chunked := rand.New(rand.NewPCG(1, 2)), map[int64]int64{}, 0
	for range batches {
		batch := make([]int64, 1+rng.IntN(largest))
		for i := range batch {
			if batch[i] = rng.Int64N(keys); rng.IntN(4) == 0 {
				batch[i] = batch[rng.IntN(i+1)]
			}
		}
		hashes := make([]uint32, len(batch))
		hasher.HashAll(batch, hashes)
		if err := k.BeginBatch(batch, hashes, make([]int64, len(batch))); err != nil {
			t.Fatal(err)
		}
		for i, key := range batch {
			k.Tick(i)
			k.Seek(i)
			n, err := count.Get()
			if err != nil || n != want[key] || k.store.Key() != key {
				t.Fatalf("key %d: the entry of key %d has the count %d, want %d (error: %v)", key, k.store.Key(), n, want[key], err)
			}
			if lag := clock/50 - k.Cursor.Now; lag > 3 {
				t.Fatalf("the clock of the TTL is %d ms behind", lag)
			}
			if clock++; rng.IntN(8) == 0 {
				delete(want, key)
				err = count.Clear()
			} else {
				want[key]++
				err = count.Set(n + 1)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if k.batch.first > 0 {
			chunked++
		}
		k.EndBatch()
	}
	if k.Len() != len(want) {
		t.Errorf("the store has %d keys, want %d", k.Len(), len(want))
	}
	if memory.CanPrefetch && chunked < batches/10 {
		t.Errorf("only %d batches were bound in chunks", chunked)
	}
}
