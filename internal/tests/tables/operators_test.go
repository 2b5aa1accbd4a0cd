//go:build long

package tables

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

type upsert = table.Upsert[int64, item]

func grouped(a agg.Aggregator[item, []byte, item], group func(item) int64) func(stream.Stream[item]) stream.Stream[change] {
	return func(s stream.Stream[item]) stream.Stream[change] {
		return table.Changes(table.GroupBy(tabletest.Latest(s, "orders"), "totals", group, a), "changes")
	}
}

func TestUpdateWithinAGroupIsOneStep(t *testing.T) {
	h := streamtest.New(t, grouped(tabletest.Totals(item.GetN), item.GetRef))
	h.Push(item{ID: 1, N: 5}, item{ID: 1, N: 5}, item{ID: 1, N: 3}, item{ID: 2, Deleted: true}, item{ID: 1, Deleted: true})
	first, second := &item{ID: 1, Ref: 5, N: 5}, &item{ID: 1, Ref: 3, N: 3}
	h.Expect(change{New: first}, change{Old: first, New: second}, change{Old: second})
}

func TestChangedFunctionsRetractWhatWasAdded(t *testing.T) {
	h := streamtest.New(t, grouped(tabletest.Totals(item.GetN), item.GetRef))
	h.Push(item{ID: 1, N: 5, Text: "a"}, item{ID: 2, N: 7, Text: "b"})
	stored, old := streamtest.From(h.Snapshot()), &item{ID: 2, Ref: 12, N: 7}

	h = streamtest.New(t, grouped(tabletest.Totals(func(i item) int64 { return 100 * i.N }), item.GetID), stored)
	h.Push(item{ID: 1, N: 6})
	h.Expect(change{Old: old, New: &item{ID: 1, Ref: 700, N: 700}}, change{Key: 1, New: &item{ID: 1, Ref: 600, N: 600}})

	h = streamtest.New(t, grouped(agg.ReduceEncoded(tabletest.Concat, codec.JSON[item]()), item.GetRef), stored)
	h.Snapshot()
	h.Expect(change{Old: old, New: &item{ID: 1, N: 5, Text: "ab"}})
}

func TestFloatsAreNeverSubtracted(t *testing.T) {
	type key struct {
		name string
		n    int8
	}
	h := streamtest.New(t, func(s stream.Stream[item]) stream.Stream[table.Change[int64, float64]] {
		rows := table.Latest(stream.KeyBy(s, func(i item) key { return key{i.Text, int8(i.ID)} }), "rows")
		return table.Changes(table.GroupBy(rows, "sums", item.GetRef, agg.SumFloat(item.GetN)), "changes")
	})
	for _, n := range []int64{1 << 60, 1} {
		for id := range int64(200) {
			h.Push(item{ID: id, Text: strings.Repeat("x", int(id%3)), N: n})
		}
	}
	if all := h.Take(); *all[len(all)-1].New != 200 {
		t.Errorf("the sum is %v, want 200", *all[len(all)-1].New)
	}
}

func TestDeletedRowsLeaveNoState(t *testing.T) {
	h := streamtest.New(t, func(s stream.Stream[item]) stream.Stream[change] {
		orders := tabletest.Latest(s, "orders")
		joined := table.LeftJoinOn(orders, orders, "on", item.Reference, tabletest.Left)
		table.Serve(table.FlatMap(joined, "parts", tabletest.Split), "view", nil)
		return table.Changes(table.GroupBy(joined, "totals", item.GetRef, tabletest.Distinct()), "changes")
	}, streamtest.Parallelism(2))
	h.Push(tabletest.NewHistory(1).Changes(rows{}, 400, 100, 2)...)
	h.Rescale(3)
	for id := range int64(100) {
		h.Push(item{ID: 100 - id, Deleted: true})
	}
	for _, name := range strings.Fields("orders/rows reference direct left right subkeys group totals/rows head total partials stale distinct changes/rows") {
		if keys := streamtest.Keys[int64](h, name); len(keys) > 0 {
			t.Errorf("state %s still has the keys %v", name, keys)
		}
	}
}

func TestEnrichWaitsForTheTableAndPassesEventTime(t *testing.T) {
	orders, prices := streamtest.NewSource[item](t), streamtest.NewSource[item](t)
	for n := range int64(20001) {
		prices.Push(item{ID: 1, Ref: n})
	}
	orders.PushAt(time.UnixMilli(5), item{Ref: 1}, item{Ref: 2})
	orders.Watermark(time.UnixMilli(1000)) // The prices have no watermark.
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		enriched := table.Enrich(stream.KeyBy(orders.Stream(j, "orders"), item.GetRef), tabletest.Latest(prices.Stream(j, "in"), "prices"), "enrich", tabletest.Left)
		return stream.Process(stream.KeyBy(enriched, item.GetRef), "delay", func(r *state.Registry) *delay { return &delay{state.EventTimers(r)} })
	}, streamtest.Parallelism(2))
	job.Expect(item{Ref: 20000, N: 5}, item{Ref: -1, N: 5})
}

