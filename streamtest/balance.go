package streamtest

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// balance describes what each operator has done with its records, for the message of a failed test. It is empty unless
// the harness is running.
func (c *core) balance() string {
	if c.run == nil {
		return ""
	}
	metrics := map[string][]*stage.Metrics{}
	var reasons map[string]health.Counts
	for _, n := range c.graph.Nodes {
		for _, s := range c.run.Subtasks(n.ID) {
			metrics[n.ID] = append(metrics[n.ID], s.Context.Metrics)
			if reasons == nil { // All operators share one monitor.
				reasons = health.CountsOf(s.Context.Context)
			}
		}
	}
	flows := observe.Flows{}.Plus(c.graph.Nodes, metrics)
	var operators []rest.OperatorReport
	for _, n := range c.graph.Nodes {
		// The failure already shows what the sinks of the harness have received.
		if isOutput := n.Role == graph.Sink && strings.HasPrefix(n.ID, "test-"); !isOutput {
			balance := flows.Balance(n, reasons[n.ID])
			operators = append(operators, rest.OperatorReport{Name: n.Label(), Role: string(n.Role), Outcomes: balance})
		}
	}
	return balanceText(operators)
}

// balance is core.balance for an attempt of a Job, which may have ended.
func (a *attempt) balance() string {
	report := a.recorder.Report()
	isOutput := func(o rest.OperatorReport) bool { return o.ID == outputID }
	return balanceText(slices.DeleteFunc(observe.ByCall(&report), isOutput))
}

func balanceText(operators []rest.OperatorReport) string {
	lines := observe.BalanceLines(operators)
	if len(lines) == 0 {
		return ""
	}
	return "\nrecords since the last start or restore:\n  " + strings.Join(lines, "\n  ")
}
