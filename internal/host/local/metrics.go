package local

import (
	"errors"
	"maps"
	"math"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/runner/embedded"
)

// metrics is the Prometheus collector of a job. It reads the running attempt at scrape time, so
// that the hot path does not depend on Prometheus.
type metrics struct {
	job *Job

	records, late, utilization, watermark *prometheus.Desc
	custom, gauges                        *prometheus.Desc
	functionGauges, functionHistograms    *prometheus.Desc
	restarts, checkpointed                *prometheus.Desc
	duration, size                        *prometheus.Desc
	dropped, problems, retries            *prometheus.Desc
	unexpectedSkips                       *prometheus.Desc
	state, changed, health                *prometheus.Desc
	jobRecords, pending, lag              *prometheus.Desc
	interval, checkpointTime              *prometheus.Desc
	memory, budget, tableRows             *prometheus.Desc
	stateSize, busiest, commitLag         *prometheus.Desc
	standbyLag                            *prometheus.Desc

	mu                sync.Mutex
	completed, failed int64
	last              embedded.CheckpointStatus
	// ended are the last snapshots that completed or failed.
	ended        []SnapshotStatus
	restored     int
	lastRestored *RestoredStatus
	counters     map[[2]string]int64
}

func newMetrics(j *Job) *metrics {
	// Constant labels distinguish the jobs of one registry. Prometheus has a label "job" of its own
	// and renames ours to "exported_job", so "weir_job" repeats the name.
	job := prometheus.Labels{"job": labelValue(j.graph.Job), "weir_job": labelValue(j.graph.Job)}
	d := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("weir_"+name, help, labels, job)
	}
	return &metrics{
		job:          j,
		records:      d("records_total", "Records by operator and direction (in, out) since the attempt began.", "operator", "direction"),
		late:         d("late_records_total", "Records that came too late for all their windows.", "operator"),
		utilization:  d("task_seconds_total", "Time of subtasks by state (busy, idle, backpressured).", "stage", "state"),
		watermark:    d("watermark_seconds", "Current watermark of an operator, in seconds since the epoch.", "operator"),
		custom:       d("operator_events_total", "Counters of connectors and functions.", "operator", "name"),
		gauges:       d("source_value", "Gauges of sources, by split for gauges that belong to a split.", "operator", "name", "split"),
		restarts:     d("restarts_total", "Restarts of the job within this process."),
		checkpointed: d("checkpoints_total", "Checkpoints by outcome (completed, failed).", "outcome"),
		duration:     d("checkpoint_last_duration_seconds", "Duration of the last completed checkpoint."),
		size:         d("checkpoint_last_bytes", "Bytes written by the last completed checkpoint."),
		dropped:      d("dropped_records_total", "Records dropped by this process, by reason (late, skipped).", "reason"),
		problems:     d("problems", "Current problems by kind (retrying, event time stalled).", "kind"),
		retries:      d("retries_total", "Failed tries of operations that are retried; the operator is empty for storage.", "operator"),

		state:          d("job_state", "1 for the job's current state in this process, and 0 for the other states.", "state"),
		changed:        d("job_state_change_timestamp_seconds", "Time of the last change of the job's state, in seconds since the epoch."),
		health:         d("health", "Always 1. The labels are the level and the rule of the job's most important finding.", "level", "rule"),
		jobRecords:     d("job_records_total", "Records from sources (in) and into sinks (out), over all attempts of this process.", "direction"),
		pending:        d("pending_records", "Records that the sources have yet to read."),
		lag:            d("watermark_lag_seconds", "How far the lowest watermark of any sink is behind the wall clock."),
		interval:       d("checkpoint_interval_seconds", "Interval of periodic checkpoints, or 0 if they are off."),
		checkpointTime: d("checkpoint_last_timestamp_seconds", "Time when this process last completed a checkpoint, in seconds since the epoch."),
		stateSize:      d("operator_state_bytes", "Stored size of an operator's state in the last completed checkpoint.", "operator"),
		tableRows:      d("table_rows", "Rows of a table, by the id of the call that has added it.", "operator"),
		memory:         d("state_memory_bytes", "Memory that keyed state uses."),
		budget:         d("state_budget_ratio", "Share of the memory budget that keyed state has used up. The job fails at 1."),
		commitLag:      d("commit_lag_seconds", "Time since the oldest checkpoint completed whose output a sink has not committed, or 0.", "operator"),
		busiest:        d("busiest_subtask_ratio", "Share of the last five seconds in which the busiest subtask of a stage was busy.", "stage"),
		standbyLag:     d("standby_lag_bytes", "Bytes of the newest checkpoint that the local copy of a standby lacks."),

		functionGauges:     d("operator_value", "Gauges of functions.", "operator", "name", "subtask"),
		functionHistograms: d("operator_observations", "Histograms of functions, since the attempt began.", "operator", "name"),
		unexpectedSkips:    d("unexpected_skips_total", "Records skipped by this process, except those of unknown types."),

		counters: map[[2]string]int64{},
	}
}

