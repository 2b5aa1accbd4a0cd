package embedded

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// Status describes the state and the progress of a job at one moment.
type Status struct {
	// State is created, standing by, starting, running, restarting, finished,
	// suspended, canceled or failed.
	State    string `json:"state"`
	Job      string `json:"job"`
	Attempt  int64  `json:"attempt"`
	Restarts int    `json:"restarts"`
	// Failure is the error that led to State, or "" if there is none.
	Failure string        `json:"failure,omitempty"`
	Uptime  time.Duration `json:"uptime"`
	// Started is when Run was called, and is zero before that. Changed is when State last changed.
	Started time.Time `json:"started,omitzero"`
	Changed time.Time `json:"changed,omitzero"`
	// RecordsIn counts the records that sources emitted, and RecordsOut the records that sinks
	// accepted, over all attempts of this process.
	RecordsIn  int64 `json:"records_in"`
	RecordsOut int64 `json:"records_out"`
	// RecordsLate counts the records that windows dropped as late, RecordsSkipped those
	// that connectors and operators left out, over all attempts of this process.
	RecordsLate    int64 `json:"records_late"`
	RecordsSkipped int64 `json:"records_skipped"`
	// Problems keep the job from making progress although it has not failed.
	Problems []Problem `json:"problems,omitempty"`
	// Checkpoints and FailedCheckpoints count the snapshots of this process that completed and
	// failed.
	Checkpoints       int64            `json:"checkpoints"`
	FailedCheckpoints int64            `json:"failed_checkpoints"`
	LastCheckpoint    CheckpointStatus `json:"last_checkpoint"`
	Operators         []OperatorStatus `json:"operators,omitempty"`
	Tasks             []TaskStatus     `json:"tasks,omitempty"`
}

// Problem is a condition that holds a job up and ends when its cause is removed.
type Problem struct {
	Kind ProblemKind `json:"kind"`
	// Operator is empty if the problem concerns the whole job, as that of the checkpoint storage does.
	Operator string    `json:"operator,omitempty"`
	Since    time.Time `json:"since"`
	// Message is a human-readable description with the cause.
	Message string `json:"message"`
}

// ProblemKind classifies a Problem.
type ProblemKind string

const (
	// Retrying is an operation that has been failing for at least two seconds.
	Retrying ProblemKind = "retrying"
	// EventTimeStalled is an operator whose event time stands still although records arrive.
	EventTimeStalled ProblemKind = "event time stalled"
)

// CheckpointStatus describes a completed checkpoint.
type CheckpointStatus struct {
	ID       int64         `json:"id"`
	Duration time.Duration `json:"duration"`
	Bytes    int64         `json:"bytes"`
	// Encoding is the time of encoding and writing, waits included, summed over subtasks;
	// BarrierMax the longest time one subtask spent on its barrier.
	Encoding   time.Duration `json:"encoding"`
	BarrierMax time.Duration `json:"barrier_max"`
}

// OperatorStatus sums the metrics of an operator's subtasks. Watermark is their lowest watermark,
// in milliseconds since the epoch.
type OperatorStatus struct {
	ID         string           `json:"id"`
	Kind       string           `json:"kind"`
	RecordsIn  int64            `json:"records_in"`
	RecordsOut int64            `json:"records_out"`
	Late       int64            `json:"late,omitempty"`
	Watermark  int64            `json:"watermark"`
	Counters   map[string]int64 `json:"counters,omitempty"`
	Gauges     []Gauge          `json:"gauges,omitempty"`
}

// Gauge is a value that a source reports for one of its splits. If Split is "", it is a value of
// the whole source, summed over the subtasks.
type Gauge struct {
	Name  string `json:"name"`
	Split string `json:"split,omitempty"`
	Value int64  `json:"value"`
}

// TaskStatus shows how a subtask has spent its time since the attempt began.
type TaskStatus struct {
	Task                      stage.TaskID  `json:"task"`
	Busy, Idle, BackPressured time.Duration `json:",omitzero"`
}

// recordCounts sums the records of sources and sinks.
type recordCounts struct{ in, out int64 }

func (r *recordCounts) add(o recordCounts) { r.in, r.out = r.in+o.in, r.out+o.out }

// counts sums what the sources and sinks of the attempt have counted.
func (a *attempt) counts() recordCounts {
	in, out := observe.CountRecords(a.job.graph.Nodes, a.wiring.Load().metrics)
	return recordCounts{in: in, out: out}
}

// Status returns the job's current status. It may be called from any goroutine at any time.
func (j *Job) Status() Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := Status{State: string(j.phase), Job: j.graph.Job, Restarts: j.restarts, Started: j.started, Changed: j.changed}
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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (j *Job) Plan() *graph.Plan {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.plan
}

func (a *attempt) operatorStatus() []OperatorStatus {
	var ops []OperatorStatus
	w := a.wiring.Load()
	for _, n := range a.job.graph.Nodes {
		o := OperatorStatus{ID: n.ID, Kind: n.Kind}
		gauges := map[stage.GaugeID]int64{}
		for i, m := range w.metrics[n.ID] {
			o.RecordsIn += m.RecordsIn.Load()
			o.RecordsOut += m.RecordsOut.Load()
			o.Late += m.Late.Load()
			if wm := m.Watermark.Load(); i == 0 || wm < o.Watermark {
				o.Watermark = wm
			}
			o.addCustom(m, gauges)
		}
		if m := w.enumeratorMetrics[n.ID]; m != nil {
			o.addCustom(m, gauges)
		}
		o.Gauges = sortedGauges(gauges)
		ops = append(ops, o)
	}
	return ops
}

// addCustom adds the counters and gauges of functions and connectors.
func (o *OperatorStatus) addCustom(m *stage.Metrics, gauges map[stage.GaugeID]int64) {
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

func sortedGauges(gauges map[stage.GaugeID]int64) []Gauge {
	var l []Gauge
	for id, v := range gauges {
		l = append(l, Gauge{id.Name, id.Split, v})
	}
	slices.SortFunc(l, func(a, b Gauge) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Split, b.Split))
	})
	return l
}

func (a *attempt) taskStatus() []TaskStatus {
	var ts []TaskStatus
	for id, l := range a.wiring.Load().utilization {
		ts = append(ts, TaskStatus{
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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (j *Job) BatchGap(q float64) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return time.Duration(j.gaps.Quantile(q))
}
