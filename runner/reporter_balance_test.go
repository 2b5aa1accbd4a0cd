package runner

import (
	"math"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
)

func TestClosingSummaryHasTheBalanceIfItExplainsSomething(t *testing.T) {
	source := &graph.Node{ID: "in", Role: graph.Source}
	sink := &graph.Node{ID: "out", Role: graph.Sink, Inputs: []graph.Edge{{From: source, Partition: graph.Forward}}}
	plan, err := (&graph.Graph{Job: "j", Nodes: []*graph.Node{source, sink}}).Plan(1, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		records, skipped, filtered int64
		want                       string
	}{
		{5, 0, 0, "j: finished after"},
		{5, 0, 3, "j: finished after"},
		{5, 2, 0, "j:   in   5 out, 2 skipped by the connector\nj:   out  5 in, 5 out\nj: finished after"},
		{0, 0, 0, "j:   in   0 out\nj:   out  0 in, 0 out\nj: finished after"},
	} {
		r, _, got := reporterOn(nil)
		r.x.recorder.Attach(func() observe.State {
			flow := observe.Flow{In: [2]int64{c.records}, Out: c.records, Watermark: math.MaxInt64}
			return observe.State{
				Phase: observe.Finished, Plan: plan, Flows: observe.Flows{"in": flow, "out": flow},
				Reasons: map[string]health.Counts{"in": {health.Skipped: c.skipped, health.Filtered: c.filtered}},
			}
		})
		r.x.tracker.end(nil, false)
		r.end(false, nil)
		if !strings.HasPrefix(got.String(), c.want) {
			t.Errorf("got\n%s\nwant\n%s", got, c.want)
		}
	}
}
