package remote

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/memory"
)

// state combines the last reports of the subtasks with what the master knows, except for the stalls.
func (m *masterMetrics) state() observe.State {
	m.mu.Lock()
	plan := m.plan
	attempt := m.attempt
	coordinator := m.coordinator
	reports := maps.Clone(m.subtasks)
	m.mu.Unlock()
	s := observe.NewState(observe.Starting, plan, m.job.Checkpoint.Interval, m.health)
	s.Memory.ByOperator = map[string]int64{}
	metrics, utilization := map[string][]*stage.Metrics{}, map[stage.TaskID]*observe.Utilization{}
	for _, of := range plan.Stages {
		for i := range of.Parallelism {
			id := stage.TaskID{Stage: of.ID, Subtask: i}
			reports[id].addTo(&s, of, metrics)
			utilization[id] = reports[id].utilizationAt(time.Now())
		}
	}
	if coordinator == nil {
		return s
	}
	for id, central := range m.central {
		central.Each(func(name string, value int64) { metrics[id][0].Counter(name).Add(value) })
		first := metrics[id][0].Gauges()
		for gauge, value := range central.Gauges() {
			metrics[id][0].SetGauge(gauge, first[gauge]+value)
		}
	}
	s.Phase = observe.Running
	s.AddAttempt(attempt, coordinator, metrics, utilization)
	return s
}

// addTo adds the report of the next subtask of a stage to s and to metrics.
func (p *progress) addTo(s *observe.State, of *graph.Stage, metrics map[string][]*stage.Metrics) {
	for _, problem := range p.Retries {
		s.Retries = mergeProblem(s.Retries, problem)
	}
	// Each process has its own budget, so the fullest process decides when the job fails.
	if u, fullest := p.Memory, &s.Memory; fullest.InUse == 0 || spentShare(u) > spentShare(*fullest) {
		fullest.Budget = u.Budget
		fullest.InUse = u.InUse
		fullest.Spent = u.Spent
	}
	for _, n := range of.Nodes {
		o, ok := p.Operators[n.ID]
		if !ok {
			o.Watermark = math.MinInt64
		}
		metrics[n.ID] = append(metrics[n.ID], o.metrics())
		s.Reasons[n.ID] = s.Reasons[n.ID].Plus(o.Reasons)
		if o.Memory != nil {
			s.Memory.ByOperator[n.ID] += *o.Memory
		}
	}
}

// spentShare returns the spent share of the budget or, without a budget, the spent bytes.
func spentShare(u memory.Usage) float64 { return float64(u.Spent) / float64(max(u.Budget, 1)) }

// mergeProblem adds p to all, which keeps the oldest problem for each operation of an operator.
func mergeProblem(all []health.Problem, p health.Problem) []health.Problem {
	i := slices.IndexFunc(all, func(o health.Problem) bool { return o.Operator == p.Operator && o.Operation == p.Operation })
	if i < 0 {
		return append(all, p)
	}
	if p.Since.Before(all[i].Since) {
		all[i] = p
	}
	return all
}
