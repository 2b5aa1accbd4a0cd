package observe

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
)

// budgetShare is the share of the memory budget from which state is a warning.
const budgetShare = 0.8

// stateBudget reports state that is about to exceed its memory, which would fail the job.
func (f *facts) stateBudget() []rest.Finding {
	m := f.state.Memory
	if m.Budget == 0 || float64(m.Spent) < budgetShare*float64(m.Budget) {
		return nil
	}
	x := rest.Finding{
		Level: rest.LevelWarning, Rule: "state-near-budget",
		Summary: fmt.Sprintf("Running out of memory: state has reached %d %% of its budget", 100*m.Spent/m.Budget),
		Advice:  "The job fails at 100 %. Remove old state with a time to live, raise state.backend.heap.memory, or use the lsm backend.",
	}
	for _, o := range f.Operators {
		if m.ByOperator[o.ID] > m.ByOperator[x.Operator] {
			x.Operator = o.ID
		}
	}
	if x.Operator != "" {
		x.Summary += ", the largest part in " + f.name(x.Operator)
	}
	// The higher of the two rates is the safer estimate.
	growth := max(f.trend.rate(f.trend.from.memory, m.Spent), f.recent.rate(f.recent.from.memory, m.Spent))
	if growth > 0 {
		x.Summary += ", about " + humanize.Age(int64(1000*float64(m.Budget-m.Spent)/growth)) + " left"
	} else if f.trend.elapsed >= settled {
		x.Summary += ", and has not grown for " + humanize.Age(f.trend.elapsed.Milliseconds())
	}
	return []rest.Finding{x}
}
