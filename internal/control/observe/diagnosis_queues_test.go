package observe

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

func TestQueuedWorkAfterASuddenSlowdown(t *testing.T) {
	busy := [subtasks]float64{1, 1, 1, 1}
	for queued, want := range map[int64]string{
		400:    "",
		36_000: "Working off queues: the stage of `p99`, `rows` needs about 1 min 30 s for 36,000 queued records",
	} {
		f := newFixture(t)
		f.run(10, steady)
		f.job.Utilization[stage.TaskID{Stage: "p99"}].Queued = queued
		f.run(9, second{busy: busy})
		f.run(1, second{busy: busy, records: [subtasks]int64{1000, 1000, 1000, 1000}})
		f.run(7, second{busy: busy})
		got, findings := "", f.Report().Findings
		if i := slices.IndexFunc(findings, func(x rest.Finding) bool { return x.Rule == "queued-work" }); i >= 0 {
			got = findings[i].Summary
		}
		if got != want {
			t.Errorf("%d queued records: got %q, want %q", queued, got, want)
		}
	}
}

func TestQueuesUpstreamCountByTheirYield(t *testing.T) {
	filter := &graph.Stage{ID: "filter"}
	slow := &graph.Stage{ID: "slow", Nodes: []*graph.Node{{ID: "slow"}}, Inputs: []graph.CrossEdge{{From: filter}}}
	r := reading{edges: map[string]int64{"slow:0": 10}, tasks: map[string][]taskReading{
		"filter": {{records: 1000, queued: 500}}, "beside": {{records: 1, queued: 9000}}, "slow": {{records: 8, queued: 2}},
	}}
	if got := r.queuedFor([]*graph.Stage{filter, {ID: "beside"}, slow}); got != 7 {
		t.Errorf("%v records are on their way, want 7", got)
	}
}
