package embedded

import (
	"testing"

	"github.com/weirstream/weir/internal/snapshot"
)

func TestAnAdvanceIsResumedOnlyUpToWhatEverySubtaskHasSeen(t *testing.T) {
	ahead := snapshot.Subtask{Watermark: new(int64(100)), Interrupted: true}
	op := &snapshot.Operator{Subtasks: []snapshot.Subtask{ahead, {Watermark: new(int64(10))}}}
	if !interrupted(op) || *lowestWatermark(op) != 10 {
		t.Errorf("resumed: %t, to %d; want true and 10", interrupted(op), *lowestWatermark(op))
	}
	if op.Subtasks[1].Watermark = nil; interrupted(op) || lowestWatermark(op) != nil {
		t.Error("a watermark is restored although a subtask had none")
	}
	if own := restoredWatermark(op, 0, 2); own == nil || *own != 100 || restoredWatermark(op, 1, 2) != nil || restoredWatermark(op, 0, 3) != nil {
		t.Error("want each subtask's own watermark at the same parallelism, and none at another")
	}
}
