package observe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// The thresholds of the rule input-ahead. docs/reference/metrics.md states them too.
const (
	// smallLead is a lead that any job may have: two live topics differ by seconds. It is also the drift that the
	// advice proposes, as time.Minute, so a job that follows the advice has no finding.
	smallLead = time.Minute
	// minBuffered is the number of records from which a lead matters. Exchange rates that are a month ahead of the orders
	// are a few thousand records, whereas 100,000 records of 100 bytes take 10 MB.
	minBuffered = 100_000
)

// inputOrdinals names the inputs of a join.
var inputOrdinals = [2]string{"first", "second"}

// inputsAhead reports the joins that hold many records because one input is ahead in event time. The findings in causes
// precede those about memory and throughput, which they explain. The others follow them.
func (f *facts) inputsAhead() (causes, others []rest.Finding) {
	if f.trend.elapsed < minTrend {
		return nil, nil
	}
	for i, s := range f.state.Plan.Stages {
		join := s.Head()
		j := f.trend.to.joins[join.ID]
		if !f.leadMatters(join, j) {
			continue
		}
		x := f.describeLead(join, j)
		_, aligned := commonDrift(timeOrigins(join))
		grows := !aligned && f.trend.leadGrows(join.ID) // An aligned input stops at its drift.
		slow := slices.ContainsFunc(f.Stages[i].Subtasks, func(t rest.SubtaskReport) bool { return t.Busy+t.BackPressured >= bottleneckShare })
		budget := f.stateBudget()
		fillsMemory := len(budget) > 0 && budget[0].Operator == join.ID
		if grows || slow || fillsMemory {
			x.Level = rest.LevelWarning
		}
		if fillsMemory || len(budget) == 0 && !f.bottleneckPrecedes(join, j, grows) {
			causes = append(causes, x)
		} else {
			others = append(others, x)
		}
	}
	return causes, others
}

// leadMatters reports whether a lead is large in time and in records, and whether Align could reduce it.
func (f *facts) leadMatters(join *graph.Node, j joinReading) bool {
	if j.lead == 0 || j.buffered() < minBuffered {
		return false
	}
	behind := j.inputs[1-j.ahead].slowest
	if j.lead <= smallLead.Milliseconds()+ownSpan(join).Milliseconds()+behind.OutOfOrderness.Milliseconds() {
		return false
	}
	if drift, aligned := commonDrift(timeOrigins(join)); aligned && drift <= smallLead {
		return false
	}
	// A source that stands still needs another remedy. With Align, it would stop the other sources too.
	return !slices.ContainsFunc(f.stalls(), func(x rest.Finding) bool { return x.Operator == behind.ID })
}

// ownSpan returns for how much event time a join keeps a record if its inputs are level. A lead of 10 minutes, for
// example, adds little to the state of a window of one day.
func ownSpan(join *graph.Node) time.Duration {
	if w := join.Windows; w != nil {
		spec := w.Assigner.Spec()
		switch spec.Kind {
		case windowkind.Days:
			return 24*time.Hour + w.Lateness
		case windowkind.Weeks:
			return 7*24*time.Hour + w.Lateness
		case windowkind.Months:
			return 31*24*time.Hour + w.Lateness
		}
		return time.Duration(max(w.Assigner.Size(), spec.Gap))*time.Millisecond + w.Lateness
	}
	// An interval join describes its bounds as in "[-5m0s, 15m0s]". A temporal join has none.
	var span time.Duration
	for bound := range strings.SplitSeq(strings.Trim(join.Options["interval"], "[]"), ", ") {
		if d, err := time.ParseDuration(bound); err == nil {
			span = max(span, d.Abs())
		}
	}
	return span
}

// commonDrift returns the largest drift of the origins if all of them are in one alignment group.
func commonDrift(origins []*graph.Node) (drift time.Duration, aligned bool) {
	for _, o := range origins {
		if o.AlignGroup == "" || o.AlignGroup != origins[0].AlignGroup {
			return 0, false
		}
		drift = max(drift, o.AlignDrift)
	}
	return drift, true
}

