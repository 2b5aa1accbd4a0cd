package remote

import (
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
)

// masterMetrics holds the metrics of enumerators, committers and checkpoints, and warns about event
// time that stands still. It is safe for concurrent use.
type masterMetrics struct {
	graph *graph.Graph
	// central has the metrics of each operator's enumerator or committer. The map does not change.
	central map[string]*stage.Metrics
	// subtasks mirrors the progress of the subtasks, by operator. The map does not change.
	subtasks map[string][]*stage.Metrics
	// coordinator is nil until the attempt has recovered.
	coordinator atomic.Pointer[coord.Coordinator]

	mu                sync.Mutex
	stalls            *stall.Detector
	completed, failed int64
	last              coord.Notice
}

func newMasterMetrics(g *graph.Graph, stages []*graph.Stage, parallelism map[string]int, log *slog.Logger) *masterMetrics {
	m := &masterMetrics{graph: g, central: map[string]*stage.Metrics{}, subtasks: map[string][]*stage.Metrics{}, stalls: stall.NewDetector(log)}
	for _, s := range stages {
		for _, n := range s.Nodes {
			m.central[n.ID] = &stage.Metrics{}
			for range parallelism[s.ID] {
				mirror := &stage.Metrics{}
				mirror.Watermark.Store(math.MinInt64)
				m.subtasks[n.ID] = append(m.subtasks[n.ID], mirror)
			}
		}
	}
	return m
}

func (m *masterMetrics) count(operator, name string, n int64) {
	m.central[operator].Counter(name).Add(n)
}

func (m *masterMetrics) observe(n coord.Notice) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n.Err != nil {
		m.failed++
		return
	}
	m.completed, m.last = m.completed+1, n
}

func (m *masterMetrics) update(subtask int, operators map[string]progress) {
	for id, p := range operators {
		mirror := m.subtasks[id][subtask]
		mirror.RecordsIn.Store(p.RecordsIn)
		mirror.Watermark.Store(p.Watermark)
		mirror.Slowest.Store(p.Slowest)
	}
}

// collect logs the warnings that are due, and returns the body of a Metrics frame.
func (m *masterMetrics) collect() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	var g gauges
	for id, central := range m.central {
		g.addCustom(id, central)
	}
	if c := m.coordinator.Load(); c != nil {
		for sink, lag := range c.CommitLags() {
			g.add(sink, "commit_lag_ms", lag.Milliseconds())
		}
	}
	g.add("job", "event_time_stalls", int64(len(m.stalls.Check(m.graph, m.subtasks, time.Now()))))
	g.add("job", "snapshots_completed", m.completed)
	g.add("job", "snapshots_failed", m.failed)
	g.add("job", "last_snapshot_id", m.last.ID)
	g.add("job", "last_snapshot_bytes", m.last.Bytes)
	g.add("job", "last_snapshot_full_bytes", m.last.FullBytes)
	g.add("job", "last_snapshot_duration_ms", m.last.Duration.Milliseconds())
	return g
}
