package stream

import (
	"math"

	"github.com/weirstream/weir/internal/stage"
)

// storeSentWatermark sets the watermark in the snapshot of an operator that gives its results a time
// after sent, the last watermark before the final one that it has passed on.
//
// The kit stores no watermark during the final advance, but the remaining results need it: the windows
// downstream restore theirs. A subtask that has passed the final watermark stores none, because a
// restore takes the lowest, and such a subtask no longer holds those windows back.
func storeSentWatermark(part *stage.Part, sent int64, passedFinal bool) {
	switch {
	case passedFinal:
		part.Watermark, part.Interrupted = nil, false
	case part.Watermark == nil && sent > math.MinInt64:
		part.Watermark = &sent
	}
}
