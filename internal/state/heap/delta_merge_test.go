package heap

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// newLoadedRig returns a rig whose base is so large that a delta of a few keys is tiny.
func newLoadedRig(t *testing.T, rng *rand.Rand) (*chainRig, stored) {
	r := newChainRig(t)
	keys := make([]int64, 50_000)
	for i := range keys {
		keys[i] = int64(i)
	}
	for part := range slices.Chunk(keys, 1000) {
		r.set(rng, part...)
	}
	return r, r.checkpoint(true)
}

// Keys are removed and return within the merged deltas, and some checkpoints fail or have no changes.
func TestChainMergesTinyDeltas(t *testing.T) {
	rng := rand.New(rand.NewPCG(13, 14))
	r, base := newLoadedRig(t, rng)
	last, merges := base, 0
	for i := range 2 * chainFiles {
		if rng.IntN(8) > 0 {
			r.set(rng, rng.Int64N(30), rng.Int64N(30))
		}
		s := r.checkpoint(rng.IntN(8) > 0)
		if s.sub.File != base.sub.File || s.bytes > base.bytes/50 || len(s.files) > 4*mergeWidth {
			t.Fatalf("checkpoint %d writes %d bytes and has the files %v; the base is %v", i, s.bytes, s.files, base.files)
		}
		if len(s.files) < len(last.files) {
			merges++
			r.holds(s)
		}
		last = s
	}
	if merges == 0 {
		t.Error("no checkpoint has merged deltas")
	}
}

// If the removed keys of earlier checkpoints exceed their limit, their deltas stay, and later deltas are merged again.
func TestChainKeepsDeltasWhoseRemovalsAreForgotten(t *testing.T) {
	rng := rand.New(rand.NewPCG(15, 16))
	r, base := newLoadedRig(t, rng)
	var files []int
	for key := int64(0); len(files) < mergeWidth+1; key++ {
		if r.model[key] == 0 {
			continue
		}
		for r.model[key] != 0 {
			r.set(rng, key)
		}
		if len(files) == 2 { // This snapshot is the first that needs the first removal only for a merge.
			r.store.core.delta.limit = 0
		}
		s := r.checkpoint(true)
		r.holds(s)
		if s.sub.File != base.sub.File {
			t.Fatalf("the base was rewritten after the checkpoints with %v files", files)
		}
		files = append(files, len(s.files))
	}
	if want := []int{2, 3, 4, 5, 3}; !slices.Equal(files, want) {
		t.Errorf("the checkpoints have %v files, want %v", files, want)
	}
}
