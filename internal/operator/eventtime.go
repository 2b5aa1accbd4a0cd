package operator

import (
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
)

// NoTimestampRemedy ends the errors about a record without an event time.
const NoTimestampRemedy = "(pass stream.From a watermark strategy that assigns timestamps, for example watermark.Bounded; " +
	"if there is one, its function may have returned the zero time.Time, for example for a missing field)"

// RequireTime returns a graph.Failures.CheckTime with the error of each input for a missing event time.
func RequireTime(missing ...error) func(input int, millis int64) error {
	return func(input int, millis int64) error {
		if millis == connector.NoTimestamp {
			return missing[input]
		}
		return nil
	}
}

// Shift returns t + d, limited to the range of int64.
func Shift(t, d int64) int64 {
	sum := t + d
	switch {
	case d > 0 && sum < t:
		return math.MaxInt64
	case d < 0 && sum > t:
		return math.MinInt64
	}
	return sum
}

// StoreSentWatermark sets the watermark in the snapshot of an operator that gives its results a time
// after sent, the last watermark before the final one that it has passed on.
//
// The kit stores no watermark during the final advance, but the remaining results need it: the windows
// downstream restore theirs. A subtask that has passed the final watermark stores none, because a
// restore takes the lowest, and such a subtask no longer holds those windows back. Its mark tells it
// from a subtask that has no watermark yet; see stage.Part.Interrupted.
func StoreSentWatermark(part *stage.Part, sent int64, passedFinal bool) {
	switch {
	case passedFinal:
		part.Watermark, part.Interrupted = nil, true
	case part.Watermark == nil && sent > math.MinInt64:
		part.Watermark = &sent
	}
}