// leadGrows reports whether the lead of a join's input grows, and by clearly more than it fluctuates.
func (t trend) leadGrows(join string) bool {
	ahead := t.to.joins[join].ahead
	known := slices.DeleteFunc(slices.Clone(t.readings), func(r *reading) bool { return r.joins[join].lead == 0 || r.joins[join].ahead != ahead })
	millisPerSecond, scatter := fitLine(known, func(r *reading) int64 { return r.joins[join].lead })
	return millisPerSecond > 1000*lagGrowthShare && millisPerSecond*t.to.at.Sub(known[0].at).Seconds() > 3*scatter
}

// bottleneckPrecedes reports whether a bottleneck in another stage is more important than a lead. It is if it causes the
// lead, by slowing only the input that is behind, or if the lead does not grow.
func (f *facts) bottleneckPrecedes(join *graph.Node, j joinReading, grows bool) bool {
	b, found := f.findBottleneck()
	if !found || b.stage.ID == join.ID {
		return false
	}
	feeds := func(input int) bool { return follows(inputOfJoin(join, input), b.stage.ID, map[*graph.Node]bool{}) }
	return !grows || feeds(1-j.ahead) && !feeds(j.ahead)
}

// follows reports whether n is the operator with an id or comes after it. It skips the nodes in seen.
func follows(n *graph.Node, id string, seen map[*graph.Node]bool) bool {
	if seen[n] {
		return false
	}
	seen[n] = true
	return n.ID == id || slices.ContainsFunc(n.Inputs, func(e graph.Edge) bool { return follows(e.From, id, seen) })
}

// describeLead returns the finding for a lead, at the level info.
func (f *facts) describeLead(join *graph.Node, j joinReading) rest.Finding {
	ahead := sourcesOf(timeOrigins(inputOfJoin(join, j.ahead)))
	behind := j.inputs[1-j.ahead].slowest.Sources()
	lead := humanize.Age(j.lead)
	if j.inputs[j.ahead].slowest == nil {
		lead = "at least " + lead // The input may have advanced between the last reading and its end.
	}
	return rest.Finding{
		Level: rest.LevelInfo, Rule: "input-ahead", Operator: join.ID, Advice: f.leadRemedy(join, j),
		Summary: fmt.Sprintf("Buffering: the %s input of %s (from %s) is %s ahead of the %s (from %s), so the join holds about %s more records",
			inputOrdinals[j.ahead], f.name(join.ID), f.names(ahead), lead, inputOrdinals[1-j.ahead], f.names(behind), humanize.Thousands(rounded(j.buffered()))),
	}
}

// leadRemedy returns the change to the job that bounds a lead.
func (f *facts) leadRemedy(join *graph.Node, j joinReading) string {
	origins := timeOrigins(join)
	if drift, aligned := commonDrift(origins); aligned {
		return fmt.Sprintf("The sources are aligned, but with a drift of %s. Lower the drift in their Align, for example to time.Minute.", humanize.Age(drift.Milliseconds()))
	}
	group := join.CallID()
	for _, o := range origins {
		group = cmp.Or(o.AlignGroup, group) // A source can be in only one group.
	}
	align := plain(fmt.Sprintf(".Align(%q, time.Minute)", group))
	behind := j.inputs[1-j.ahead].slowest.Sources()
	shared := slices.DeleteFunc(sourcesOf(timeOrigins(inputOfJoin(join, j.ahead))), func(s *graph.Node) bool { return !slices.Contains(behind, s) })
	assigners := slices.DeleteFunc(slices.Clone(origins), func(o *graph.Node) bool { return !o.ReplacesEventTime() })
	switch {
	case len(shared) > 0:
		return fmt.Sprintf("Both inputs come from %s, so Align cannot pause just one of them. Check the timestamps that each input gets. "+
			"If they are right, read the data with one source for each input, and give each source a watermark strategy with %s.", f.names(shared), align)
	case len(assigners) > 0:
		return fmt.Sprintf("Only a source can be paused. Move the watermark strategy of %s to stream.From, and add %s to the strategies of %s.",
			f.names(assigners), align, f.names(sourcesOf(origins)))
	}
	return fmt.Sprintf("Add %s to the watermark strategies of %s, which pauses a source while it is ahead. A source that can be quiet also needs Idle, or it pauses the others.",
		align, f.names(origins))
}

// sourcesOf returns the sources of the nodes, each once.
func sourcesOf(nodes []*graph.Node) []*graph.Node {
	var all graph.Node
	for _, n := range nodes {
		all.Inputs = append(all.Inputs, graph.Edge{From: n})
	}
	return all.Sources()
}
