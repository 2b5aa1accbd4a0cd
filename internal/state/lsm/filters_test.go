package lsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Missing keys are detected by the filters if the cache keeps them, and otherwise by one block read
// each. A filter is not read again for every fetch.
func TestFiltersAreUsedWhileCached(t *testing.T) {
	const rows, fetches = 300_000, 1000
	key := func(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }
	for memory, want := range map[int64][2]int{1 << 20: {1, fetches / 50}, 1 << 30: {fetches, fetches}} {
		d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: memory, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		d.cache.Reserve(minBlockCache)
		tier, err := d.Tier("op")
		if err != nil {
			t.Fatal(err)
		}
		l, err := tier.Load()
		for i := 0; i < rows && err == nil; i++ {
			err = l.Put(key(2*i), []byte("row"))
		}
		err = errors.Join(err, l.Commit())
		rng, asked := rand.New(rand.NewPCG(1, 2)), 0
		for range fetches {
			keys := [][]byte{key(4*rng.IntN(rows/2) + 1), key(4*rng.IntN(rows/2) + 3)}
			slices.SortFunc(keys, bytes.Compare)
			err = errors.Join(err, tier.Fetch(keys, func(int, []byte) error { return errors.New("a new key has a row") }))
			if tier.filters.wanted() {
				asked++
			}
		}
		tier.Close()
		if err := errors.Join(err, d.Close()); err != nil || asked < want[0] || asked > want[1] {
			t.Errorf("memory %d: filters were asked %d times, want %d to %d; error %v", memory, asked, want[0], want[1], err)
		}
	}
}
