package inputend

import (
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/declare"
)

// In batch mode the results follow the final watermark of an untimed source, and a union with a timed
// stream would make them late.
func TestUntimedWindowsHoldTheFinalWatermarkOnlyInBatchMode(t *testing.T) {
	for _, batch := range []bool{false, true} {
		if e := (Progress{Untimed: declare.AllSources}); e.Holds(&stage.Context{Batch: batch}) != batch {
			t.Errorf("batch mode %t: holds is %t", batch, !batch)
		}
	}
}
