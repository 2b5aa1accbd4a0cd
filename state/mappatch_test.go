package state

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// A patch since a snapshot turns the map of that snapshot, and of each later one, into the present
// map, also while the log is trimmed or lost and the map moves between pages and a block.
func TestPatchAppliesToEveryLaterVersion(t *testing.T) {
	s, h := newStore(t, 1, func(r *Registry) Map[int64, int64] { return MapIn[int64, int64](r, "m") })
	s.seek(0)
	var now uint32
	s.cur.Snapshots = &now
	rng := rand.New(rand.NewPCG(1, 2))
	f := s.reg.core().Fields()[0]
	model := map[int64]int64{-1: 0}
	ok(t, h.Put(-1, 0))
	versions, patched := [][]byte{nil}, 0
	for round := range int64(150) {
		changes, removals := rng.IntN(600), 3
		if how := rng.IntN(20); how < 2 || len(model) < 3000 {
			changes, removals = 12_000, how%2*10
		}
		if round >= 140 { // the map grows steadily, so its marks must grow too
			changes = 0
			for k := range int64(len(model) / 6) {
				model[round<<32+k] = k
				ok(t, h.Put(round<<32+k, k))
			}
		}
		for range changes {
			k := rng.Int64N(6000)
			if rng.IntN(10) < removals {
				delete(model, k)
				ok(t, h.Remove(k))
			} else {
				model[k] = rng.Int64()
				ok(t, h.Put(k, model[k]))
			}
		}
		now++
		view := s.cur.Arena.View()
		whole, err := f.Append(nil, s.cur.P, view)
		ok(t, err)
		versions = append(versions, whole)
		since := now - min(now, uint32(1+rng.IntN(12)))
		if !f.CanPatch(s.cur.P, view, since) {
			continue
		}
		patched++
		patches := snapshot.NewMapPatches(8, false)
		ok(t, patches.Add(f.Patcher.AppendPatch(nil, s.cur.P, view, since)))
		result, err := patches.Apply(versions[since+rng.Uint32N(now-since)])
		ok(t, err)
		n, result, err := cell.CutCount(result)
		ok(t, err)
		got := map[int64]int64{}
		for ; len(result) > 0; result = result[16:] {
			got[int64(binary.LittleEndian.Uint64(result))] = int64(binary.LittleEndian.Uint64(result[8:]))
		}
		if n != len(model) || !maps.Equal(got, model) {
			t.Fatalf("snapshot %d: the patch since %d gives %d entries, want %d, or they differ", now, since, n, len(model))
		}
	}
	if patched < 20 {
		t.Errorf("%d patches: the case tests little", patched)
	}
	ok(t, h.Clear())
	equals(t, "live bytes", s.cur.Arena.Live(), 0)
}
