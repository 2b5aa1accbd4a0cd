package worker

import (
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestAdvanceResumesUpToTheMinimumWatermark(t *testing.T) {
	ahead := snapshot.Subtask{Unkeyed: snapshot.Unkeyed{Watermark: new(int64(100)), Interrupted: true}}
	op := &snapshot.Operator{Subtasks: []snapshot.Subtask{ahead, {
		Unkeyed: snapshot.Unkeyed{Watermark: new(int64(10))},
	}}}
	if !interrupted(op) || *lowestWatermark(op) != 10 {
		t.Errorf("resumed: %t, to %d; want true and 10", interrupted(op), *lowestWatermark(op))
	}
	op.Subtasks[1].Watermark = nil
	if interrupted(op) {
		t.Error("the advance is resumed although a subtask had no watermark")
	}
	r := &Restored{atLeastOnce: true}
	if own := r.watermark(op, 0, 2); own == nil || *own != 100 || r.watermark(op, 1, 2) != nil || r.watermark(op, 0, 3) != nil {
		t.Error("at least once: want each subtask's own watermark at the same parallelism, and none at another")
	}
	if wm := new(Restored).watermark(op, 1, 3); wm == nil || *wm != 100 {
		t.Error("exactly once: the windows that have fired do not stay closed")
	}
}
