package stage

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// A batch has room for at most twice its records, and grows without changing where batches end.
func TestBatchesGrowWithTheirRecords(t *testing.T) {
	spread := SpreadEdge{Records: erased.Of[int]()}
	for name, edge := range map[string]EdgeFactory{
		"hash":   NewHashEdge(func(v int) int { return -v }),
		"spread": spread,
		"custom": CustomEdge{SpreadEdge: spread, Partition: func(erased.Ref, int) int { return 0 }},
	} {
		ls, cs := lines(1)
		w, err := edge.NewWriter(graph.Rebalance, cs, 0, 128)
		if err != nil {
			t.Fatal(err)
		}
		r := w.Receiver()
		if r.connected != nil {
			r.connected(Connection{From: &Context{}, To: &Context{}})
		}
		send := func(n int) (sizes []int, capacity int) {
			ls[0].elements = nil
			in := rows(n)
			for from := 0; from < n; from += 7 {
				if err := r.Receive(in.part(from, min(from+7, n))); err != nil {
					t.Fatal(err)
				}
			}
			w.Flush()
			if got := ls[0].vals(); !slices.Equal(got, Vals[int](in)) {
				t.Fatalf("%s: %d records arrive as %v", name, n, got)
			}
			for _, e := range ls[0].elements {
				b := e.Batch.(*Rows)
				for i, v := range Vals[int](b) {
					if b.Times[i] != int64(10*v) || b.Keyed() && (Keys[int](b)[i] != -v || b.Hashes[i] == 0) {
						t.Fatalf("%s: record %d has lost its time, key or hash", name, v)
					}
				}
				sizes, capacity = append(sizes, b.Len()), b.Vals.Cap
				b.Recycle()
			}
			return sizes, capacity
		}
		for _, n := range []int{1, 9, 100, 700} {
			if sizes, capacity := send(n); len(sizes) != 1 || capacity > max(2*n, minBatchCapacity) {
				t.Errorf("%s: %d records arrive in batches of %v with room for %d", name, n, sizes, capacity)
			}
		}
		if sizes, _ := send(2*batchMax + 1); !slices.Equal(sizes, []int{batchMax, batchMax, 1}) {
			t.Errorf("%s: batches of %v", name, sizes)
		}
		for range 20 {
			send(1)
		}
		if _, capacity := send(1); capacity != minBatchCapacity {
			t.Errorf("%s: after a burst, a batch of one record has room for %d", name, capacity)
		}
	}
}
