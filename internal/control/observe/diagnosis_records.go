package observe

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
)

// minAffected is the number of records within trendWindow below which a share means nothing.
const minAffected = 5

// recordRule warns if too many records of an operator have certain reasons.
type recordRule struct {
	name string
	// threshold is the share from which the rule warns. docs/reference/metrics.md states it too.
	threshold float64
	// remarksBelow is true if a lower share gives a finding at the level info.
	remarksBelow bool
	// measure returns the share of the affected records, which is 0 if the rule does not apply, and the sentence.
	measure func(f *facts, o rest.OperatorReport) (share float64, summary string)
	advice  string
}

var (
	timeUnitRule = recordRule{
		name: "time-unit", threshold: 0.01, advice: health.WrongTimeUnit.Describe().Advice,
		// The rule covers the whole attempt, because event time stays wrong while the input pauses.
		measure: func(f *facts, o rest.OperatorReport) (float64, string) {
			r := f.trend.to.operators[o.ID]
			return shareOf(r.wrongUnit, r.out),
				fmt.Sprintf("Wrong event time: the timestamps of %s seem not to be milliseconds", f.name(o.ID))
		},
	}
	failedRule = recordRule{
		name: "failed-records", threshold: 0.05, advice: "They go to a side output or are set aside, each with its error.",
		measure: func(f *facts, o rest.OperatorReport) (float64, string) {
			from, to := f.trend.from.operators[o.ID], f.trend.to.operators[o.ID]
			failed, in := to.failed-from.failed, to.in-from.in
			if o.Role == string(graph.Source) {
				in = to.out - from.out + failed
			}
			return f.recentShare("Failing records: %.0f %% of the recent records of %s have failed", o, failed, in)
		},
	}
	unmatchedRule = recordRule{
		name: "unmatched-records", threshold: 0.5,
		advice: "Check that both streams use the same key, and that the second stream has records. " +
			"Its values may also have expired; the log names the retention or the wait.",
		measure: func(f *facts, o rest.OperatorReport) (float64, string) {
			from, to := f.trend.from.operators[o.ID], f.trend.to.operators[o.ID]
			unmatched := to.unmatched - from.unmatched
			const format = "Unmatched records: %.0f %% of the recent records of %s have found no partner"
			return f.recentShare(format, o, unmatched, unmatched+to.out-from.out)
		},
	}
	lateRule = dropRule("late-records", "arrive too late", health.Late,
		func(c health.Counts) int64 { return c[health.Late] })
	skippedRule = dropRule("skipped-records", "are skipped", health.Skipped, health.Counts.UnexpectedSkips)
)

// dropRule returns a rule for an operator that has dropped records within rateWindow. It has the advice of a reason.
func dropRule(name, verb string, reason health.Reason, dropped func(health.Counts) int64) recordRule {
	return recordRule{
		name: name, threshold: 0.01, remarksBelow: true, advice: reason.Describe().Advice,
		measure: func(f *facts, o rest.OperatorReport) (float64, string) {
			rate := f.recent.rate(dropped(f.recent.from.reasons[o.ID]), dropped(f.recent.to.reasons[o.ID]))
			if rate <= 0 {
				return 0, ""
			}
			input := cmp.Or(o.RateIn, o.RateOut) // A source has only an output.
			return rate / max(input, rate),
				fmt.Sprintf("Dropping records: %s %s in %s", recordRate(rate), verb, f.name(o.ID))
		},
	}
}

func shareOf(affected, total int64) float64 {
	return float64(affected) / float64(max(total, affected, 1))
}

// recentShare is the result of recordRule.measure for records within trendWindow. format takes the percentage and the
// name.
func (f *facts) recentShare(format string, o rest.OperatorReport, affected, total int64) (float64, string) {
	if affected < minAffected {
		return 0, ""
	}
	share := shareOf(affected, total)
	return share, fmt.Sprintf(format, 100*share, f.name(o.ID))
}

// records applies rules to all operators.
func (f *facts) records(rules ...recordRule) (all []rest.Finding) {
	for _, rule := range rules {
		for _, o := range f.Operators {
			share, summary := rule.measure(f, o)
			x := rest.Finding{
				Level: rest.LevelWarning, Rule: rule.name, Operator: o.ID, Summary: summary, Advice: rule.advice,
			}
			switch {
			case share >= rule.threshold:
				all = append(all, x)
			case share > 0 && rule.remarksBelow:
				x.Level = rest.LevelInfo
				all = append(all, x)
			}
		}
	}
	return all
}