// register registers the collector. It replaces the collector of an earlier run of the same job,
// whose last values stay readable until then. It fails if that run is still in progress, unless that
// run is standing by and this one is not. It may be called again.
func (m *metrics) register(r prometheus.Registerer) error {
	err := r.Register(m)
	var taken prometheus.AlreadyRegisteredError
	if !errors.As(err, &taken) {
		return err
	}
	earlier, ok := taken.ExistingCollector.(*metrics)
	if earlier == m {
		return nil
	}
	if ok && (earlier.job.hasEnded() || earlier.job.waiting.Load() && !m.job.waiting.Load()) {
		r.Unregister(earlier)
		return r.Register(m)
	}
	return err
}

// count adds to a committer's counter. These counters are kept across attempts.
func (m *metrics) count(operator, name string, n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counters[[2]string{operator, name}] += n
}

func (m *metrics) checkpoints() (completed, failed int64, last embedded.CheckpointStatus) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.completed, m.failed, m.last
}

// coordinatorEvent records a snapshot that has completed or failed, and emits its Event.
func (a *attempt) coordinatorEvent(e coord.Notice) {
	m := a.job.m
	out := Event{Attempt: a.number(), Checkpoint: e.ID, Duration: e.Duration, Bytes: e.Bytes, Err: e.Err,
		Encoding: time.Duration(e.AsyncNanos), BarrierMax: time.Duration(e.BarrierNanos),
	}
	m.mu.Lock()
	m.remember(e)
	if e.Err == nil {
		out.Kind = CheckpointCompleted
		m.completed++
		m.last = embedded.CheckpointStatus{
			ID: e.ID, Duration: e.Duration, Bytes: e.Bytes, Encoding: out.Encoding, BarrierMax: out.BarrierMax,
		}
	} else {
		out.Kind = CheckpointFailed
		m.failed++
	}
	m.mu.Unlock()
	a.job.recorder.SnapshotEnded(e)
	a.job.event(out)
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.records, m.late, m.utilization, m.watermark, m.custom, m.gauges, m.restarts, m.checkpointed, m.duration, m.size,
		m.dropped, m.problems, m.retries, m.state, m.changed, m.health, m.jobRecords, m.pending, m.lag, m.interval,
		m.checkpointTime, m.stateSize, m.busiest, m.memory, m.budget, m.commitLag, m.tableRows, m.functionGauges, m.functionHistograms,
		m.standbyLag, m.unexpectedSkips,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	s := m.job.Status()
	counter := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labelValues(labels)...)
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labelValues(labels)...)
	}
	m.collectState(s, gauge)
	m.collectReport(m.job.recorder.Report(), gauge)
	m.collectCommitLags(gauge)
	m.collectFunctions(ch, gauge)
	if lag := m.job.standbyLag(); lag != nil && lag.Known {
		gauge(m.standbyLag, float64(lag.Bytes))
	}
	counter(m.jobRecords, float64(s.RecordsIn), "in")
	counter(m.jobRecords, float64(s.RecordsOut), "out")
	counter(m.restarts, float64(s.Restarts))
	counter(m.checkpointed, float64(s.Checkpoints), "completed")
	counter(m.checkpointed, float64(s.FailedCheckpoints), "failed")
	gauge(m.duration, s.LastCheckpoint.Duration.Seconds())
	gauge(m.size, float64(s.LastCheckpoint.Bytes))
	counter(m.dropped, float64(s.RecordsLate), "late")
	counter(m.dropped, float64(s.RecordsSkipped), "skipped")
	counter(m.unexpectedSkips, float64(m.job.health.Total().UnexpectedSkips()))
	problems := map[embedded.ProblemKind]float64{embedded.Retrying: 0, embedded.EventTimeStalled: 0}
	for _, p := range s.Problems {
		problems[p.Kind]++
	}
	for kind, n := range problems {
		gauge(m.problems, n, string(kind))
	}
	retries := map[string]int64{"": 0} // One series exists before the first failure.
	maps.Copy(retries, m.job.health.Failures())
	for operator, n := range retries {
		counter(m.retries, float64(n), operator)
	}
	for _, o := range s.Operators {
		counter(m.records, float64(o.RecordsIn), o.ID, "in")
		counter(m.records, float64(o.RecordsOut), o.ID, "out")
		counter(m.late, float64(o.Late), o.ID)
		if o.Watermark > math.MinInt64 && o.Watermark < math.MaxInt64 {
			gauge(m.watermark, seconds(o.Watermark), o.ID)
		}
		for _, g := range o.Gauges {
			gauge(m.gauges, float64(g.Value), o.ID, g.Name, g.Split)
		}
	}
	for k, v := range m.allCounters(s) {
		counter(m.custom, float64(v), k[0], k[1])
	}
	byStage := map[string]*embedded.TaskStatus{}
	for _, t := range s.Tasks {
		l := byStage[t.Task.Stage]
		if l == nil {
			l = &embedded.TaskStatus{}
			byStage[t.Task.Stage] = l
		}
		l.Busy = l.Busy + t.Busy
		l.Idle = l.Idle + t.Idle
		l.BackPressured = l.BackPressured + t.BackPressured
	}
	for id, l := range byStage {
		counter(m.utilization, l.Busy.Seconds(), id, "busy")
		counter(m.utilization, l.Idle.Seconds(), id, "idle")
		counter(m.utilization, l.BackPressured.Seconds(), id, "backpressured")
	}
}

