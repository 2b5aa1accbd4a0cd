package lsm

import (
	"bytes"
	"testing"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

// A live read names a state by its place among the declared ones, which is not that in the rows.
func TestPeekWithAnExtendedLayout(t *testing.T) {
	for _, budget := range []int64{memory.NoBudget, 1 << 20} {
		pool, cur := memory.NewPool(0), &entry.Cursor{}
		reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
		added, old := state.ListIn[string](reg, "added"), state.ListIn[string](reg, "old")
		o := heap.Options{Operator: "op", Fields: (*cell.Registry)(reg).Fields(), Cursor: cur, MaxParallelism: 1, Pool: pool}
		o.Layout = heap.ExtendLayout(heap.Layout(o.Fields[1:]), true, o.Fields)
		backend("small", budget).Prepare(t, &o)
		s, err := heap.New[int64](o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close(); pool.Close() })
		eachKey(s, 0, 2, func(int64) { _, _ = added.Add("added"), old.Add("old") })
		hasher, _ := keygroup.NewHasher[int64]()
		for i, f := range o.Fields {
			pieces, err := s.Peek(0, hasher.Hash(0), i, func(int) error { return nil })
			if err != nil || len(pieces) != 1 || !bytes.HasSuffix(pieces[0], []byte(f.Name)) {
				t.Errorf("the state %s has %q, error %v", f.Name, pieces, err)
			}
		}
	}
}
