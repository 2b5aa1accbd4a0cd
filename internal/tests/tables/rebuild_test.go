//go:build long

package tables

import (
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// The deployment moves each row to another group. An operator that had restored the old groups would also send a
// deletion for each row.
func TestDeploymentBuildsDerivedTablesFromEmpty(t *testing.T) {
	t.Parallel()
	const n = 100
	var changes []item
	for id := range int64(n) {
		changes = append(changes, item{ID: id, N: 1})
	}
	build := func(group int64, gate *jobtest.Gate, out *collect.Sink[upsert]) func(*stream.Job) {
		return func(j *stream.Job) {
			runAs(j, group)
			orders := tabletest.Latest(jobtest.Script(j, "in", heldAfter(gate, changes...)...), "orders")
			sums := table.GroupBy(orders, "sums", func(item) int64 { return group }, tabletest.Totals(item.GetN))
			table.To(sums, "out", out)
		}
	}
	gate := jobtest.NewGate()
	o := local.Options{Parallelism: 2, Checkpoint: rareCheckpoints}
	o.RestorePath = jobtest.StopAtGate(t, o, gate, build(1, gate, collect.NewExactlyOnce[upsert]()))
	gate, out := jobtest.NewGate(), collect.NewExactlyOnce[upsert]()
	runToGate(t, o, gate, build(2, gate, out), func(job *local.Job) {
		if got := recordsIn(t, job, "sums"); got != n {
			t.Errorf("the groups have received %d changes for %d rows", got, n)
		}
	})
	tabletest.ExpectRows(t, out.Values(), rows{2: {ID: n, Ref: n, N: 1}})
}

// Changes heads its stage here, and no checkpoint follows the restore. It must delete the obsolete row at once, and
// ignore the deletions of the join that is still incomplete.
func TestChangesAfterARebuiltTableShowOnlyTheDifferences(t *testing.T) {
	pipeline := func(least int64) func(stream.Stream[item]) stream.Stream[change] {
		return func(s stream.Stream[item]) stream.Stream[change] {
			orders := tabletest.Latest(s, "orders")
			kept := table.Filter(orders, func(_ int64, i item) bool { return i.N >= least })
			joined := table.Join(orders, kept, "joined", scaled(1), table.Version(int(least)))
			return table.Changes(joined, "changes", stream.Parallelism(2))
		}
	}
	h := streamtest.New(t, pipeline(1))
	h.Push(item{ID: 1, N: 5}, item{ID: 2, N: 7})
	h = streamtest.New(t, pipeline(6), streamtest.From(h.Snapshot()))
	h.Push(item{ID: 9, Deleted: true}) // The first step starts the job.
	h.Expect(change{Key: 1, Old: &item{N: 5}})
	h.Push(item{ID: 2, Deleted: true})
	h.Expect(change{Key: 2, Old: &item{N: 7}})
}

// The join keeps its rows by its version, so the groups before it must still delete their old results.
func TestKeptTableLosesTheObsoleteRowsOfItsInput(t *testing.T) {
	t.Parallel()
	build := func(group int64, gate *jobtest.Gate, out *collect.Sink[upsert]) func(*stream.Job) {
		return func(j *stream.Job) {
			runAs(j, group)
			orders := tabletest.Latest(jobtest.Script(j, "in", heldAfter(gate, item{ID: 1, N: 3}, item{ID: 2, N: 4})...), "orders")
			sums := table.GroupBy(orders, "sums", func(item) int64 { return group }, tabletest.Totals(item.GetN))
			table.To(table.Join(orders, sums, "joined", scaled(1), table.Version(1)), "out", out)
		}
	}
	gate, out := jobtest.NewGate(), collect.NewExactlyOnce[upsert]()
	o := local.Options{Parallelism: 2, Checkpoint: rareCheckpoints}
	o.RestorePath = jobtest.StopAtGate(t, o, gate, build(1, gate, collect.NewExactlyOnce[upsert]()))
	gate.Open()
	jobtest.Run(t, o, build(2, gate, out))
	tabletest.ExpectRows(t, out.Values(), rows{2: {N: 4}})
}
