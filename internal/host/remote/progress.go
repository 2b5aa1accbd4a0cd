package remote

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/memory"
)

// progressEvery returns the number of metrics intervals between two reports of progress. It grows with
// the job, because all reports pass through the one master.
func progressEvery(layout *graph.Layout, parallelism []int) int {
	const reportsPerInterval, longest = 50, 5
	subtasks := 0
	for _, n := range layout.ByStage(parallelism) {
		subtasks += n
	}
	return min(1+subtasks/reportsPerInterval, longest)
}

// progress is the part of an observe.State that one subtask knows. Until the subtask is built, only
// Of and Retries are set.
type progress struct {
	Of stage.TaskID
	// Retries are those of the subtask's operators, and those of its process that have no operator.
	Retries     []health.Problem `json:",omitzero"`
	Operators   map[string]operatorProgress
	Utilization observe.Utilization `json:"Load"`
	// Memory is that of the whole process, without ByOperator.
	Memory memory.Usage
	// Quiet is true if the subtask will not report again while it stays idle and nothing else changes.
	Quiet bool `json:",omitzero"`
	// received is set by the master.
	received time.Time
}

// utilizationAt returns the times of the subtask, including the silence after a quiet report.
func (p *progress) utilizationAt(now time.Time) *observe.Utilization {
	u := p.Utilization
	if p.Quiet {
		u.Idle += now.Sub(p.received)
	}
	return &u
}

// operatorProgress is a copy of the stage.Metrics of an operator, with its drops and its memory.
type operatorProgress struct {
	In, Out, Late, Watermark int64                 `json:",omitzero"`
	TableRows                int64                 `json:",omitzero"`
	Slowest                  *stage.SlowestSplit   `json:",omitzero"`
	Waiting                  *stage.WaitingRecords `json:",omitzero"`
	Counters                 map[string]int64      `json:",omitempty"`
	Gauges                   []gaugeValue          `json:",omitzero"`
	Function                 stage.FunctionValues  `json:",omitzero"`
	Taps                     []tapCount            `json:",omitzero"`
	Search                   *stage.PartnerSearch  `json:",omitzero"`
	// CallAge is not a time, because the delay of the report would add to the age of a short call.
	CallAge time.Duration `json:",omitzero"`
	// Reasons are those of the whole process, and zero except in one of its subtasks.
	Reasons health.Counts `json:",omitzero"`
	// Memory is nil for an operator without keyed state.
	Memory *int64 `json:",omitzero"`
}

type gaugeValue struct {
	stage.GaugeID
	Value int64
}

type tapCount struct {
	stage.TapID
	Records int64
}

// copyMetrics returns the metrics of the operator n of g.
func copyMetrics(g *graph.Graph, n *graph.Node, m *stage.Metrics) operatorProgress {
	p := operatorProgress{
		In: m.RecordsIn.Load(), Out: m.RecordsOut.Load(), Late: m.Late.Load(), Watermark: m.Watermark.Load(),
		TableRows: m.TableRows.Load(), Slowest: m.Slowest.Load(), Counters: map[string]int64{}, Function: m.Function.Values(),
	}
	p.Waiting = m.Waiting.Load()
	p.Search = m.Search.Load()
	p.CallAge = m.CallAge(time.Now())
	m.Each(func(name string, value int64) { p.Counters[name] = value })
	for id, value := range m.Gauges() {
		p.Gauges = append(p.Gauges, gaugeValue{id, value})
	}
	slices.SortFunc(p.Gauges, func(a, b gaugeValue) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Split, b.Split)) })
	for _, consumer := range g.Nodes {
		for port, in := range consumer.Inputs {
			id := (stage.TapID{Consumer: consumer.ID, Port: port})
			if in.From == n {
				p.Taps = append(p.Taps, tapCount{id, m.Tap(id).Records.Load()})
			}
		}
	}
	return p
}

// metrics is the inverse of copyMetrics.
func (p operatorProgress) metrics() *stage.Metrics {
	m := &stage.Metrics{}
	m.RecordsIn.Store(p.In)
	m.RecordsOut.Store(p.Out)
	m.Late.Store(p.Late)
	m.Watermark.Store(p.Watermark)
	m.TableRows.Store(p.TableRows)
	m.Slowest.Store(p.Slowest)
	m.Waiting.Store(p.Waiting)
	m.Search.Store(p.Search)
	if p.CallAge > 0 {
		m.OldestCall.Store(time.Now().Add(-p.CallAge).UnixMilli())
	}
	for name, value := range p.Counters {
		m.Counter(name).Store(value)
	}
	for _, g := range p.Gauges {
		m.SetGauge(g.GaugeID, g.Value)
	}
	m.Function.SetValues(p.Function)
	for _, t := range p.Taps {
		m.Tap(t.TapID).Records.Store(t.Records)
	}
	return m
}