func TestEnrichTwiceFromOneTable(t *testing.T) {
	orders, rows := streamtest.NewSource[item](t), streamtest.NewSource[item](t)
	for n := range int64(20001) {
		rows.Push(item{ID: 1, Ref: 2}, item{ID: 2, Ref: n})
	}
	orders.Push(item{Ref: 1})
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		s, links := orders.Stream(j, "orders"), tabletest.Latest(rows.Stream(j, "in"), "links")
		for _, id := range []string{"first", "second"} {
			s = table.Enrich(stream.KeyBy(s, item.GetRef), links, id, func(_ item, row *item) item { return *row })
		}
		return s
	}, streamtest.Parallelism(2))
	job.Expect(item{ID: 2, Ref: 20000})
}

// delay emits the key and the event time of a record when the watermark has passed it.
type delay struct{ timers state.Timers }

func (d *delay) Process(ctx *stream.Ctx[int64, item], _ item) error {
	at, _ := ctx.Time()
	return d.timers.Set(at)
}

func (*delay) OnTimer(ctx *stream.Ctx[int64, item], at time.Time) error {
	ctx.Emit(item{Ref: ctx.Key(), N: at.UnixMilli()})
	return nil
}

func TestToWritesEachChangedKeyOncePerCheckpoint(t *testing.T) {
	in := streamtest.NewSource[item](t)
	once := collect.NewExactlyOnce[upsert]()
	immediate := collect.New[upsert]()
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		s := in.Stream(j, "in")
		orders := tabletest.Latest(s, "orders")
		table.To(orders, "once", once)
		table.To(orders, "immediate", immediate, table.Immediately())
		return s
	})
	in.Push(item{ID: 1, N: 1}, item{ID: 1, N: 2}, item{ID: 2}, item{ID: 3}, item{ID: 3, Deleted: true})
	expect.NoError(t, immediate.Wait(t.Context(), 2))
	job.Checkpoint()
	in.Push(item{ID: 1, N: 3}, item{ID: 1, N: 2}, item{ID: 2, Deleted: true})
	in.End()
	job.Wait()
	if got := once.Values(); !reflect.DeepEqual(got, []upsert{{Key: 1, Value: &item{ID: 1, N: 2}}, {Key: 2, Value: &item{ID: 2}}, {Key: 2}}) {
		t.Errorf("the sink has received %v", got)
	}
	tabletest.ExpectRows(t, immediate.Values(), rows{1: {ID: 1, N: 2}})
}

