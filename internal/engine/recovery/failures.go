package recovery

import "time"

// FailuresInARow counts this attempt, which has failed, and the attempts just before it that have run and not stopped.
// The count ends at limit, and with an attempt that has lasted for resetAfter. The ledger has no time for a failure, so
// an earlier attempt lasts until the next begins.
func (a *Attempt) FailuresInARow(resetAfter time.Duration, limit int) int {
	return a.starter.view.failuresInARow(a.starter.claim, a.now(), resetAfter.Milliseconds(), limit)
}

func (h *history) failuresInARow(own Record, now, resetAfter int64, limit int) int {
	failures, began, ended := 1, own.Time, now
	for n := own.Attempt - 1; n > 0 && failures < limit && ended-began < resetAfter; n-- {
		_, known := h.claims[n]
		restored, ran := h.restored[n]
		switch {
		case h.final[n].Kind == StoppedRecord:
			return failures
		case !known: // The summary has omitted the attempt, which may have failed.
			failures++
		case ran:
			failures, began, ended = failures+1, restored.Time, began
		}
	}
	return failures
}
