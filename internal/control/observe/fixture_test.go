package observe

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// fixture is a job without tasks, whose counters a test advances: the source "clicks", and then, behind
// a hash edge, "p99" chained with the sink "rows". Each stage has four subtasks.
type fixture struct {
	*Recorder
	t     *testing.T
	clock time.Time
	job   State
}

const subtasks = 4

func newFixture(t *testing.T) *fixture {
	t.Helper()
	source := &graph.Node{ID: "clicks", Role: graph.Source, Stateful: true}
	p99 := &graph.Node{ID: "p99", Role: graph.Operator, Stateful: true, Inputs: []graph.Edge{{From: source, Partition: graph.Hash}}}
	sink := &graph.Node{ID: "rows", Role: graph.Sink, Inputs: []graph.Edge{{From: p99, Partition: graph.Forward}}}
	return newFixtureOf(t, source, p99, sink)
}

// newFixtureOf returns a fixture with other nodes. Its method run does not apply to them.
func newFixtureOf(t *testing.T, nodes ...*graph.Node) *fixture {
	t.Helper()
	plan, err := (&graph.Graph{Job: "pages", Nodes: nodes}).Plan(subtasks, 0)
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, clock: time.UnixMilli(1_700_000_000_000)}
	f.job = State{Plan: plan, Started: f.clock, CheckpointInterval: time.Minute}
	f.Recorder = NewRecorder(func() time.Time { return f.clock })
	f.Attach(func() State { return f.job })
	f.beginAttempt()
	return f
}

func (f *fixture) beginAttempt() {
	f.job.Phase, f.job.Attempt = Running, f.job.Attempt+1
	f.job.Metrics, f.job.Utilization = map[string][]*stage.Metrics{}, map[stage.TaskID]*Utilization{}
	for _, s := range f.job.Plan.Stages {
		for i := range subtasks {
			u := &Utilization{Idle: 1} // The task is open.
			f.job.Utilization[stage.TaskID{Stage: s.ID, Subtask: i}] = u
			for _, n := range s.Nodes {
				f.job.Metrics[n.ID] = append(f.job.Metrics[n.ID], &stage.Metrics{})
			}
		}
	}
	if p99 := f.job.Metrics["p99"]; p99 != nil { // With one result, the rule no-results does not apply.
		p99[0].Tap(stage.TapID{Consumer: "rows"}).Records.Add(1)
	}
	f.AttemptBegan()
	f.AttemptRuns(f.job.Attempt, "")
}

// second describes one second of the job.
type second struct {
	// records and busy are those of the subtasks of p99.
	records [subtasks]int64
	busy    [subtasks]float64
	// pending is the change of the lag of partition 2, and lag is that of event time.
	pending int64
	lag     time.Duration
	late    int64
}

var steady = second{records: [subtasks]int64{21_000, 21_000, 21_000, 21_012}, busy: [subtasks]float64{0.3, 0.3, 0.3, 0.3}, lag: 2 * time.Second}

func (f *fixture) run(seconds int, s second) {
	m := f.job.Metrics
	lagGauge := stage.GaugeID{Name: PendingGauge, Split: "clicks-2"}
	for range seconds {
		f.clock = f.clock.Add(time.Second)
		for i, n := range s.records {
			f.job.RecordsIn += n
			m["clicks"][0].RecordsOut.Add(n)
			m["clicks"][0].Tap(stage.TapID{Consumer: "p99"}).Records.Add(n)
			m["p99"][i].RecordsIn.Add(n)
			m["rows"][i].Watermark.Store(f.clock.Add(-s.lag).UnixMilli())
			f.job.Utilization[stage.TaskID{Stage: "p99", Subtask: i}].Busy += time.Duration(s.busy[i] * 1e9)
		}
		f.job.Reasons = map[string]health.Counts{"p99": f.job.Reasons["p99"].Plus(health.Counts{health.Late: s.late})}
		m["p99"][0].Late.Add(s.late)
		m["clicks"][0].SetGauge(lagGauge, m["clicks"][0].Gauges()[lagGauge]+s.pending)
		f.Tick()
	}
}

func (f *fixture) wantHealth(rule, summary string) {
	f.t.Helper()
	if h := f.Report().Health; h.Rule != rule || h.Summary != summary {
		f.t.Errorf("got  %s: %s\nwant %s: %s", h.Rule, h.Summary, rule, summary)
	}
}
