package local

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/runner/embedded"
)

// recordCounts sums the records of sources and sinks.
type recordCounts struct{ in, out int64 }

func (r *recordCounts) add(o recordCounts) { r.in, r.out = r.in+o.in, r.out+o.out }

// counts sums what the sources and sinks of the attempt have counted.
func (a *attempt) counts() recordCounts {
	in, out := observe.CountRecords(a.job.graph.Nodes, a.wiring.Load().metrics)
	return recordCounts{in: in, out: out}
}

// Status returns the job's current status. It may be called from any goroutine at any time.
func (j *Job) Status() embedded.Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := embedded.Status{State: string(j.phase), Job: j.graph.Job, Restarts: j.restarts, Started: j.started, Changed: j.changed}
	if !j.started.IsZero() {
		s.Uptime = time.Since(j.started)
	}
	if j.failure != nil {
		s.Failure = j.failure.Error()
	}
	reasons := j.health.Total()
	s.RecordsLate, s.RecordsSkipped = reasons.Sum(health.LateTotal), reasons.Sum(health.SkippedTotal)
	if !j.ended {
		s.Problems = j.problems()
	}
	counts := j.done
	s.Checkpoints, s.FailedCheckpoints, s.LastCheckpoint = j.m.checkpoints()
	if a := j.current; a != nil {
		s.Attempt = a.number()
		counts.add(a.counts())
		s.Operators, s.Tasks = a.operatorStatus(), a.taskStatus()
	}
	s.RecordsIn, s.RecordsOut = counts.in, counts.out
	return s
}

// Plan returns the stages of the running or the last attempt. Before the first attempt it returns
// the plan for a start from scratch. The caller must not change the plan.
func (j *Job) Plan() *graph.Plan {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.plan
}

func (a *attempt) operatorStatus() []embedded.OperatorStatus {
	var ops []embedded.OperatorStatus
	w := a.wiring.Load()
	for _, n := range a.job.graph.Nodes {
		o := embedded.OperatorStatus{ID: n.ID, Kind: n.Kind}
		gauges := map[stage.GaugeID]int64{}
		for i, m := range w.metrics[n.ID] {
			o.RecordsIn += m.RecordsIn.Load()
			o.RecordsOut += m.RecordsOut.Load()
			o.Late += m.Late.Load()
			if wm := m.Watermark.Load(); i == 0 || wm < o.Watermark {
				o.Watermark = wm
			}
			addCustom(&o, m, gauges)
		}
		if m := w.enumeratorMetrics[n.ID]; m != nil {
			addCustom(&o, m, gauges)
		}
		o.Gauges = sortedGauges(gauges)
		ops = append(ops, o)
	}
	return ops
}

// addCustom adds the counters and gauges of functions and connectors.
func addCustom(o *embedded.OperatorStatus, m *stage.Metrics, gauges map[stage.GaugeID]int64) {
	m.Each(func(name string, v int64) {
		if o.Counters == nil {
			o.Counters = map[string]int64{}
		}
		o.Counters[name] += v
	})
	for id, v := range m.Gauges() {
		if id.Name == stage.OldestWaitingGauge {
			gauges[id] = max(gauges[id], v)
		} else {
			gauges[id] += v
		}
	}
}

func sortedGauges(gauges map[stage.GaugeID]int64) []embedded.Gauge {
	var l []embedded.Gauge
	for id, v := range gauges {
		l = append(l, embedded.Gauge{Name: id.Name, Split: id.Split, Value: v})
	}
	slices.SortFunc(l, func(a, b embedded.Gauge) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Split, b.Split))
	})
	return l
}

func (a *attempt) taskStatus() []embedded.TaskStatus {
	var ts []embedded.TaskStatus
	for id, l := range a.wiring.Load().utilization {
		ts = append(ts, embedded.TaskStatus{
			Task: id, Busy: time.Duration(l.Busy.Load()),
			Idle: time.Duration(l.Idle.Load()), BackPressured: time.Duration(l.BackPressured.Load()),
		})
	}
	sort.Slice(ts, func(i, k int) bool {
		if ts[i].Task.Stage != ts[k].Task.Stage {
			return ts[i].Task.Stage < ts[k].Task.Stage
		}
		return ts[i].Task.Subtask < ts[k].Task.Subtask
	})
	return ts
}

// BatchGap returns the quantile q of the time from the start of one step of a subtask to the start
// of the next, for steps with no wait between them. It covers all subtasks of the attempts that
// have ended.
func (j *Job) BatchGap(q float64) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return time.Duration(j.gaps.Quantile(q))
}
