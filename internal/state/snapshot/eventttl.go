package snapshot

import "math"

// ExpiredUntil returns the lowest Unkeyed.ExpiredUntil of the subtasks, between which keys may move. It is math.MinInt64
// if a subtask has none.
func ExpiredUntil(subtasks []Subtask) int64 {
	if len(subtasks) == 0 {
		return math.MinInt64
	}
	lowest := int64(math.MaxInt64)
	for _, s := range subtasks {
		if s.ExpiredUntil == nil {
			return math.MinInt64
		}
		lowest = min(lowest, *s.ExpiredUntil)
	}
	return lowest
}

// LastWrite estimates the event time of the last write of the subtasks, for values that were stored without a time. It
// errs on the late side, so that they do not expire early. now is the wall clock.
func LastWrite(subtasks []Subtask, now int64) int64 {
	latest, _ := MaxEventTime(subtasks)
	if latest == math.MinInt64 {
		return now
	}
	// One record with a wrong clock must not keep all values for years.
	plausible := now
	for _, s := range subtasks {
		if s.Watermark != nil {
			plausible = max(plausible, *s.Watermark)
		}
	}
	return min(latest, plausible)
}