// A dry run takes no checkpoint, and its input need not end.
func TestToWritesDuringADryRun(t *testing.T) {
	in, out := streamtest.NewSource[item](t), collect.New[upsert]()
	in.Push(item{ID: 1, N: 2})
	job := jobtest.Job(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
		table.To(tabletest.Latest(in.Stream(j, "in"), "orders"), "out", out)
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ended := make(chan error)
	go func() { ended <- job.Run(jobcontext.With(ctx, func(v *jobcontext.Values) { v.DryRun = true })) }()
	err := out.Wait(ctx, 1)
	job.Suspend()
	expect.NoError(t, errors.Join(err, <-ended))
	tabletest.ExpectRows(t, out.Values(), rows{1: {ID: 1, N: 2}})
}

func TestARowThatIsSetAsideHasNoResult(t *testing.T) {
	failAt := func(n int64, i item) item {
		if i.N == n {
			panic("bad row")
		}
		return i
	}
	var in []item
	for id := range int64(6) {
		in = append(in, item{ID: id, Ref: 1, N: 10}, item{ID: id, Ref: 1, N: id})
	}
	out := collect.New[upsert]()
	build := func(j *stream.Job) {
		orders := tabletest.Latest(stream.FromSlice(j, "in", in), "orders")
		mapped := table.Map(orders, func(_ int64, i item) item { return failAt(0, i) }, stream.ID("map"))
		joined := table.JoinOn(mapped, orders, "on", func(i item) (int64, bool) { return failAt(1, i).Reference() }, func(a, _ item) item { return failAt(2, a) })
		table.To(table.GroupBy(joined, "totals", func(i item) int64 { return failAt(3, i).Ref }, tabletest.Totals(func(i item) int64 { return failAt(4, i).N })), "out", out)
	}
	expect.Error(t, runner.Run(t.Context(), "bad", build), "bad row", "bad-records.map.dir")
	opts := []runner.Option{runner.WithOption("execution.checkpointing.dir", t.TempDir()), runner.WithOption("execution.checkpointing.interval", "1s")}
	for _, id := range []string{"map", "on-references", "on", "totals-groups"} {
		opts = append(opts, runner.WithOption("bad-records."+id+".dir", t.TempDir()))
	}
	expect.NoError(t, runner.Run(t.Context(), "bad", build, opts...))
	tabletest.ExpectRows(t, out.Values(), rows{1: {ID: 1, Ref: 5, N: 5}})
}

func TestAFlatMapThatFailsHalfwayHasNoResults(t *testing.T) {
	out, in := collect.New[upsert](), []item{{ID: 1, N: 3}, {ID: 2, N: 2}, {ID: 1, N: 4, Text: "bad"}}
	expect.NoError(t, runner.Run(t.Context(), "bad", func(j *stream.Job) {
		parts := table.FlatMap(tabletest.Latest(stream.FromSlice(j, "in", in), "orders"), "parts", func(key int64, i item, emit func(int64, item)) {
			tabletest.Split(key, i, emit)
			if i.Text == "bad" {
				panic("bad row")
			}
		})
		table.To(table.GroupBy(parts, "totals", item.GetRef, tabletest.Totals(item.GetN)), "out", out)
	}, runner.WithOption("execution.checkpointing.dir", t.TempDir()), runner.WithOption("execution.checkpointing.interval", "1s"),
		runner.WithOption("bad-records.parts.dir", t.TempDir())))
	tabletest.ExpectRows(t, out.Values(), rows{0: {ID: 1, Ref: 2, N: 2}, 1: {ID: 1, Ref: 3, N: 3}})
}

func TestMistakesAreRefused(t *testing.T) {
	j := stream.NewJob("mistakes")
	s := stream.KeyBy(stream.FromSlice(j, "in", []item{{}}), item.GetID)
	orders := table.Latest(s, "orders", stream.DeleteWhen(func(int) bool { return true }), stream.FailuresTo(stream.NewTag[stream.Failure[item]]("bad")))
	table.Filter(orders, nil, stream.Parallelism(2))
	table.GroupBy[int64, int64, item, []byte, item](orders, "totals", item.GetRef, nil, table.Immediately())
	table.FlatMap[int64, int64, item, item](orders, "parts", nil)
	table.OuterJoin[int64, item, item, item](orders, orders, "outer", nil)
	stream.Filter(stream.FromSlice(j, "other", []item{{}}), func(item) bool { return true }, table.Version(1))
	_, err := j.Build()
	expect.Error(t, err, "table-flat-map is nil", "table-join is nil", "table.Version is an option of the functions of package table")
	expect.Error(t, err, "operators_test.go:", "but the stream has the type tabletest.Item", "FailuresTo does not apply", "table-filter is nil",
		"Parallelism does not apply", "the aggregator is nil", "table.Immediately is an option of table.To")

	expect.Error(t, runner.Run(t.Context(), "unaligned", func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: t.TempDir(), Interval: time.Second, Mode: checkpoint.AtLeastOnce})
		table.To(tabletest.Latest(stream.FromSlice(j, "in", []item{{}}), "orders"), "out", collect.New[upsert]())
	}), "at-least-once mode")
}

// The savepoint was taken during the initial load, so the sinks have received nothing before it.
func TestGoldenSavepoint(t *testing.T) {
	d, gate, sinks := tabletest.Database{Orders: rows{}, Customers: rows{}}, jobtest.NewGate(), map[string]*collect.Sink[upsert]{}
	var script []jobtest.Item[item]
	for n := range int64(70) {
		if n == 60 {
			script = append(script, jobtest.Hold[item](gate))
		}
		i := item{ID: 1 + n*7%50, Ref: 1 + n%9/7, N: n * 377 % 1000, Text: fmt.Sprint(n)}
		script, d.Orders[i.ID], d.Customers[i.ID] = append(script, jobtest.R(i, n)), i, i
	}
	build := func(j *stream.Job) {
		orders := tabletest.Latest(jobtest.Script(j, "in", script...), "orders")
		for name, result := range tabletest.Queries(orders, orders) {
			sinks[name] = collect.New[upsert]()
			table.To(result, name+"-out", sinks[name])
		}
		stream.To(table.Changes(orders, "changes"), "end", connector.Discard[change]())
	}
	path := golden.Copy(t, "testdata/v1", func() string { return jobtest.StopAtGate(t, local.Options{MaxParallelism: 2}, gate, build) })
	gate.Open()
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: path}, build)
	for name, want := range d.Results() {
		tabletest.ExpectRows(t, sinks[name].Values(), want)
		if len(want) == 0 {
			t.Errorf("%s is empty", name)
		}
	}

	s, err := savepoint.Open(t.Context(), path)
	expect.NoError(t, err)
	for _, name := range [][2]string{{"orders", "rows"}, {"on", "left"}, {"revenue", "rows"}, {"on-out-rows", "pending"}} {
		n := 0
		for e, err := range s.Entries(t.Context(), name[0], name[1]) {
			expect.NoError(t, err)
			if strings.Contains(fmt.Sprint(e.Value), "Text") {
				n++
			}
		}
		if n != 50 {
			t.Errorf("state %v has %d readable rows, want 50", name, n)
		}
	}
}
