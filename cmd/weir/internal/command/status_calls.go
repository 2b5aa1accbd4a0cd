package command

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
)

// callTable is the table of a job's calls and operators.
type callTable struct {
	table
	report    *rest.Report
	operators map[string]rest.OperatorReport
	// bottleneck is the id of the operator that limits the job, or "".
	bottleneck string
	// hasRows is true if there is a column for the rows of tables.
	hasRows bool
}

// writeCalls writes a line for each call and, if parts is true, for each operator of a call that has
// several. A call that lies within the stage of the line before it is indented, and has no shares of time.
func writeCalls(b *strings.Builder, r *rest.Report, parts bool) {
	t := newCallTable(r)
	calls := r.Calls
	if calls == nil {
		for _, o := range r.Operators {
			calls = append(calls, alone(o))
		}
	}
	for i, c := range calls {
		chained := i > 0 && !slices.ContainsFunc(c.Operators, func(id string) bool { return t.operators[id].Stage != calls[i-1].Stage })
		indent := ""
		if chained {
			indent = "  "
		}
		t.addCall(indent, c, !chained)
		if parts && len(c.Operators) > 1 {
			for k, id := range c.Operators {
				branch := "├─ "
				if k == len(c.Operators)-1 {
					branch = "└─ "
				}
				t.addCall(indent+branch, alone(t.operators[id]), !chained)
			}
		}
	}
	t.write(b)
	if t.bottleneck != "" {
		b.WriteString("  * the bottleneck\n")
	}
	if !parts && len(calls) < len(r.Operators) {
		b.WriteString("  --parts lists all " + humanize.Count(len(r.Operators), "operator") + "\n")
	}
}

// alone returns an operator as a call of its own.
func alone(o rest.OperatorReport) rest.CallReport {
	return rest.CallReport{OperatorReport: o, Operators: []string{o.ID}}
}

func newCallTable(r *rest.Report) *callTable {
	t := &callTable{report: r, operators: map[string]rest.OperatorReport{}, bottleneck: bottleneckOf(r)}
	for _, o := range r.Operators {
		t.operators[o.ID] = o
	}
	t.head = []string{"operator", "in", "out", "busy", "back-pr.", "wm lag", "late", "skipped", "state", ""}
	t.hasRows = slices.ContainsFunc(r.Calls, func(c rest.CallReport) bool { return c.Rows != nil })
	if t.hasRows {
		t.head = slices.Insert(t.head, 1, "rows")
	}
	return t
}

func (t *callTable) addCall(prefix string, c rest.CallReport, withShares bool) {
	name := prefix + c.Name
	in := "-"
	out := "-"
	busy := ""
	backPressured := ""
	if slices.Contains(c.Operators, t.bottleneck) {
		name += " *"
	}
	if c.Role != "source" {
		in = rateText(c.RateIn)
	}
	if c.Role != "sink" {
		out = rateText(c.RateOut)
	}
	if withShares {
		busy, backPressured = t.shares(c)
	}
	cells := []string{
		name, in, out, busy, backPressured, optional(c.WatermarkLag, humanize.Age),
		humanize.Thousands(c.RecordsLate), humanize.Thousands(c.RecordsSkipped), optional(c.StateBytes, humanize.Size), t.problems(c),
	}
	if t.hasRows {
		cells = slices.Insert(cells, 1, optional(c.Rows, humanize.Thousands))
	}
	t.add(nil, cells...)
}

// shares returns the highest shares of time among the subtasks of the stages that have a part of c.
func (t *callTable) shares(c rest.CallReport) (busyText, backPressuredText string) {
	var busy, backPressured float64
	for _, stage := range t.report.Stages {
		if slices.ContainsFunc(c.Operators, func(id string) bool { return t.operators[id].Stage == stage.ID }) {
			for _, s := range stage.Subtasks {
				busy, backPressured = max(busy, s.Busy), max(backPressured, s.BackPressured)
			}
		}
	}
	return shareText(busy), shareText(backPressured)
}

// problems names the warnings and errors about the parts of c. It leaves out the bottleneck, which
// has its own mark.
func (t *callTable) problems(c rest.CallReport) string {
	var all []string
	for _, f := range findingsOf(t.report) {
		serious := f.Level == rest.LevelWarning || f.Level == rest.LevelError
		if serious && f.Subtask == nil && slices.Contains(c.Operators, f.Operator) && !slices.Contains(all, f.Rule) {
			all = append(all, f.Rule)
		}
	}
	if all == nil {
		return ""
	}
	return "<- " + strings.Join(all, ", ")
}

// bottleneckOf returns the id of the operator that limits the job, or "". That is the first operator of the
// limiting stage unless a finding names another.
func bottleneckOf(r *rest.Report) string {
	i := slices.IndexFunc(r.Stages, func(s rest.StageReport) bool { return s.Bottleneck })
	if i < 0 {
		return ""
	}
	for _, f := range findingsOf(r) {
		if f.Subtask != nil && slices.Contains(r.Stages[i].Operators, f.Operator) {
			return f.Operator
		}
	}
	return r.Stages[i].ID
}

// findingsOf returns all findings, the most important first.
func findingsOf(r *rest.Report) []rest.Finding {
	return slices.Concat([]rest.Finding{r.Health}, r.Findings)
}
