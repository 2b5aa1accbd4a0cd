package observe

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// The shares of an operator's input from which these rules warn. docs/reference/metrics.md states them too.
const (
	droppedShare   = 0.01
	failedShare    = 0.05
	unmatchedShare = 0.5
	wrongUnitShare = 0.01
	// minAffected is the number of records within trendWindow below which a share means nothing.
	minAffected = 5
)

// wrongTimeUnits reports the operators whose timestamps seem not to be milliseconds. It covers the whole attempt, because
// event time stays wrong while the input pauses.
func (f *facts) wrongTimeUnits() (all []rest.Finding) {
	for _, o := range f.Operators {
		r := f.trend.to.operators[o.ID]
		if r.wrongUnit == 0 || float64(r.wrongUnit) < wrongUnitShare*float64(r.out) {
			continue
		}
		all = append(all, rest.Finding{
			Level: rest.LevelWarning, Rule: "time-unit", Operator: o.ID,
			Summary: fmt.Sprintf("Wrong event time: the timestamps of %s seem not to be milliseconds", f.name(o.ID)),
			Advice:  "The warning in the log names the unit and its conversion.",
		})
	}
	return all
}

// failedRecords reports the operators at which many records give no result although the job keeps running.
func (f *facts) failedRecords() (all []rest.Finding) {
	for _, o := range f.Operators {
		from, to := f.trend.from.operators[o.ID], f.trend.to.operators[o.ID]
		add := func(rule, format, advice string, affected, total int64, threshold float64) {
			if share := float64(affected) / float64(max(total, affected, 1)); affected >= minAffected && share >= threshold {
				all = append(all, rest.Finding{
					Level: rest.LevelWarning, Rule: rule, Operator: o.ID, Summary: fmt.Sprintf(format, 100*share, f.name(o.ID)), Advice: advice,
				})
			}
		}
		failed := to.failed - from.failed
		unmatched := to.unmatched - from.unmatched
		in := to.in - from.in
		out := to.out - from.out
		if o.Role == string(graph.Source) {
			in = out + failed
		}
		add("failed-records", "Failing records: %.0f %% of the recent records of %s have failed",
			"They go to a side output or are set aside, each with its error.", failed, in, failedShare)
		add("unmatched-records", "Unmatched records: %.0f %% of the recent records of %s have found no partner",
			"Check that both streams use the same key, and that the second stream has records.", unmatched, unmatched+out, unmatchedShare)
	}
	return all
}

// drops reports each operator that has dropped records within rateWindow.
func (f *facts) drops() (all []rest.Finding) {
	add := func(rule, verb, advice string, from, to map[string]int64) {
		for _, o := range f.Operators {
			rate := f.recent.rate(from[o.ID], to[o.ID])
			if rate <= 0 {
				continue
			}
			x := rest.Finding{
				Level: rest.LevelInfo, Rule: rule, Operator: o.ID, Advice: advice,
				Summary: fmt.Sprintf("Dropping records: %s %s in %s", recordRate(rate), verb, f.name(o.ID)),
			}
			if rate >= droppedShare*cmp.Or(o.RateIn, o.RateOut) { // A source has only an output.
				x.Level = rest.LevelWarning
			}
			all = append(all, x)
		}
	}
	add("late-records", "arrive too late",
		"The warning in the log names the cause and its remedy. A side output keeps late records.",
		f.recent.from.late, f.recent.to.late)
	add("skipped-records", "are skipped", "The log gives the cause and an example.", f.recent.from.skipped, f.recent.to.skipped)
	return all
}
