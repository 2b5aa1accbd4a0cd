//go:build long

package growth

import (
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type shelfItem struct{ Shelf, ID int64 }

// shelfCounter counts the records of each ID in one map per shelf. A negative ID clears the map.
type shelfCounter struct{ counts state.Map[int64, int64] }

func (f *shelfCounter) Process(ctx *stream.Ctx[int64, int64], r shelfItem) error {
	if r.ID < 0 {
		return f.counts.Clear()
	}
	return f.counts.Update(r.ID, func(n *int64, _ bool) error { *n++; ctx.Emit(*n); return nil })
}

// A large map prefetches for later records, whose maps may be large, small, cleared or absent.
func TestLargeMapBesideOtherMapsInOneBatch(t *testing.T) {
	h := streamtest.Process(t, func(r shelfItem) int64 { return r.Shelf }, func(r *state.Registry) *shelfCounter {
		return &shelfCounter{state.MapIn[int64, int64](r, "counts")}
	})
	var in []shelfItem
	var want []int64
	for i := range int64(80_000) {
		in = append(in, shelfItem{0, i % 40_000}, shelfItem{1 + i%30_000, i})
		want = append(want, 1+i/40_000, 1)
		if i%7 == 0 {
			in = append(in, shelfItem{1 + (i+1)%30_000, -1})
		}
	}
	h.Push(append(in, shelfItem{0, -1}, shelfItem{0, 1})...)
	h.Expect(append(want, 1)...)
}
