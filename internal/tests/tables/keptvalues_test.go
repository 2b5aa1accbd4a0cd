//go:build long

package tables

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// product has JSON as its default codec.
type product struct {
	Amount int64 `json:"amount"`
	Stock  map[int32]int64
	Cost   int64 `json:"-"`
	Start  time.Time
}

type renamedProduct struct {
	Cents int64 `json:"amount"`
	Stock map[int32]int64
}

// oneRow returns a table that gets its only row in the first run.
func oneRow[V any](r *rollout, j *stream.Job, row V) table.Table[int64, V] {
	rows := stream.Map(r.input(j, 1, numbered(1)), func(item) V { return row })
	return table.Latest(stream.KeyBy(rows, func(V) int64 { return 1 }), "rows")
}

// wantResultKept deploys a function twice. The second run computes its result again, so a sink would receive
// another result.
func wantResultKept(t *testing.T, row product, result func(product) int64, want int64) {
	t.Parallel()
	r := &rollout{t: t, dir: t.TempDir()}
	build := func(j *stream.Job) {
		r.to(table.Map(oneRow(r, j, row), func(_ int64, p product) item { return item{N: result(p)} }), "out")
	}
	r.deploy(release{}, build)
	r.wantRevenue(1, want, "out")
	r.deploy(release{}, build)
	r.wantNotes("are computed again")
	r.wantReceived(nil)
}

func TestDeploymentKeepsResultsOfAHiddenField(t *testing.T) {
	wantResultKept(t, product{Stock: map[int32]int64{7: 3}, Cost: 250}, func(p product) int64 { return p.Cost * p.Stock[7] }, 750)
}

func TestDeploymentKeepsResultsOfATimeZone(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	expect.NoError(t, err)
	wantResultKept(t, product{Start: time.Date(2026, 3, 1, 0, 0, 0, 0, berlin)}, func(p product) int64 { return p.Start.AddDate(0, 1, 0).Unix() },
		time.Date(2026, 4, 1, 0, 0, 0, 0, berlin).Unix())
}

func TestUpgradeNamesRowsWithoutZones(t *testing.T) {
	t.Parallel()
	r := &rollout{t: t, dir: t.TempDir()}
	build := func(j *stream.Job) {
		r.to(table.Map(oneRow(r, j, product{}), func(int64, product) item { return item{} }), "out")
	}
	r.deploy(release{}, build)
	r.backdate()
	r.deploy(release{}, build)
	r.wantNotes(`"rows" have times that an earlier release has stored with an offset`, "are computed again")
	r.backdate(func(op *snapshot.Operator) { op.Revision = "" })
	r.deploy(release{}, build)
	r.wantNotes("are kept, because", "times were stored without their zones")
}

func TestRenamedFieldWithItsJSONName(t *testing.T) {
	t.Parallel()
	r := &rollout{t: t, dir: t.TempDir()}
	r.deploy(release{}, func(j *stream.Job) {
		r.to(table.Map(oneRow(r, j, product{Amount: 500}), func(int64, product) item { return item{} }), "out")
	})
	r.deploy(release{}, func(j *stream.Job) {
		r.to(table.Map(oneRow(r, j, renamedProduct{}), func(_ int64, p renamedProduct) item { return item{N: p.Cents} }), "out")
	})
	r.wantRevenue(1, 500, "out")
}

func TestRenamedFieldIsRefusedOnlyInRowsThatAreNotComputed(t *testing.T) {
	t.Parallel()
	type (
		before struct{ ID, Total int64 }
		after  struct{ ID, Balance int64 }
	)
	r := &rollout{t: t, dir: t.TempDir()}
	r.deploy(release{}, func(j *stream.Job) {
		derived := table.GroupBy(table.Map(oneRow(r, j, before{1, 5}), func(_ int64, b before) before { return b }), "all",
			func(b before) int64 { return b.ID }, agg.Collect(func(b before) before { return b }))
		r.to(table.Map(derived, func(_ int64, all []before) item { return item{N: all[0].Total} }), "out")
	})
	err := r.try(release{}, func(j *stream.Job) {
		derived := table.GroupBy(oneRow(r, j, after{}), "all", func(a after) int64 { return a.ID }, agg.Collect(func(a after) after { return a }))
		r.to(table.Map(derived, func(_ int64, all []after) item { return item{N: all[0].Balance} }), "out")
	})
	expect.Error(t, err, `operator "rows"`, "field Total is dropped")
	r.deploy(release{}, func(j *stream.Job) {
		derived := table.GroupBy(table.Map(oneRow(r, j, before{}), func(_ int64, b before) after { return after{b.ID, 2 * b.Total} }), "all",
			func(a after) int64 { return a.ID }, agg.Collect(func(a after) after { return a }))
		r.to(table.Map(derived, func(_ int64, all []after) item { return item{N: all[0].Balance} }), "out")
	})
	r.wantRevenue(1, 10, "out")
}

// The first run stores the rows of its outputs without the names of their zones, as d5441e0d does.
func TestUpgradeDoesNotTakeTheNameOfAZoneForAChange(t *testing.T) {
	t.Parallel()
	r, zone := &rollout{t: t, dir: t.TempDir()}, time.FixedZone("IST", 19800)
	run := func(stored ...stream.Option) (received int) {
		changes, upserts := collect.New[table.Change[int64, product]](), collect.New[table.Upsert[int64, product]]()
		r.deploy(release{}, func(j *stream.Job) {
			rows := table.Map(oneRow(r, j, product{}), func(int64, product) product { return product{Start: time.Unix(5, 0).In(zone)} })
			stream.To(table.Changes(rows, "changes", stored...), "log", changes)
			table.To(rows, "out", upserts, stored...)
		})
		return changes.Len() + upserts.Len()
	}
	first := run(stream.RecordCodec(codec.JSON[product]()))
	upgraded := run()
	zone = time.UTC
	changed := run()
	if first != 2 || upgraded != 0 || changed != 2 {
		t.Errorf("the outputs have received %d, %d and %d records, want 2, 0 and 2", first, upgraded, changed)
	}
}
