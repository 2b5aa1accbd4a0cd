//go:build long

package tables

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// This file tests the work that tables avoid.

// heldAfter returns a script that waits at a gate after the changes.
func heldAfter(gate *jobtest.Gate, changes ...item) (script []jobtest.Item[item]) {
	for _, i := range changes {
		script = append(script, jobtest.R(i, 0))
	}
	return append(script, jobtest.Hold[item](gate))
}

// runToGate runs a job until a checkpoint covers the input before the gate, and then calls check.
func runToGate(t *testing.T, o local.Options, gate *jobtest.Gate, build func(*stream.Job), check func(*local.Job)) {
	t.Helper()
	o.Checkpoint.Dir = checkpoint.Memory
	job, done := jobtest.Job(t, o, build), make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	select {
	case <-gate.Reached():
	case err := <-done:
		t.Fatalf("the job ended before the gate: %v", err)
	}
	_, err := job.Checkpoint(t.Context())
	expect.NoError(t, err)
	check(job)
	gate.Open()
	expect.NoError(t, <-done)
}

func recordsIn(t *testing.T, job *local.Job, id string) int64 {
	t.Helper()
	all := job.Status().Operators
	i := slices.IndexFunc(all, func(o embedded.OperatorStatus) bool { return o.ID == id })
	if i < 0 {
		t.Fatalf("the status lacks the operator %q", id)
	}
	return all[i].RecordsIn
}

func TestFilterSendsNothingForANewRowThatItRejects(t *testing.T) {
	changes := []item{{ID: 1, Ref: 1, N: 500}, {ID: 1, Ref: 1, N: 1}}
	for id := range int64(100) {
		changes = append(changes, item{ID: 10 + id, Ref: 2 + id, N: 1})
	}
	gate := jobtest.NewGate()
	runToGate(t, local.Options{Parallelism: 2}, gate, func(j *stream.Job) {
		orders := tabletest.Latest(jobtest.Script(j, "in", heldAfter(gate, changes...)...), "orders")
		table.Serve(table.Filter(table.Map(orders, func(_ int64, i item) item { return i }), tabletest.IsLarge), "large", nil)
		groups := table.GroupBy(orders, "totals", item.GetRef, tabletest.Totals(func(item) int64 { return 0 }))
		table.Serve(table.Filter(groups, func(group int64, _ item) bool { return group == 1 }), "first", nil)
		table.Serve(table.JoinOn(orders, table.Filter(orders, func(int64, item) bool { return false }), "on", item.Reference, tabletest.Inner), "joined", nil)
	}, func(job *local.Job) {
		if got := recordsIn(t, job, "large"); got != 2 {
			t.Errorf("the filter has sent %d changes, want the one row and its deletion", got)
		}
		if got := recordsIn(t, job, "first"); got > 2 {
			t.Errorf("the filter has sent %d changes for the two of its one group", got)
		}
		if got := recordsIn(t, job, "joined"); got > 1 {
			t.Errorf("the join has sent %d deletions for one update of a row without a partner", got)
		}
	})
}

// An earlier run without checkpoints may have written the row before it was rejected.
func TestSinkThatIsNotExactGetsEveryDeletion(t *testing.T) {
	gate := jobtest.NewGate()
	runToGate(t, local.Options{}, gate, func(j *stream.Job) {
		orders := tabletest.Latest(jobtest.Script(j, "in", heldAfter(gate, item{ID: 1})...), "orders")
		table.To(table.Filter(orders, tabletest.IsLarge), "out", connector.Discard[upsert]())
	}, func(job *local.Job) {
		if got := recordsIn(t, job, "out-rows"); got != 1 {
			t.Errorf("the filter has sent %d deletions, want 1", got)
		}
	})
}

func TestOperatorsWithTheSameKeyShareAStage(t *testing.T) {
	job := jobtest.Job(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
		orders := tabletest.Latest(jobtest.Script[item](j, "in"), "orders")
		joined := table.JoinOn(table.Filter(orders, tabletest.IsLarge), orders, "on", item.Reference, tabletest.Inner)
		table.To(table.GroupBy(joined, "totals", item.GetRef, tabletest.Totals(item.GetN)), "out", connector.Discard[upsert]())
		table.Serve(table.GroupBy(orders, "apart", item.GetRef, tabletest.Totals(item.GetN), stream.Parallelism(3)), "view", nil)
	})
	stageOf := map[string]string{}
	for _, s := range job.Plan().Stages {
		for _, n := range s.Nodes {
			stageOf[n.ID] = s.ID
		}
	}
	for id, want := range map[string]string{"on-references": "orders", "totals-groups": "on-results", "out-rows": "totals", "apart-groups": "apart-groups", "view": "view"} {
		if stageOf[id] != want {
			t.Errorf("operator %q is in the stage %q, want %q", id, stageOf[id], want)
		}
	}
}

func TestOperatorsWithOtherKeyGroupsStayApart(t *testing.T) {
	h, gate := tabletest.NewHistory(1), jobtest.NewGate()
	script := slices.Concat(heldAfter(gate, h.Changes(h.Orders, 200, 60, 9)...), heldAfter(gate, h.Changes(h.Orders, 200, 60, 9)...))
	build := func(out *collect.Sink[upsert], opts ...stream.Option) func(*stream.Job) {
		return func(j *stream.Job) {
			table.To(table.GroupBy(tabletest.Latest(jobtest.Script(j, "in", script...), "orders"), "totals", item.GetRef, tabletest.Totals(item.GetN), opts...), "out", out)
		}
	}
	// From 86 subtasks on, the default number of key groups is higher.
	path := jobtest.StopAtGate(t, local.Options{Parallelism: 1}, gate, build(collect.New[upsert](), stream.Parallelism(86)))
	gate.Open()
	out := collect.New[upsert]()
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: path, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}, build(out))
	tabletest.ExpectRows(t, out.Values(), tabletest.GroupRows(h.Orders, func(t, i item) item { return item{ID: t.ID + 1, Ref: t.Ref + i.N, N: max(t.N, i.N)} }))
}
