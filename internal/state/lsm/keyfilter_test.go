package lsm

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
)

// A filter excludes no row, however the row was written and at any step of a scan. With less memory it excludes fewer
// absent keys, and stays within its part of the memory.
func TestKeyFilterDegradesWithMemory(t *testing.T) {
	const rounds, each = 60, 300
	for bits, percent := range map[int64]int{64: 97, 8: 90, 4: 70, 1: 0} {
		limit := rounds * each * bits / 8
		d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: 2 * limit * filterShare, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		tier, rng := d.LazyTier("op"), rand.New(rand.NewPCG(1, 2))
		random := func() []byte { return binary.BigEndian.AppendUint64(nil, rng.Uint64()) }
		var written [][]byte
		for round := range 2 * rounds { // The last rounds only read.
			if round < rounds {
				keys := ascendingKeys(random(), each)
				written = append(written, keys...)
				err = errors.Join(err, writeKeys(tier, round, keys))
			}
			for range each / 4 * (1 + 15*(round/rounds)) {
				_, missed := tier.Elements().Get(random())
				err = errors.Join(err, missed)
			}
			err = errors.Join(err, tier.Elements().Idle(), tier.Maintain(0))
			for _, key := range written {
				if tier.filter.excludes(key) {
					t.Fatalf("%d bits for each key: the filter excludes a row in round %d", bits, round)
				}
			}
		}
		excluded := 0
		for range 1000 {
			if tier.filter.excludes(random()) {
				excluded++
			}
		}
		if size := d.filterBytes.Load(); excluded < 10*percent || size > limit+8 {
			t.Errorf("%d bits for each key: %d bytes exclude %d of 1000 absent keys", bits, size, excluded)
		}
		tier.Close()
		if err := errors.Join(err, d.Close()); err != nil || d.filterBytes.Load() != 0 {
			t.Errorf("the filter keeps %d bytes after Close; error %v", d.filterBytes.Load(), err)
		}
	}
}

func ascendingKeys(prefix []byte, n int) (keys [][]byte) {
	for i := range n {
		keys = append(keys, binary.BigEndian.AppendUint16(prefix[:len(prefix):len(prefix)], uint16(i)))
	}
	return keys
}

// writeKeys writes rows in one of three ways. The elements stay uncommitted.
func writeKeys(tier *Tier, way int, keys [][]byte) (err error) {
	var changes heap.Changes
	switch way % 3 {
	case 0:
		changes = tier.Change()
	case 1:
		changes, err = tier.Load()
	default:
		for _, key := range keys {
			err = errors.Join(err, tier.Elements().Put(key, []byte("row")))
		}
		return err
	}
	for _, key := range keys {
		err = errors.Join(err, changes.Put(key, []byte("row")))
	}
	return errors.Join(err, changes.Commit())
}
