package splitreader

import (
	"errors"
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/emitted"
)

func (h *harness) addNumbered(n int) (ids []string) {
	var splits []split
	for i := range n {
		ids = append(ids, strconv.Itoa(i))
		splits = append(splits, split{id: ids[i]})
	}
	if err := h.reader.AddSplits(splits); err != nil {
		h.Fatal(err)
	}
	return ids
}

func TestResumedSplitsEmitTheirParkedBatchesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, true, 100, Capacity(100))
		ids := h.addNumbered(30)
		if err := h.reader.PauseSplits(ids[1:], nil); err != nil {
			t.Fatal(err)
		}
		for first := range 2 {
			for _, id := range ids[1:] {
				h.feed <- batch(id, first, 1)
			}
		}
		h.feed <- batch("0", 0, 1)
		h.want(connector.More, "0", 0)
		for _, id := range ids[1:] {
			h.feed <- batch(id, 2, 1)
			err := errors.Join(h.reader.PauseSplits(nil, []string{id}), h.reader.PauseSplits([]string{id}, nil))
			if err := errors.Join(err, h.reader.PauseSplits(nil, []string{id})); err != nil {
				t.Fatal(err)
			}
			for first := range 3 {
				h.want(connector.More, id, first)
			}
		}
	})
}

// With AlignUnalignedSplits, the engine goes on to pause each split that gets ahead.
func TestRefusedPauseCostsTheSameWithManySplits(t *testing.T) {
	bytesPerPause := func(n int) (bytes uint64) {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, false, 100)
			ids := h.addNumbered(n)
			synctest.Wait()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for i := range 100 {
				if err := h.reader.PauseSplits(ids[i:i+1], nil); !errors.Is(err, errors.ErrUnsupported) {
					t.Fatalf("got %v", err)
				}
			}
			runtime.ReadMemStats(&after)
			bytes = (after.TotalAlloc - before.TotalAlloc) / 100
		})
		return bytes
	}
	if few, many := bytesPerPause(500), bytesPerPause(5000); many > 3*few {
		t.Errorf("a pause allocates %d bytes with 500 splits, but %d with 5000", few, many)
	}
}

func TestObserverSeesEachPositionThatASnapshotWouldHave(t *testing.T) {
	h := &harness{T: t, script: newScript(), out: connector.NewOutput[int](2)}
	h.engine = engine{ctx: t.Context(), wake: make(chan struct{}, 1)}
	var last split
	observer := emitted.Context{ReaderContext: h.engine, Moved: func(id string, at int64) { last = split{id, at} }}
	h.reader = New[int, split](observer, h.script)
	if err := h.reader.Start(); err != nil {
		t.Fatal(err)
	}
	defer h.reader.Close()
	h.addNumbered(1)
	h.feed <- batch("0", 0, 3)
	h.want(connector.More, "0", 0, 1)
	h.wantSplits(last)
	h.want(connector.More, "0", 2)
	h.wantSplits(last)
}
