package recovery

import "time"

// RecentRuns counts this attempt and the attempts that have run just before it, however they have ended. The count ends
// at limit, and with an attempt that has lasted for resetAfter. The ledger has no time for a failure, so an earlier
// attempt lasts until the next begins.
func (a *Attempt) RecentRuns(resetAfter time.Duration, limit int) int {
	return a.starter.view.recentRuns(a.starter.claim, a.now(), resetAfter.Milliseconds(), limit)
}

func (h *history) recentRuns(own Record, now, resetAfter int64, limit int) int {
	runs, began, ended := 1, own.Time, now
	for n := own.Attempt - 1; n > 0 && runs < limit && ended-began < resetAfter; n-- {
		_, known := h.claims[n]
		restored, ran := h.restored[n]
		switch {
		case !known: // The summary has omitted the attempt, which may have run.
			runs++
		case ran:
			runs++
			began, ended = restored.Time, began
		}
	}
	return runs
}
