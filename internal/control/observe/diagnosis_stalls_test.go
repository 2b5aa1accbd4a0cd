package observe

import (
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stall"
)

func TestHeldEventTimeIsNoOutputOnlyIfNoSinkReceivesRecords(t *testing.T) {
	const none, partial = "No output: event time is held by `clicks`", "Partial output: event time is held by `clicks`"
	f := newFixture(t)
	first := f.job.Plan.Stages[0]
	fromSource := []graph.Edge{{From: first.Head(), Partition: graph.Forward}}
	first.Nodes = append(first.Nodes,
		&graph.Node{ID: "raw", Role: graph.Sink, Inputs: fromSource},
		&graph.Node{ID: "bad", Role: graph.Sink, Kind: graph.SetAsideKind, Inputs: fromSource})
	f.beginAttempt()
	f.run(10, steady)
	f.job.Stalls = []stall.Stall{{Operator: "p99", Source: "clicks"}}
	// receive gives a sink one record, and checks the sentence at once and after 10 seconds.
	receive := func(sink, now, later string) {
		t.Helper()
		f.job.Metrics[sink][1].RecordsOut.Add(1)
		f.wantHealth("event-time-held", now)
		f.run(10, steady)
		f.wantHealth("event-time-held", later)
	}
	receive("bad", none, none)
	receive("rows", partial, none)
	receive("raw", partial, partial)
}
