package observe

import (
	"maps"
	"math"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// Flow is the part of an operator's balance that its metrics provide.
type Flow struct {
	// In counts the records that were sent to each input. The edges count them, because not every operator does.
	In  [2]int64
	Out int64
	// Pairs is nil unless the operator is a join of streams.
	Pairs *int64
	// Watermark is that of the newest attempt. It is math.MinInt64 before the first watermark.
	Watermark int64
}

// Flows has the Flow of each operator, by id.
type Flows map[string]Flow

// Plus returns the sum of f and of the metrics of a later attempt. It does not change f.
func (f Flows) Plus(nodes []*graph.Node, metrics map[string][]*stage.Metrics) Flows {
	all := Flows{}
	maps.Copy(all, f)
	for _, n := range nodes {
		flow := all[n.ID]
		for port, e := range n.Inputs {
			for _, tap := range (edge{e, n, port}).taps(metrics) {
				flow.In[inputIndex(e)] += tap.Records.Load()
			}
		}
		for _, m := range metrics[n.ID] {
			flow.Out += m.RecordsOut.Load()
			if pairs := m.CounterValue(stage.PairsCounter); pairs > 0 || m.Search.Load() != nil {
				flow.Pairs = sum(flow.Pairs, pairs)
			}
		}
		flow.Watermark = watermarkOf(n, metrics[n.ID])
		all[n.ID] = flow
	}
	return all
}

func inputIndex(e graph.Edge) int {
	if e.Second {
		return 1
	}
	return 0
}

// watermarkOf returns the lowest watermark of an operator's subtasks. An idle subtask of a time origin keeps its last
// watermark, which holds nothing back, so it counts only if all are idle.
func watermarkOf(n *graph.Node, subtasks []*stage.Metrics) int64 {
	lowestActive, highest := int64(math.MaxInt64), int64(math.MinInt64)
	for _, m := range subtasks {
		watermark := m.Watermark.Load()
		highest = max(highest, watermark)
		if !n.IsTimeOrigin() || m.Slowest.Load() != nil {
			lowestActive = min(lowestActive, watermark)
		}
	}
	return min(lowestActive, highest)
}

// NodesOf returns the operators of all stages.
func NodesOf(p *graph.Plan) (nodes []*graph.Node) {
	for _, s := range p.Stages {
		nodes = append(nodes, s.Nodes...)
	}
	return nodes
}

// Balance returns the document for an operator, given the counts of its reasons. It returns nil if the operator has
// never run.
func (f Flows) Balance(n *graph.Node, counts health.Counts) *rest.Balance {
	flow, ran := f[n.ID]
	if !ran {
		return nil
	}
	return flow.balance(counts, explain(n))
}

func (flow Flow) balance(counts health.Counts, explanation string) *rest.Balance {
	return &rest.Balance{
		RecordsIn: flow.In[0] + flow.In[1], SecondIn: flow.In[1], RecordsOut: flow.Out, Pairs: flow.Pairs,
		Watermark: finite(flow.Watermark), AwaitsWatermark: flow.Watermark <= math.MinInt64/2, Reasons: reasonsOf(counts),
		Explanation: explanation,
	}
}

// reasonsOf lists the reasons above zero.
func reasonsOf(counts health.Counts) (reasons []rest.ReasonCount) {
	for reason := range health.Reasons {
		if counts[reason] == 0 {
			continue
		}
		d := reason.Describe()
		reasons = append(reasons, rest.ReasonCount{
			Reason: d.Name, Class: string(d.Class), Records: counts[reason], Text: d.Text, Advice: d.Advice,
		})
	}
	return reasons
}

// callBalance returns the balance of a call as if its parts were one operator, or nil if they have never run.
func (s State) callBalance(c *graph.Call) *rest.Balance {
	main, ran := s.Flows[c.Main.ID]
	if !ran {
		return nil
	}
	output := s.Flows[c.Output.ID]
	whole := Flow{Out: output.Out, Pairs: main.Pairs, Watermark: output.Watermark}
	var counts health.Counts
	for _, n := range c.Parts {
		counts = counts.Plus(s.Reasons[n.ID])
		// An input that other parts feed is internal to the call.
		var external [2]bool
		for _, e := range n.Inputs {
			external[inputIndex(e)] = external[inputIndex(e)] || e.From.CallID() != c.ID
		}
		for input, records := range s.Flows[n.ID].In {
			if external[input] {
				whole.In[input] += records
			}
		}
	}
	return whole.balance(counts, explainCall(c))
}
