//go:build long

package tables

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// runAs makes a job behave as if the named executable had built it.
func runAs(j *stream.Job, executable any) {
	job, _ := declare.Open(j)
	job.Executable = fmt.Sprint(executable)
}

// program selects one of three variants for each function of a job.
type program [9]int64

const (
	orderFilter = iota
	customerFilter
	foreignKey
	joinFunction
	foreignJoinKind
	joinKind
	groupFunction
	aggregator
	splitFunction
)

// build returns the tables of the program. Each function calls called, and panics if it sees a row that the
// program's filters reject.
func (p program) build(orders, customers items, called func()) map[string]items {
	keepsOrder := func(_ int64, i item) bool { called(); return i.N >= 300*p[orderFilter] }
	keepsCustomer := func(_ int64, i item) bool { called(); return p[customerFilter] == 0 || i.ID%2 == p[customerFilter]%2 }
	require := func(keeps func(int64, item) bool, i *item) {
		if i != nil && !keeps(0, *i) {
			panic(fmt.Sprintf("a function of %v sees the outdated row %v", p, i))
		}
	}
	both := func(a, b *item) item {
		require(keepsOrder, a)
		require(keepsCustomer, b)
		r := tabletest.Outer(a, b)
		r.Text += fmt.Sprint(r.N % (1 + p[joinFunction]))
		return r
	}
	leftOnly, matched := func(a item, b *item) item { return both(&a, b) }, func(a, b item) item { return both(&a, &b) }
	reference := func(i item) (int64, bool) { return i.Ref + p[foreignKey], i.Ref != p[foreignKey] }
	amount := func(i item) int64 { require(keepsOrder, &i); return i.N + p[aggregator] }

	kept, partners := orders, table.Filter(customers, keepsCustomer)
	if p[orderFilter] > 0 {
		kept = table.Filter(orders, keepsOrder)
	}
	all := map[string]items{"kept": kept}
	if p[foreignJoinKind] == 0 {
		all["on"] = table.JoinOn(kept, partners, "on", reference, matched)
	} else {
		all["on"] = table.LeftJoinOn(kept, partners, "on", reference, leftOnly)
	}
	a := tabletest.Totals(amount)
	if p[aggregator] == 2 {
		a = agg.ReduceEncoded(func(a, b item) item { amount(a); amount(b); return tabletest.Concat(a, b) }, codec.JSON[item]())
	}
	all["groups"] = table.GroupBy(all["on"], "groups", func(i item) int64 { return i.ID % (5 + p[groupFunction]) }, a)
	switch p[joinKind] {
	case 0:
		all["key"] = table.Join(all["groups"], partners, "key", matched)
	case 1:
		all["key"] = table.LeftJoin(all["groups"], partners, "key", leftOnly)
	default:
		all["key"] = table.OuterJoin(all["groups"], partners, "key", both)
	}
	parts := table.FlatMap(orders, "parts", func(key int64, i item, emit func(int64, item)) {
		called()
		i.N += p[splitFunction]
		tabletest.Split(key, i, emit)
	})
	all["distinct"] = table.GroupBy(parts, "distinct", item.GetRef, tabletest.Distinct())
	return all
}

// freshResults runs a program without state on the rows of d.
func (p program) freshResults(t *testing.T, d tabletest.Database) map[string]rows {
	sinks, results := map[string]*collect.Sink[upsert]{}, map[string]rows{}
	jobtest.Run(t, local.Options{Parallelism: 1, Checkpoint: rareCheckpoints}, func(j *stream.Job) {
		read := func(id string, r rows) items {
			return tabletest.Latest(stream.FromSlice(j, id+"-in", slices.Collect(maps.Values(r))), id)
		}
		for name, result := range p.build(read("orders", d.Orders), read("customers", d.Customers), func() {}) {
			sinks[name] = collect.NewExactlyOnce[upsert]()
			table.To(result, name+"-out", sinks[name])
		}
	})
	for name, sink := range sinks {
		results[name] = applyDifferences(t, sink.Values())
	}
	return results
}

// applyDifferences returns the table of the upserts, each of which must change it.
func applyDifferences(t *testing.T, upserts []upsert) rows {
	t.Helper()
	r := rows{}
	for _, u := range upserts {
		if old, had := r[u.Key]; u.Value == nil && !had || u.Value != nil && had && *u.Value == old {
			t.Errorf("the upsert %v of key %d changes nothing", u.Value, u.Key)
		}
		delete(r, u.Key)
		if u.Value != nil {
			r[u.Key] = *u.Value
		}
	}
	return r
}

