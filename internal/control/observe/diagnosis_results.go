package observe

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
)

// This file has the rules about results that are missing. Their findings are remarks, because a join with rare pairs
// and a filter that passes nothing are healthy. The findings name no key, because they also reach the metrics of Flink.

// partnerlessJoins reports the joins of State.Partnerless.
func (f *facts) partnerlessJoins() (all []rest.Finding) {
	for _, o := range f.Operators {
		if f.state.Partnerless[o.ID] {
			all = append(all, rest.Finding{
				Level: rest.LevelInfo, Rule: "no-partner", Operator: o.ID,
				Summary: fmt.Sprintf("No pairs: %s has had records on both inputs, and has found no partner", f.name(o.ID)),
				Advice:  noPartnerAdvice + " The warning in the log shows one key of each input.",
			})
		}
	}
	return all
}

// timesAhead reports the sources and assigners that have had event times ahead of the clock. One such record
// can wait in a window for hours, so the finding stays as long as the balance has the reason.
func (f *facts) timesAhead() (all []rest.Finding) {
	reason := health.Ahead.Describe()
	for _, o := range f.Operators {
		if n := f.state.Reasons[o.ID][health.Ahead]; n > 0 {
			all = append(all, rest.Finding{
				Level: rest.LevelInfo, Rule: "time-ahead", Operator: o.ID, Advice: reason.Advice,
				Summary: fmt.Sprintf("Future timestamps: %s has had %s %s",
					f.name(o.ID), humanize.Count(n, "record"), reason.Text),
			})
		}
	}
	return all
}

// missingResults names the operators at which the stream ends before a sink that has received nothing in this attempt.
func (f *facts) missingResults() (all []rest.Finding) {
	if f.trend.elapsed < minTrend { // The first records are still on their way.
		return nil
	}
	// Sinks with a common cause get one finding.
	visited := map[string]bool{}
	for _, sink := range NodesOf(f.state.Plan) {
		if !sink.WritesResults() || f.received(sink) > 0 {
			continue
		}
		for _, end := range f.endsBefore(sink, visited) {
			why, advice := f.whyNothing(end)
			all = append(all, rest.Finding{
				Level: rest.LevelInfo, Rule: "no-results", Operator: end.ID, Advice: advice,
				Summary: fmt.Sprintf("No results: %s has received nothing, and the stream ends at %s, %s",
					f.name(sink.ID), f.name(end.ID), why),
			})
		}
	}
	return all
}

func (f *facts) received(n *graph.Node) int64 {
	return f.trend.to.recordsInto(n, 0) + f.trend.to.recordsInto(n, 1)
}

// endsBefore returns the nearest operators before n, which has received nothing, that have input or are sources.
func (f *facts) endsBefore(n *graph.Node, visited map[string]bool) (ends []*graph.Node) {
	for _, e := range n.Inputs {
		from := e.From
		// An empty side output is normal, as that for late records is. An operator with results is about to send them.
		if e.Tag != "" && f.received(from) > 0 || f.trend.to.operators[from.ID].out > 0 || visited[from.ID] {
			continue
		}
		visited[from.ID] = true
		if from.Role == graph.Source || f.received(from) > 0 {
			ends = append(ends, from)
		} else {
			ends = append(ends, f.endsBefore(from, visited)...)
		}
	}
	return ends
}

// whyNothing returns a clause that explains why an operator has emitted nothing, and the advice.
func (f *facts) whyNothing(n *graph.Node) (why, advice string) {
	flow, received := f.state.Flows[n.ID], f.received(n)
	largest, hasReason := largestReason(f.state.Reasons[n.ID])
	because := fmt.Sprintf("with %s %s", humanize.Thousands(largest.Records), largest.Text)
	empty := slices.IndexFunc(n.Inputs, func(e graph.Edge) bool { return f.trend.to.recordsInto(n, inputIndex(e)) == 0 })
	switch {
	case n.Role == graph.Source && hasReason:
		return because, largest.Advice
	case n.Role == graph.Source:
		return "which has read no record", "Check that the source has input after its start position."
	}
	which := "which has received " + humanize.Count(received, "record")
	switch {
	case empty >= 0 && flow.Pairs != nil:
		e := n.Inputs[empty]
		return fmt.Sprintf("%s, but none on its %s input", which, inputOrdinals[inputIndex(e)]),
			fmt.Sprintf("That input comes from %s.", f.name(e.From.ID))
	case f.state.Partnerless[n.ID]:
		return which + " and has found no partner", noPartnerAdvice
	// One late record does not explain why a thousand others have no result yet.
	case hasReason && (2*largest.Records >= received-flow.In[1] || n.EventTime != graph.UsesEventTime):
		return which + ", " + because, largest.Advice
	case n.EventTime != graph.UsesEventTime:
		return which + " and has emitted none", "The operator or its function drops the records, or keeps them in state."
	}
	const waits = "Windows, patterns and joins may wait for the watermark, which the slowest source sets. " +
		"weir inspect --key shows what a key waits for."
	if at := finite(flow.Watermark); at != nil {
		return which + " and is at the watermark " + humanize.EventTime(*at), waits
	}
	if flow.Watermark < 0 {
		return which + " and has no watermark", waits
	}
	return which + " and has emitted none", "Its event time has ended, so it waits for nothing."
}

// largestReason returns the reason with the most records among those that end a record, and so are not doubtful.
func largestReason(counts health.Counts) (largest rest.ReasonCount, found bool) {
	isDoubtful := func(r rest.ReasonCount) bool { return r.Class == string(health.Doubtful) }
	reasons := slices.DeleteFunc(reasonsOf(counts), isDoubtful)
	if len(reasons) == 0 {
		return largest, false
	}
	return slices.MaxFunc(reasons, func(a, b rest.ReasonCount) int { return cmp.Compare(a.Records, b.Records) }), true
}
