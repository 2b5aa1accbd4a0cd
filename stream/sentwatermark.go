package stream

import (
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
)

// storeSentWatermark sets the watermark in the snapshot of an operator that gives its results a time
// after sent, the last watermark before the final one that it has passed on.
//
// The kit stores no watermark during the final advance, but the remaining results need it: the windows
// downstream restore theirs. A subtask that has passed the final watermark stores none, because a
// restore takes the lowest, and such a subtask no longer holds those windows back. Its mark tells it
// from a subtask that has no watermark yet; see stage.Part.Interrupted.
func storeSentWatermark(part *stage.Part, sent int64, passedFinal bool) {
	switch {
	case passedFinal:
		part.Watermark, part.Interrupted = nil, true
	case part.Watermark == nil && sent > math.MinInt64:
		part.Watermark = &sent
	}
}
