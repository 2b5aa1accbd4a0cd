//go:build long

package streamtest_test

import (
	"maps"
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// measuring counts its subtask's words in a gauge, and their lengths in a histogram of the same name.
type measuring struct {
	seen         float64
	set, observe func(float64)
}

func (m *measuring) Open(r *stream.Runtime) error {
	m.set = r.Gauge("words")
	m.observe = r.Histogram("words", 1, 3)
	return nil
}

func (m *measuring) Process(_ *stream.Ctx[string, string], w word) error {
	m.seen++
	m.set(m.seen)
	m.observe(float64(len(w)))
	return nil
}

func TestGaugesAndHistograms(t *testing.T) {
	h := streamtest.Process(t, word.self, func(*state.Registry) *measuring { return &measuring{} }, streamtest.Parallelism(16))
	want := func(count int64, sum float64, atMost map[float64]int64) {
		t.Helper()
		gotCount, gotSum, gotAtMost := h.Histogram("words")
		if gauge := h.Gauge("words"); gauge != float64(count) || gotCount != count || gotSum != sum || !maps.Equal(gotAtMost, atMost) {
			t.Errorf("the gauge is %v, and the histogram has the count %d, the sum %v and the buckets %v", gauge, gotCount, gotSum, gotAtMost)
		}
	}
	h.Push("a", "bb", "ccc", "dddd", "a")
	want(5, 11, map[float64]int64{1: 2, 3: 4})
	h.Rescale(3)
	want(0, 0, map[float64]int64{1: 0, 3: 0})
	h.Push("bb")
	want(1, 2, map[float64]int64{1: 0, 3: 1})
	if count, _, atMost := h.Histogram("unknown"); count != 0 || len(atMost) != 0 || h.Gauge("unknown") != 0 || h.Counter("words") != 0 {
		t.Error("an unknown name has a value")
	}
}