// deployments is a job that is stopped, and restored with other programs.
type deployments struct {
	*tabletest.History
	t                  *testing.T
	job                *streamtest.Job[item]
	program            program
	ordersIn, othersIn *streamtest.Source[item]
	sinks              map[string]*collect.Sink[upsert]
	views              map[string]*table.View[int64, item]
	// callsLeft, while it is positive, counts down to a crash.
	callsLeft atomic.Int64
}

func (d *deployments) build(j *stream.Job) stream.Stream[item] {
	runAs(j, d.program)
	j.MaxParallelism(8)
	in := d.othersIn.Stream(j, "customer-changes")
	all := d.program.build(tabletest.Latest(d.ordersIn.Stream(j, "order-changes"), "orders"), tabletest.Latest(in, "customers"), func() {
		if d.callsLeft.Add(-1) == 0 {
			panic("injected crash")
		}
	})
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if d.sinks[name] == nil {
			d.sinks[name], d.views[name] = collect.NewExactlyOnce[upsert](), table.NewView[int64, item]()
		}
		table.To(all[name], name+"-out", d.sinks[name])
		table.Serve(all[name], name+"-view", d.views[name])
	}
	return in
}

// change returns a program in which one or two functions differ from p.
func (p program) change(random *rand.Rand) program {
	for _, i := range random.Perm(len(p))[:1+random.IntN(2)] {
		p[i] = (p[i] + 1 + random.Int64N(2)) % 3
	}
	return p
}

func (d *deployments) restore(p program) {
	d.program = p
	backend := []stream.StateBackend{stream.Heap, stream.LSM}[d.Random.IntN(2)]
	d.job.Restore(streamtest.Parallelism(1+d.Random.IntN(3)), streamtest.Backend(backend))
}

// stopAndCheck compares the views before any checkpoint, and then the sinks, with those of a fresh job.
func (d *deployments) stopAndCheck() {
	want := d.program.freshResults(d.t, d.Database)
	for name, view := range d.views {
		expect.NoError(d.t, view.Sync(d.t.Context()))
		found, err := view.Scan(d.t.Context(), table.Range[int64]{})
		expect.NoError(d.t, err)
		got := rows{}
		for _, row := range found {
			got[row.Key] = row.Value
		}
		if diff := tabletest.Difference(got, want[name]); diff != "" {
			d.t.Fatalf("view %s of %v: %s", name, d.program, diff)
		}
	}
	d.job.Stop()
	for name, sink := range d.sinks {
		if diff := tabletest.Difference(applyDifferences(d.t, sink.Values()), want[name]); diff != "" {
			d.t.Fatalf("sink %s of %v: %s", name, d.program, diff)
		}
	}
}

func (d *deployments) push(orders, customers []item) {
	d.ordersIn.Push(orders...)
	d.othersIn.Push(customers...)
}

func TestRandomChangesOfFunctionsEndLikeAFreshJob(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			d := &deployments{
				History: tabletest.NewHistory(seed), t: t, ordersIn: streamtest.NewSource[item](t), othersIn: streamtest.NewSource[item](t),
				sinks: map[string]*collect.Sink[upsert]{}, views: map[string]*table.View[int64, item]{},
			}
			d.Size = min(d.Size, 200)
			d.push(d.Changes(d.Orders, 400, d.Size, 9), d.Changes(d.Customers, 20, 8, 2))
			d.job = streamtest.Start(t, d.build, streamtest.Parallelism(2))
			d.job.SetTimeout(5 * time.Minute)
			d.stopAndCheck()
			for round := range 9 {
				stored, storedOrders, next := d.program, int64(len(d.Orders)), d.program.change(d.Random)
				if d.Random.IntN(3) > 0 { // These changes arrive while the tables are computed again.
					d.push(d.Next())
				}
				if round%3 == 2 && storedOrders > 0 { // FlatMap alone is called for each stored order.
					d.callsLeft.Store(1 + d.Random.Int64N(storedOrders))
					d.restore(next)
					expect.Error(t, d.job.Failure(), "injected crash")
					next = []program{next, stored, next.change(d.Random)}[round/3]
				}
				d.restore(next)
				d.stopAndCheck()
			}
		})
	}
}
