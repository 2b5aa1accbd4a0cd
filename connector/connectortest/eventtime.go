package connectortest

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/watermark"
)

// watermarkTracker computes a reader's watermark as the engine does.
type watermarkTracker[T any] struct {
	time   func(T) int64
	splits *splittime.Tracker
	// begun holds the watermark at the time each split was added. Records at or below it were
	// already late, which is not the reader's fault.
	begun map[string]int64
}

func newWatermarkTracker[T any](at func(T) int64) *watermarkTracker[T] {
	strategy := watermark.Monotonous(func(v T) time.Time { return time.UnixMilli(at(v)) })
	splits := splittime.NewTracker(*splittime.Of(splittime.Typed[T](strategy)))
	return &watermarkTracker[T]{time: at, splits: splits, begun: map[string]int64{}}
}

func (t *watermarkTracker[T]) added(ids []string) {
	if len(ids) == 0 {
		t.splits.Unassigned()
	}
	for _, id := range ids {
		t.splits.Add(id)
		t.begun[id] = t.splits.Watermark()
	}
}

// emitted checks that no record is late with respect to the combined watermark of the reader's
// splits.
func (t *watermarkTracker[T]) emitted(split string, out *connector.Output[T]) error {
	times := make([]int64, len(out.Vals))
	for i, v := range out.Vals {
		times[i] = t.time(v)
		if promised := t.splits.Watermark(); times[i] <= promised && promised > t.begun[split] {
			return fmt.Errorf("a record of split %s is late: its time is %d, but the reader's watermark is at %d", split, times[i], promised)
		}
	}
	for vals := out.Vals; len(vals) > 0; {
		n := t.splits.OnBatch(split, erased.SliceOf(vals), times, 0).Taken
		vals, times = vals[n:], times[n:]
	}
	t.splits.Advance()
	return nil
}

func (t *watermarkTracker[T]) finished(id string) {
	t.splits.Release(id)
	t.splits.Advance()
}

// testWatermark uses batches of one record, so that splits can drift apart as far as possible. It
// runs from the beginning, and from a snapshot in the middle, where one reader gets several splits
// at once.
func testWatermark[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	if s.Time == nil {
		t.Skip("SourceSuite.Time is not set")
	}
	first := s.start(t, 3, nil, 1)
	first.until(len(s.Want) / 2)
	before, snap := first.records, first.Snapshot(1)
	first.toEnd()
	first.wantAll(first.records, "from the beginning")
	first.close()

	second := s.start(t, 1, snap, 1)
	second.toEnd()
	second.wantAll(join(before, second.records), "from the middle")
	second.wantFinished()
	second.close()
}
