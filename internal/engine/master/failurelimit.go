package master

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/recovery"
)

// LimitsFailures reports whether a source has set a jobcontext.FailureLimit. Each failure must then end the attempt,
// because the ledger counts only those.
func (m *Master) LimitsFailures() bool {
	for _, e := range m.enumerators {
		if e.failureLimit.Load() != nil {
			return true
		}
	}
	return false
}

// applyFailureLimits makes the error of the attempt fatal if it reaches the limit of a source.
func (m *Master) applyFailureLimits(err error) error {
	for _, e := range m.enumerators {
		limit := e.failureLimit.Load()
		if limit == nil || recovery.Fatal(err) {
			continue
		}
		if n := m.attempt.RecentRuns(limit.ResetAfter, limit.Runs); n == limit.Runs {
			return recovery.AsFatal(fmt.Errorf("%w; source %q ends the job after %s in quick succession, because %s", err, e.id, humanize.Count(n, "interruption"), limit.Reason))
		}
	}
	return err
}
