package observe

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

func TestReportCombinesThePartsOfACall(t *testing.T) {
	f := newFixture(t)
	if calls := f.Report().Calls; calls != nil {
		t.Errorf("a job of single operators has the calls %+v", calls)
	}
	from := func(n *graph.Node, p graph.Partition) []graph.Edge { return []graph.Edge{{From: n, Partition: p}} }
	db := &graph.Node{ID: "db", Role: graph.Source}
	first := &graph.Node{ID: "sales-references", Call: "sales", Role: graph.Operator, CountsRows: true, Inputs: from(db, graph.Forward)}
	join := &graph.Node{ID: "sales", Name: "Sales", Role: graph.Operator, CountsRows: true, Inputs: from(first, graph.Hash)}
	last := &graph.Node{ID: "sales-results", Call: "sales", Role: graph.Operator, Inputs: from(join, graph.Hash)}
	bad := &graph.Node{ID: "bad", Call: "sales", Kind: graph.SetAsideKind, Role: graph.Sink, Inputs: from(last, graph.Forward)}
	var err error
	if f.job.Plan, err = (&graph.Graph{Nodes: []*graph.Node{db, first, join, last, bad}}).Plan(subtasks, 0); err != nil {
		t.Fatal(err)
	}
	f.beginAttempt()
	f.Tick()
	f.clock = f.clock.Add(time.Second)
	m := f.job.Metrics
	m["db"][0].Tap(stage.TapID{Consumer: first.ID}).Records.Add(100)
	m[first.ID][0].Tap(stage.TapID{Consumer: join.ID}).Records.Add(150)
	m[last.ID][1].RecordsOut.Add(70)
	m[bad.ID][1].RecordsOut.Add(1)
	m[first.ID][0].Late.Add(2)
	m[last.ID][0].Late.Add(3)
	m[first.ID][0].TableRows.Store(-5)
	m[first.ID][3].TableRows.Store(7)
	m[join.ID][2].TableRows.Store(40)
	m[last.ID][0].TableRows.Store(1000) // The node does not count rows.
	f.job.Memory.ByOperator = map[string]int64{first.ID: 10, join.ID: 20}

	calls := f.Report().Calls
	if len(calls) != 2 || calls[0].Rows != nil || calls[1].Rows == nil {
		t.Fatalf("calls %+v", calls)
	}
	c := calls[1]
	if c.Name != "Sales" || c.Stage != last.ID || !slices.Equal(c.Operators, []string{first.ID, join.ID, last.ID, bad.ID}) ||
		*c.Rows != 42 || c.RateIn != 100 || c.RateOut != 70 || c.RecordsLate != 5 || *c.MemoryBytes != 30 {
		t.Errorf("%d rows and %d bytes in %+v", *c.Rows, *c.MemoryBytes, c)
	}

	f.job.Utilization[stage.TaskID{Stage: join.ID, Subtask: 1}] = &Utilization{}
	if rows := f.Report().Calls[1].Rows; rows != nil {
		t.Errorf("%d rows while a subtask is opening", *rows)
	}
	f.job.Metrics = nil
	if rows := f.Report().Calls[1].Rows; rows != nil {
		t.Errorf("%d rows without an attempt", *rows)
	}
}
