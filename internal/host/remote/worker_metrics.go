package remote

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// utilizationWindow is the number of metrics intervals that the host's shares of time cover. Flink's own
	// shares cover a minute too.
	utilizationWindow = 60
	// quietGauges is the number of metrics intervals between the gauges of a quiet task, in which only times change.
	quietGauges = 10
	// quietShare is the share of its time up to which a quiet subtask may work, as it does for barriers.
	quietShare = 0.01
)

// taskProgress has the progress of each subtask of a hostTask, by the label of its stage.
type taskProgress map[string]*progress

// quietSince reports whether the subtasks were idle since an earlier reading, and their operators are unchanged.
func (p taskProgress) quietSince(earlier taskProgress) bool {
	for id, now := range p {
		then := earlier[id]
		if then == nil || now.Operators == nil || len(now.Retries)+len(then.Retries) > 0 || !reflect.DeepEqual(now.Operators, then.Operators) {
			return false
		}
		elapsed, idle := now.Utilization.Total()-then.Utilization.Total(), now.Utilization.Idle-then.Utilization.Idle
		if float64(elapsed-idle) >= quietShare*float64(elapsed) {
			return false
		}
	}
	return true
}

// withMemory returns a copy with the memory of the process and of each operator.
func (p taskProgress) withMemory(usage memory.Usage) taskProgress {
	all := taskProgress{}
	for of, plain := range p {
		full := *plain
		full.Memory, full.Operators = usage, map[string]operatorProgress{}
		full.Memory.ByOperator = nil
		for id, o := range plain.Operators {
			if size, ok := usage.ByOperator[id]; ok {
				o.Memory = &size
			}
			full.Operators[id] = o
		}
		all[of] = &full
	}
	return all
}

// progressFilter leaves out the reports that the master can derive from the last report.
type progressFilter struct {
	last  taskProgress
	quiet bool
}

// needs reports whether the master needs p, and sets progress.Quiet.
func (f *progressFilter) needs(p taskProgress) bool {
	quiet := p.quietSince(f.last)
	for id, now := range p {
		quiet = quiet && now.Memory.InUse == f.last[id].Memory.InUse
	}
	for _, now := range p {
		now.Quiet = quiet
	}
	needed := !quiet || !f.quiet
	f.last, f.quiet = p, quiet
	return needed
}

// taskMetrics sends the gauges of a hostTask to the host, and its progress to the master. One goroutine uses it.
type taskMetrics struct {
	task *hostTask
	// readings has the recent times of each subtask, oldest first.
	readings map[*subtask][]observe.Utilization
	// gauged is the progress at the last gauges.
	gauged taskProgress
	filter progressFilter
}

// startMetrics begins to send the metrics to the host and the progress to the master. The result sends
// the last metrics and waits for the goroutine.
func (t *hostTask) startMetrics(ctx context.Context, every int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		// A ticker does not drift, so each reading of the master covers the same time of every subtask.
		ticker := time.NewTicker(metricsInterval)
		defer ticker.Stop()
		m := taskMetrics{task: t, readings: map[*subtask][]observe.Utilization{}}
		for round := 1; ; round++ {
			select {
			case <-ticker.C:
				m.send(round%quietGauges == 0, round%every == 0)
			case <-ctx.Done():
				m.send(true, false)
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// send takes a reading. Unless gaugesDue is true, a quiet task sends no gauges.
func (m *taskMetrics) send(gaugesDue, progressDue bool) {
	t, b := m.task, m.task.built.Load()
	p := t.progress(b)
	if len(p) == 0 {
		return
	}
	if b != nil {
		for _, s := range b.subtasks {
			old := m.readings[s]
			if old == nil {
				old = []observe.Utilization{{}}
			}
			m.readings[s] = append(old[max(len(old)-utilizationWindow, 0):], p[s.label(s.stage.ID)].Utilization)
		}
		if gaugesDue || !p.quietSince(m.gauged) {
			m.gauged = p
			t.out.Send(frame.Metrics, m.gauges(b))
		}
	}
	if !progressDue {
		return
	}
	if b != nil {
		p = p.withMemory(b.pool.Usage())
	}
	// Sources always report, because reports set the pace of the master's readings.
	if b == nil || len(b.consumers) == 0 || m.filter.needs(p) {
		t.reports.send(report{Progress: p})
	}
}

// gauges returns the metrics of the subtasks. The host's own times are those of the subtask that limits the task.
func (m *taskMetrics) gauges(b *builtTask) (g gauges) {
	var read int64
	for _, s := range b.subtasks {
		for id, operator := range s.metrics {
			g.addOperator(s.label(id), operator)
		}
		read += s.metrics[s.stage.ID].RecordsOut.Load()
	}
	if len(b.consumers) == 0 {
		g.add(hostMetric, "numRecordsIn", read)
	}
	add := func(own, hostTotal, hostShare string, pick func([]int64) int64, of func(observe.Utilization) time.Duration) {
		var totals, shares []int64
		for s, readings := range m.readings {
			from, to := readings[0], readings[len(readings)-1]
			g.add(s.label(s.stage.ID), own, of(to).Milliseconds())
			totals = append(totals, of(to).Milliseconds())
			shares = append(shares, int64(min(1000*max(of(to)-of(from), 0)/max(to.Total()-from.Total(), 1), 1000)))
		}
		g.add(hostMetric, hostTotal, pick(totals))
		g.add(hostMetric, hostShare, pick(shares))
	}
	add("busy_ms", "accumulateBusyTimeMs", "busyTimeMsPerSecond", slices.Max, func(u observe.Utilization) time.Duration { return u.Busy })
	add("idle_ms", "accumulateIdleTimeMs", "idleTimeMsPerSecond", slices.Min, func(u observe.Utilization) time.Duration { return u.Idle })
	add("back_pressured_ms", "accumulateBackPressuredTimeMs", "backPressuredTimeMsPerSecond", slices.Max,
		func(u observe.Utilization) time.Duration { return u.BackPressured })
	return g
}

// progress returns the report without memory. b is nil until the subtasks are built. The process runs at
// most one task of a vertex, so its figures for an operator count for the first subtask of that task.
func (t *hostTask) progress(b *builtTask) taskProgress {
	monitor, all := t.workers.health, taskProgress{}
	if b == nil {
		for _, of := range t.layout.Vertices[t.at.vertex].Stages {
			id := stage.TaskID{Stage: of.ID, Subtask: int(t.at.subtask)}
			all[of.ID] = &progress{Of: id, Retries: retriesOf(of, monitor)}
		}
		return all
	}
	reasons := monitor.Counts()
	for _, s := range b.subtasks {
		p := &progress{
			Of: s.id, Retries: retriesOf(s.stage, monitor), Operators: map[string]operatorProgress{},
			Utilization: observe.ReadUtilization(s.task.Utilization, time.Now()),
		}
		for _, n := range s.stage.Nodes {
			o := copyMetrics(t.workers.job.Graph, n, s.metrics[n.ID])
			if s.isFirst() {
				o.Reasons = reasons[n.ID]
			}
			p.Operators[n.ID] = o
		}
		all[s.label(s.stage.ID)] = p
	}
	return all
}

// retriesOf returns the value of progress.Retries for a stage.
func retriesOf(of *graph.Stage, monitor *health.Monitor) []health.Problem {
	return slices.DeleteFunc(monitor.Problems(), func(p health.Problem) bool {
		return p.Operator != "" && !slices.ContainsFunc(of.Nodes, func(n *graph.Node) bool { return n.ID == p.Operator })
	})
}
