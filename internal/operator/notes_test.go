package operator

import (
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
)

func TestMaxEventTimeStaysUnknownUntilTheWatermarkAdvances(t *testing.T) {
	var k Keyed
	k.Context, k.Watermark = &stage.Context{Restore: &stage.Restore{Watermark: new(int64(50))}}, 50
	k.Observe([]int64{60})
	if got := k.storedMaxEventTime(); got != nil {
		t.Errorf("got %d, although the restored state can hold later records", *got)
	}
	k.Observe([]int64{120})
	k.Watermark = 60
	if got := k.storedMaxEventTime(); got == nil || *got != 120 {
		t.Errorf("got %v, want 120", got)
	}
}
