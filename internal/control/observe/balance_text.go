package observe

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// ByCall returns a report for each call in the job's program.
func ByCall(r *rest.Report) []rest.OperatorReport {
	if r.Calls == nil {
		return r.Operators
	}
	var calls []rest.OperatorReport
	for _, c := range r.Calls {
		calls = append(calls, c.OperatorReport)
	}
	return calls
}

// BalanceLines returns a line for each operator that has a balance, and a second line with its explanation if the
// numbers do not add up. The lines are aligned, and escaped for a terminal.
func BalanceLines(operators []rest.OperatorReport) (lines []string) {
	width := 0
	for _, o := range operators {
		width = max(width, utf8.RuneCountInString(printable.Line(o.Name)))
	}
	add := func(name, text string) {
		lines = append(lines, fmt.Sprintf("%-*s  %s", width, printable.Line(name), printable.Line(text)))
	}
	for _, o := range operators {
		b := o.Outcomes
		if b == nil {
			continue
		}
		add(o.Name, describeBalance(o))
		if b.Explanation != "" && !addsUp(b) {
			add("", b.Explanation)
		}
	}
	return lines
}

// describeBalance returns a text such as "120 in, 100 out, 20 dropped as late, watermark 2024-03-04T12:00:00Z".
func describeBalance(o rest.OperatorReport) string {
	b := o.Outcomes
	var parts []string
	switch {
	case o.Role == string(graph.Source):
	case b.SecondIn > 0 || b.Pairs != nil:
		parts = append(parts, humanize.Thousands(b.RecordsIn-b.SecondIn)+" + "+humanize.Thousands(b.SecondIn)+" in")
	default:
		parts = append(parts, humanize.Thousands(b.RecordsIn)+" in")
	}
	parts = append(parts, humanize.Thousands(b.RecordsOut)+" out")
	if b.Pairs != nil {
		parts = append(parts, humanize.Count(*b.Pairs, "pair"))
	}
	for _, r := range b.Reasons {
		parts = append(parts, humanize.Thousands(r.Records)+" "+r.Text)
	}
	switch {
	case b.Watermark != nil:
		parts = append(parts, "watermark "+humanize.EventTime(*b.Watermark))
	case b.AwaitsWatermark:
		parts = append(parts, "no watermark")
	}
	return strings.Join(parts, ", ")
}
