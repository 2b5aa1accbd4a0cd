//go:build long

package stream

import (
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
)

// In batch mode the results follow the final watermark of an untimed source, and a union with a timed
// stream would make them late.
func TestUntimedWindowsHoldTheFinalWatermarkOnlyInBatchMode(t *testing.T) {
	for _, batch := range []bool{false, true} {
		if e := (windowEnd{untimed: allSources}); e.holds(&stage.Context{Batch: batch}) != batch {
			t.Errorf("batch mode %t: holds is %t", batch, !batch)
		}
	}
}