// gaugeFunc exports one series of a gauge.
type gaugeFunc func(d *prometheus.Desc, v float64, labels ...string)

// collectState exports a series for every state, so that a change of state ends no series.
func (m *metrics) collectState(s embedded.Status, gauge gaugeFunc) {
	for _, phase := range []observe.Phase{
		observe.Created, observe.StandingBy, observe.Starting, observe.Running, observe.Restarting,
		observe.Finished, observe.Suspended, observe.Canceled, observe.Failed,
	} {
		current := 0.0
		if string(phase) == s.State {
			current = 1
		}
		gauge(m.state, current, string(phase))
	}
	gauge(m.changed, seconds(s.Changed.UnixMilli()))
}

// collectCommitLags exports a series for every sink while an attempt runs.
func (m *metrics) collectCommitLags(gauge gaugeFunc) {
	lags := m.job.observedState().CommitLags
	for _, n := range m.job.graph.Nodes {
		if lags != nil && n.Role == graph.Sink {
			gauge(m.commitLag, lags[n.ID].Seconds(), n.ID)
		}
	}
}

// collectReport exports the figures of the diagnosis. An unknown figure has no series, because an
// alert would take 0 for a measurement.
func (m *metrics) collectReport(r rest.Report, gauge gaugeFunc) {
	gauge(m.health, 1, string(r.Health.Level), r.Health.Rule)
	gauge(m.interval, seconds(r.CheckpointInterval))
	if r.LastCheckpoint != nil {
		gauge(m.checkpointTime, seconds(r.LastCheckpoint.Completed))
	}
	if r.Totals.Pending != nil {
		gauge(m.pending, float64(*r.Totals.Pending))
	}
	if r.Totals.WatermarkLag != nil {
		gauge(m.lag, seconds(*r.Totals.WatermarkLag))
	}
	for _, o := range r.Operators {
		if o.StateBytes != nil {
			gauge(m.stateSize, float64(*o.StateBytes), o.ID)
		}
	}
	for _, c := range r.Calls {
		if c.Rows != nil {
			gauge(m.tableRows, float64(*c.Rows), c.ID)
		}
	}
	if r.Attempt == 0 {
		return // No subtask is running.
	}
	gauge(m.memory, float64(r.Totals.MemoryBytes))
	if t := r.Totals; t.MemoryBudget > 0 {
		gauge(m.budget, float64(t.MemorySpent)/float64(t.MemoryBudget))
	}
	for _, s := range r.Stages {
		busiest := 0.0
		for _, t := range s.Subtasks {
			busiest = max(busiest, t.Busy)
		}
		gauge(m.busiest, busiest, s.ID)
	}
}

func seconds(millis int64) float64 { return float64(millis) / 1000 }

// labelValue escapes a name that is not UTF-8, for which Prometheus would refuse all metrics.
func labelValue(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	return printable.Line(name)
}

func labelValues(names []string) []string {
	for i, name := range names {
		names[i] = labelValue(name)
	}
	return names
}

func (m *metrics) allCounters(s embedded.Status) map[[2]string]int64 {
	all := map[[2]string]int64{}
	m.mu.Lock()
	for k, v := range m.counters {
		all[k] += v
	}
	m.mu.Unlock()
	for _, o := range s.Operators {
		for n, v := range o.Counters {
			all[[2]string{o.ID, n}] += v
		}
	}
	return all
}
