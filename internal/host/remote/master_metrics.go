package remote

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/health"
)

// healthLogPause is the shortest time between two log entries about the health.
const healthLogPause = 10 * time.Second

// masterMetrics diagnoses the attempt from the progress of its subtasks, and provides the gauges of the
// master. It is safe for concurrent use.
type masterMetrics struct {
	job      *Job
	log      *slog.Logger
	health   *health.Monitor
	recorder *observe.Recorder
	// interval is the time between two reports of a subtask.
	interval time.Duration
	// central has the metrics of each operator's enumerator or committer. The map does not change.
	central map[string]*stage.Metrics
	// complete receives a value when every subtask has reported again.
	complete chan struct{}

	mu   sync.Mutex
	plan *graph.Plan
	// coordinator is nil until the subtasks run.
	coordinator *coord.Coordinator
	attempt     int64
	// subtasks has the last report of each subtask, and reported those subtasks whose report is unread or quiet.
	subtasks          map[stage.TaskID]*progress
	reported          map[stage.TaskID]bool
	completed, failed int64
	last              coord.Notice

	// collecting guards the remaining fields. It is never acquired while mu is held.
	collecting sync.Mutex
	stalls     *stall.Detector
	partners   *observe.PartnerWatch
	loggedRule string
	loggedAt   time.Time
}

func newMasterMetrics(job *Job, layout *graph.Layout, parallelism []int, monitor *health.Monitor, log *slog.Logger) *masterMetrics {
	m := &masterMetrics{
		job: job, log: log, health: monitor, recorder: observe.NewRecorder(time.Now), stalls: stall.NewDetector(log),
		interval: time.Duration(progressEvery(layout, parallelism)) * metricsInterval, complete: make(chan struct{}, 1),
		partners: observe.NewPartnerWatch(log), plan: &graph.Plan{Job: job.Graph.Job}, central: map[string]*stage.Metrics{},
		subtasks: map[stage.TaskID]*progress{}, reported: map[stage.TaskID]bool{},
	}
	byStage := layout.ByStage(parallelism)
	for _, s := range layout.Plan.Stages {
		scaled := *s
		scaled.Parallelism = byStage[s.ID]
		m.plan.Stages = append(m.plan.Stages, &scaled)
		for _, n := range s.Nodes {
			m.central[n.ID] = &stage.Metrics{}
		}
	}
	m.addSubtasks()
	m.recorder.AttemptBegan()
	return m
}

// addSubtasks adds an empty report for each new subtask of the plan.
func (m *masterMetrics) addSubtasks() {
	for _, s := range m.plan.Stages {
		for i := range s.Parallelism {
			id := stage.TaskID{Stage: s.ID, Subtask: i}
			m.subtasks[id] = cmp.Or(m.subtasks[id], &progress{})
		}
	}
}

// runs records that the subtasks of an attempt run.
func (m *masterMetrics) runs(a *recovery.Attempt, plan *graph.Plan, c *coord.Coordinator) {
	m.recorder.AttemptRuns(a.Number, observe.RestoredPath(a))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.attempt = a.Number
	m.plan = plan
	m.coordinator = c
	m.addSubtasks() // The snapshot may have divided fused stages.
}

func (m *masterMetrics) count(operator, name string, n int64) {
	m.central[operator].Counter(name).Add(n)
}

func (m *masterMetrics) observe(n coord.Notice) {
	m.recorder.SnapshotEnded(n)
	m.mu.Lock()
	defer m.mu.Unlock()
	if n.Err != nil {
		m.failed++
		return
	}
	m.completed, m.last = m.completed+1, n
}

// update takes the report of a task.
func (m *masterMetrics) update(all taskProgress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range all {
		if m.subtasks[p.Of] == nil { // A task that is not built yet reports on subtasks that it may not get.
			continue
		}
		p.received = time.Now()
		m.subtasks[p.Of], m.reported[p.Of] = p, true
	}
	if len(m.reported) == len(m.subtasks) {
		maps.DeleteFunc(m.reported, func(id stage.TaskID, _ bool) bool { return !m.subtasks[id].Quiet })
		notify(m.complete)
	}
}

