package command

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
)

// maxSplitsShown is the number of splits that the text output lists.
const maxSplitsShown = 5

// statusText describes one job in detail, or each of several jobs in one sentence. It omits the
// jobs without a report. Sentences are wrapped at width, unless that is 0. Text from a job is escaped.
// If parts is true, the operators of each call are listed.
func statusText(all []jobStatus, width int, parts bool) string {
	var b strings.Builder
	if len(all) == 1 && all[0].err == nil {
		writeStatus(&b, all[0], width, parts)
		return b.String()
	}
	t := table{head: []string{"job", "id", "health"}}
	for _, s := range all {
		if s.err == nil {
			t.add(nil, s.job.Name, fmt.Sprintf("%.8s", s.job.ID), s.report.Health.Summary)
		}
	}
	if len(t.rows) > 0 {
		t.write(&b)
	}
	return b.String()
}

func writeStatus(b *strings.Builder, s jobStatus, width int, parts bool) {
	r := &s.report
	for _, f := range findingsOf(r) {
		writeWrapped(b, "", f.Summary, width)
		writeWrapped(b, "  ", f.Advice, width)
	}
	if r.FailedRecord != "" {
		fmt.Fprintf(b, "The last failure was on this record: %s\n", printable.Line(r.FailedRecord))
	}
	b.WriteString("\n")
	writeWrapped(b, "", describeProcess(r, s.job.client.Address()), width)
	if s.standsBy() || s.job.onFlink && len(r.Operators) == 0 {
		return
	}
	writeWrapped(b, "", describeTotals(r), width)
	b.WriteString("\n")
	writeCalls(b, r, parts)
	writeBalance(b, r, parts)
	writeSplits(b, r)
}

// writeBalance lists the balance of each call or, if parts is true, of each operator. A job of an older release has
// none.
func writeBalance(b *strings.Builder, r *rest.Report, parts bool) {
	operators := r.Operators
	if !parts {
		operators = observe.ByCall(r)
	}
	if lines := observe.BalanceLines(operators); len(lines) > 0 {
		b.WriteString("\nRecords since the start:\n  " + strings.Join(lines, "\n  ") + "\n")
	}
}

// writeWrapped writes text, escaped and indented, in lines of at most width runes. It does not break
// words, and it writes one line if width is 0.
func writeWrapped(b *strings.Builder, indent, text string, width int) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		word = printable.Line(word)
		switch {
		case line == "":
			line = indent + word
		case width > 0 && utf8.RuneCountInString(line+" "+word) > width:
			b.WriteString(line + "\n")
			line = indent + word
		default:
			line += " " + word
		}
	}
	if line != "" {
		b.WriteString(line + "\n")
	}
}

func describeProcess(r *rest.Report, url string) string {
	parts := []string{fmt.Sprintf("Job %s is %s", r.Name, r.State)}
	if r.Started != rest.None {
		parts = append(parts, "up "+humanize.Age(r.Time-r.Started))
	}
	if r.Restarts > 0 {
		parts = append(parts, humanize.Count(r.Restarts, "restart"))
	}
	if r.FlinkDashboard != "" {
		return strings.Join(append(parts, "on Flink at "+r.FlinkDashboard), ", ")
	}
	return strings.Join(append(parts, "dashboard at "+strings.TrimSuffix(url, "/")+"/"), ", ")
}

func describeTotals(r *rest.Report) string {
	t := r.Totals
	parts := []string{"In " + rateText(t.RateIn), "out " + rateText(t.RateOut)}
	if t.Pending != nil {
		parts = append(parts, humanize.Thousands(*t.Pending)+" pending")
	}
	if t.Watermark != nil {
		parts = append(parts, fmt.Sprintf("watermark %s (%s behind)", watermarkText(t.Watermark), optional(t.WatermarkLag, humanize.Age)))
	}
	if c := r.LastCheckpoint; c != nil {
		parts = append(parts, fmt.Sprintf("checkpoint %d completed %s ago", c.ID, humanize.Age(r.Time-c.Completed)))
	}
	return strings.Join(parts, ", ")
}

// writeSplits lists the first splits that hold event time or have pending records.
func writeSplits(b *strings.Builder, r *rest.Report) {
	t := table{head: []string{"source", "split", "subtask", "pending", "watermark", ""}}
	for _, s := range r.Splits {
		if len(t.rows) == maxSplitsShown || !s.HoldsEventTime && (s.Pending == nil || *s.Pending == 0) {
			continue
		}
		source, mark := s.Source, ""
		if i := slices.IndexFunc(r.Operators, func(o rest.OperatorReport) bool { return o.ID == s.Source }); i >= 0 {
			source = r.Operators[i].Name
		}
		if s.HoldsEventTime {
			mark = "<- lowest watermark"
		}
		t.add(nil, source, s.ID, strconv.Itoa(s.Subtask), optional(s.Pending, humanize.Thousands), watermarkText(s.Watermark), mark)
	}
	if len(t.rows) == 0 {
		return
	}
	b.WriteString("\n")
	t.write(b)
	if more := len(r.Splits) + r.SplitsOmitted - len(t.rows); more > 0 {
		fmt.Fprintf(b, "  and %s\n", humanize.Count(more, "more split"))
	}
}

// rateText is humanize.Rate, except that it does not round a low rate to zero.
func rateText(perSecond float64) string {
	if perSecond > 0 && perSecond < 1 {
		return fmt.Sprintf("%.1f/s", max(perSecond, 0.1))
	}
	return humanize.Rate(perSecond)
}

func shareText(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

func watermarkText(millis *int64) string {
	return optional(millis, func(ms int64) string { return stamp(time.UnixMilli(ms)) })
}

// optional formats a value, or returns "-" if it is unknown.
func optional(value *int64, format func(int64) string) string {
	if value == nil {
		return "-"
	}
	return format(*value)
}
