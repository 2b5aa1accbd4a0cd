//go:build long

package tables

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// unbounded has no initial load.
type unbounded struct{ *datagen.Sequence[item] }

func (unbounded) Bounded() bool { return false }

// The barriers pass while changes are in flight between processes. The published row has the position
// of its barrier in the input, and a checksum of the query.
func TestCheckpointsOnTheFlinkHost(t *testing.T) {
	t.Parallel()
	checksum := func(i item) int64 { return i.ID*i.ID + 1009*i.Ref + i.N*i.N }
	h, d := tabletest.NewHistory(0), tabletest.Database{Orders: rows{}, Customers: rows{}}
	var events []item
	var want []int64
	for position := range int64(4000) {
		e := h.Changes(d.Orders, 1, 30, 9)[0]
		e.Text, d.Customers = fmt.Sprint(position), d.Orders
		events, want = append(events, e), append(want, 0)
		for _, r := range tabletest.GroupRows(tabletest.JoinRows(d.Orders, d.Customers, tabletest.ByRef, false), tabletest.AddToTotals) {
			want[position] += checksum(r)
		}
	}
	var checked, last atomic.Int64
	j := stream.NewJob("tables")
	in := stream.From(j, "in", unbounded{datagen.FromSlice(events, datagen.Rate(4000))})
	orders, zero := tabletest.Latest(in, "orders"), func(item) int64 { return 0 }
	revenue := table.GroupBy(table.JoinOn(orders, orders, "on", item.Reference, tabletest.Inner), "revenue", item.GetRef, tabletest.Totals(item.GetN))
	summary := table.LeftJoin(table.Latest(stream.KeyBy(in, zero), "position"), table.GroupBy(revenue, "sum", zero, tabletest.Totals(checksum)), "summary", tabletest.Left)
	table.To(summary, "out", funcsink.New(func(_ context.Context, batch []upsert) error {
		for _, u := range batch {
			position, err := strconv.Atoi(u.Value.Text)
			if err != nil || max(u.Value.Ref, 0) != want[position] {
				t.Errorf("after event %s the checksum is %d, want %d", u.Value.Text, u.Value.Ref, want[position])
			}
			checked.Add(1)
			last.Store(int64(position))
		}
		return nil
	}))
	g, err := j.Build()
	expect.NoError(t, err)
	job := remote.Job{
		Graph: g, Parallelism: 3, BufferTimeout: time.Millisecond, Logger: slog.New(slog.DiscardHandler),
		Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 10 * time.Millisecond},
	}
	plan, err := testhost.PlanOf(job)
	expect.NoError(t, err)
	expect.NoError(t, testhost.New(testhost.Config{
		Plan: plan, Launch: testhost.Goroutines(func(int) remote.Job { return job }), JobID: "tables", Restarts: 1,
		Inject: func(e testhost.Event) testhost.Fault {
			if e.Attempt == 1 && e.Point == testhost.Passed && checked.Load() >= 3 {
				return testhost.CutWorker
			}
			return testhost.None
		},
	}).Run(t.Context()))
	t.Logf("%d checkpoints", checked.Load())
	if last.Load() != int64(len(events)-1) {
		t.Errorf("the last published row follows event %d", last.Load())
	}
}

func TestTablesAreComputedAgainOnTheFlinkHost(t *testing.T) {
	t.Parallel()
	const n = 20_000
	path := (&scaledJob{n: n, factor: 1}).stop(t)
	changed, j := &scaledJob{n: n, factor: 2, executable: "new", gate: jobtest.NewGate()}, stream.NewJob("test")
	changed.gate.Open()
	var sum atomic.Int64
	table.To(changed.results(j), "out", funcsink.New(func(_ context.Context, batch []upsert) error {
		for _, u := range batch {
			sum.Add(u.Value.N)
		}
		return nil
	}))
	g, err := j.Build()
	expect.NoError(t, err)
	job := remote.Job{Graph: g, Parallelism: 3, Logger: slog.New(slog.DiscardHandler), Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Second}}
	plan, err := testhost.PlanOf(job)
	expect.NoError(t, err)
	expect.NoError(t, testhost.New(testhost.Config{
		Plan: plan, Launch: testhost.Goroutines(func(int) remote.Job { return job }), JobID: "tables", Savepoint: path,
	}).Run(t.Context()))
	if sum.Load() != n*(n+1) || changed.calls.Load() != n {
		t.Errorf("%d calls give the sum %d, want %d", changed.calls.Load(), sum.Load(), n*(n+1))
	}
}
