package runner

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/local"
)

func TestProgressShowsLagAndHealth(t *testing.T) {
	plan, err := (&graph.Graph{Job: "j", Nodes: sourceAndSink()}).Plan(1, 0)
	if err != nil {
		t.Fatal(err)
	}
	source, sink := &stage.Metrics{}, &stage.Metrics{}
	state := observe.State{
		Phase: observe.Running, Attempt: 1, Plan: plan,
		Metrics: map[string][]*stage.Metrics{"in": {source}, "out": {sink}}, Utilization: map[stage.TaskID]*observe.Utilization{{Stage: "in"}: {}},
	}
	state.Utilization[stage.TaskID{Stage: "in"}].Idle = 1 // The task is open.
	clock := time.Date(2020, 3, 1, 12, 0, 0, 0, time.UTC)
	sink.Watermark.Store(clock.UnixMilli())
	r, _, text := reporterOn(nil)
	r.x.recorder = observe.NewRecorder(func() time.Time { return clock })
	r.x.recorder.Attach(func() observe.State { return state })
	r.x.tracker.event(local.Event{Kind: local.Started})
	report := func(pending int64) {
		clock = clock.Add(plainEvery)
		source.SetGauge(stage.GaugeID{Name: "pendingRecords"}, pending)
		r.progress()
	}
	report(0)
	report(10) // Only the lag grows.
	state.Retries = []health.Problem{{Operator: "in", Operation: "fetch", Since: clock}}
	report(1200)
	report(1300) // Only the lag and the age of the problem grow.
	want := "j: running, in 0 at 0/s, out 0 at 0/s | 0 pending, watermark 2020-03-01 12:00:00Z (5 s behind)\n" +
		"j: running, in 0 at 0/s, out 0 at 0/s | Blocked: fetch in `in` has been failing for 5 s | 1,200 pending, watermark 2020-03-01 12:00:00Z (15 s behind)\n"
	if text.String() != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}

	var out strings.Builder
	r.json = &out
	report(1400)
	var l progressLine
	if err := json.Unmarshal([]byte(out.String()), &l); err != nil {
		t.Fatal(err)
	}
	if *l.RecordsPending != 1400 || l.Watermark != "2020-03-01T12:00:00Z" || *l.WatermarkLagMS != 25_000 || l.Health.Rule != "retrying" {
		t.Errorf("got %s", &out)
	}
}

func sourceAndSink() []*graph.Node {
	source := &graph.Node{ID: "in", Role: graph.Source, Stateful: true}
	return []*graph.Node{source, {ID: "out", Role: graph.Sink, Inputs: []graph.Edge{{From: source, Partition: graph.Forward}}}}
}
