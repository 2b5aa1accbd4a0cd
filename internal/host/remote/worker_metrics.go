package remote

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// utilizationWindow is the number of metrics intervals that the host's shares of time cover. Flink's own
// shares cover a minute too.
const utilizationWindow = 60

// startMetrics begins to send the metrics to the host and the progress to the master. The result sends
// the last metrics and waits for the goroutine.
func (s *subtask) startMetrics(ctx context.Context, every int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		// A ticker does not drift, so each reading of the master covers the same time of every subtask.
		ticker := time.NewTicker(metricsInterval)
		defer ticker.Stop()
		readings := []observe.Utilization{{}}
		for round, running := 1, true; running; round++ {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				running = false
			}
			b := s.built.Load()
			if b != nil {
				readings = append(readings[max(len(readings)-utilizationWindow, 0):], observe.ReadUtilization(b.Utilization, time.Now()))
				s.out.Send(frame.Metrics, s.gauges(b, readings[0], readings[len(readings)-1]))
			}
			if running && round%every == 0 {
				s.reports.send(report{Progress: s.progress(b, readings[len(readings)-1])})
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// gauges returns the metrics of the subtask. Its shares of time cover the time between the two readings.
func (s *subtask) gauges(b *builtSubtask, from, to observe.Utilization) (g gauges) {
	for id, m := range b.metrics {
		g.addOperator(id, m)
	}
	if s.head.Role == graph.Source {
		g.add(hostMetric, "numRecordsIn", b.metrics[s.head.ID].RecordsOut.Load())
	}
	elapsed := max(to.Total()-from.Total(), 1)
	add := func(own, hostTotal, hostShare string, from, to time.Duration) {
		g.add(s.id.Stage, own, to.Milliseconds())
		g.add(hostMetric, hostTotal, to.Milliseconds())
		g.add(hostMetric, hostShare, int64(min(1000*max(to-from, 0)/elapsed, 1000)))
	}
	add("busy_ms", "accumulateBusyTimeMs", "busyTimeMsPerSecond", from.Busy, to.Busy)
	add("idle_ms", "accumulateIdleTimeMs", "idleTimeMsPerSecond", from.Idle, to.Idle)
	add("back_pressured_ms", "accumulateBackPressuredTimeMs", "backPressuredTimeMsPerSecond", from.BackPressured, to.BackPressured)
	return g
}

// progress returns the report for the master. b is nil until the subtask is built. The process runs at
// most one subtask of a stage, so its figures for an operator of this stage are those of this subtask.
func (s *subtask) progress(b *builtSubtask, u observe.Utilization) *progress {
	monitor, nodes := s.workers.health, s.workers.stages[s.index].Nodes
	p := &progress{Utilization: u, Retries: slices.DeleteFunc(monitor.Problems(), func(p health.Problem) bool {
		return p.Operator != "" && !slices.ContainsFunc(nodes, func(n *graph.Node) bool { return n.ID == p.Operator })
	})}
	if b == nil {
		return p
	}
	p.Memory, p.Operators = b.pool.Usage(), map[string]operatorProgress{}
	late, skipped := monitor.DroppedByOperator(health.Late), monitor.DroppedByOperator(health.Skipped)
	for _, n := range nodes {
		o := copyMetrics(s.workers.job.Graph, n, b.metrics[n.ID])
		o.DroppedLate, o.Skipped = late[n.ID], skipped[n.ID]
		if size, ok := p.Memory.ByOperator[n.ID]; ok {
			o.Memory = &size
		}
		p.Operators[n.ID] = o
	}
	p.Memory.ByOperator = nil
	return p
}