// publish calls send until ctx ends. It waits for a new report of every subtask, because a clock of its
// own would sometimes miss a report, which distorts the rates. It does not wait long for a silent subtask.
// The host takes a master that sends nothing for 30 s to be frozen, so the pause must stay at 10 s or less.
func (m *masterMetrics) publish(ctx context.Context, send func()) {
	for ctx.Err() == nil {
		send()
		select {
		case <-m.complete:
		case <-time.After(2 * m.interval):
		case <-ctx.Done():
		}
	}
}

// collect takes a reading, logs the warnings that are due, and returns the body of a Metrics frame.
func (m *masterMetrics) collect() []byte {
	m.collecting.Lock()
	defer m.collecting.Unlock()
	s := m.state()
	if s.Metrics != nil && s.Restore == nil {
		s.Stalls = m.stalls.Check(m.job.Graph, s.Metrics, time.Now())
		m.partners.Check(m.job.Graph.Nodes, s.Metrics, time.Now())
	}
	s.Partnerless = m.partners.Partnerless()
	m.recorder.Attach(func() observe.State { return s })
	summary := m.recorder.Summary()
	summary.Report.SavepointDir = m.job.Checkpoint.SavepointDir
	m.recorder.Tick()

	// The gauges of the job come first, because the host limits the number of gauges.
	var g gauges
	finding := summary.Report.Health
	m.logHealth(finding)
	g.addText("job", "health", redact.Text(finding.Summary))
	g.add("job", "health_level", int64(slices.Index([]rest.Level{rest.LevelOK, rest.LevelInfo, rest.LevelWarning, rest.LevelError}, finding.Level)))
	g.addText("job", "summary", summary.Encode())
	g.add("job", "event_time_stalls", int64(len(s.Stalls)))
	m.addSnapshots(&g)
	// Flink's autoscaler takes the input and the backlog of a job from its vertices without inputs.
	g.add(hostMetric, "numRecordsIn", s.RecordsIn)
	g.add("job", observe.PendingGauge, m.backlog(summary.Report.Totals))
	for sink, lag := range s.CommitLags {
		g.add(sink, "commit_lag_ms", lag.Milliseconds())
	}
	for _, c := range summary.Report.Calls {
		if c.Rows != nil {
			g.add(c.ID, "table_rows", *c.Rows)
		}
	}
	for id, central := range m.central {
		g.addCustom(id, central)
	}
	return g
}

// backlog returns the pending records, without those that an enumerator publishes under the same name,
// because the autoscaler adds up all gauges of that name.
func (m *masterMetrics) backlog(t rest.Totals) int64 {
	if t.Pending == nil {
		return 0
	}
	n := *t.Pending
	for _, central := range m.central {
		n -= central.Gauges()[stage.GaugeID{Name: observe.PendingGauge}]
	}
	return max(n, 0)
}

func (m *masterMetrics) addSnapshots(g *gauges) {
	m.mu.Lock()
	defer m.mu.Unlock()
	g.add("job", "snapshots_completed", m.completed)
	g.add("job", "snapshots_failed", m.failed)
	g.add("job", "last_snapshot_id", m.last.ID)
	g.add("job", "last_snapshot_bytes", m.last.Bytes)
	g.add("job", "last_snapshot_full_bytes", m.last.FullBytes)
	g.add("job", "last_snapshot_duration_ms", m.last.Duration.Milliseconds())
}

func (m *masterMetrics) logHealth(f rest.Finding) {
	if f.Rule == m.loggedRule || time.Since(m.loggedAt) < healthLogPause {
		return
	}
	m.loggedRule, m.loggedAt = f.Rule, time.Now()
	if f.Level == rest.LevelWarning || f.Level == rest.LevelError {
		m.log.Warn("the health of the job has changed", "health", f.Summary, "advice", f.Advice)
	} else {
		m.log.Info("the health of the job has changed", "health", f.Summary)
	}
}
