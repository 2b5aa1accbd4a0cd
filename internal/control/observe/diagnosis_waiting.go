package observe

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// waitingRecords finds the operators in which records wait for a retry. causes are the findings of those that hold up
// the whole job.
func (f *facts) waitingRecords() (causes, others []rest.Finding) {
	for _, o := range f.Operators {
		w := stage.WaitingIn(f.state.Metrics[o.ID])
		if w.Records == 0 {
			continue
		}
		records := fmt.Sprintf("%s of %s in %s, the oldest for %s",
			humanize.Count(w.Records, "record"), humanize.Count(w.Keys, "key"), f.name(o.ID), f.age(w.Since))
		x := rest.Finding{Level: rest.LevelWarning, Rule: "waiting-records", Operator: o.ID}
		cause := "The error of the oldest: " + firstLine(w.Cause)
		switch {
		case w.Full:
			x.Rule, x.Summary = "waiting-limit", "Back-pressure at the limit of waiting records: "+records
			x.Advice = "Retries and checkpoints continue. Repair the service, or raise the number in stream.AsyncRetryLater. " + cause
			causes = append(causes, x)
		case w.DelaysEnd:
			x.Summary = "The input has ended, and the job waits for retries: " + records
			x.Advice = "A stop keeps these records for the next start. " + cause
			causes = append(causes, x)
		case f.Time-w.Since >= health.RetryGrace.Milliseconds():
			x.Summary, x.Advice = "Waiting for retries: "+records, "The other keys are not held up. "+cause
			others = append(others, x)
		}
	}
	return causes, others
}

// isHeldByWaitingRecords reports whether an operator counts as busy only because of its waiting records.
func (f *facts) isHeldByWaitingRecords() bool {
	causes, _ := f.waitingRecords()
	return len(causes) > 0
}
