package exchange

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/batchtest"
)

// fastChannel is a channel into a consumer whose intake sets no limit.
type fastChannel struct{ *Channel }

func (c fastChannel) BatchLimit() int { return 1 << 20 }

func isFilled(c stage.Channel) bool { return c.(fastChannel).filled.Load() }

// allocatedRecords lets a producer write until it has no room, and returns the number of records
// for which it has allocated batches.
func allocatedRecords(t *testing.T, edge stage.EdgeFactory, p graph.Partition, width int) (records int) {
	t.Helper()
	targets := make([]stage.Channel, width)
	for i := range targets {
		targets[i] = fastChannel{newChannel(&Producer{Waker: stage.NewWaker()}, &stage.Intake{}, width, nil)}
	}
	w, err := edge.NewWriter(p, targets, 0, 1024)
	if err != nil {
		t.Fatal(err)
	}
	vals := make([]int, 16)
	in := batchtest.Rows(vals, make([]int64, 16))
	for next := 0; !slices.ContainsFunc(targets, isFilled); {
		for i := range vals {
			vals[i] = next
			next++
		}
		if err := w.Receiver().Receive(in); err != nil {
			t.Fatal(err)
		}
	}
	w.Flush()
	for _, c := range targets {
		for e, ok := c.(fastChannel).Poll(); ok; e, ok = c.(fastChannel).Poll() {
			records += e.Batch.(*stage.Rows).Vals.Cap
		}
	}
	return records
}

func TestTheMemoryOfAProducerDoesNotGrowWithTheEdge(t *testing.T) {
	full := stage.BatchLimit(erased.Of[int]())
	for p, edge := range map[graph.Partition]stage.EdgeFactory{
		graph.Hash:      stage.NewHashEdge(func(v int) int { return v }),
		graph.Rebalance: stage.SpreadEdge{Records: erased.Of[int]()},
		graph.Broadcast: stage.SpreadEdge{Records: erased.Of[int]()},
	} {
		for _, width := range []int{1, 2, 3, 4, 7, 16, 64, 256} {
			if got := allocatedRecords(t, edge, p, width); got < Bound*full || got > subtaskBatches*full {
				t.Errorf("%s to %d subtasks: batches for %d records, want %d to %d", p, width, got, Bound*full, subtaskBatches*full)
			}
		}
	}
}
