//go:build long

package tables

import (
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestDeploymentSendsNothingToASink(t *testing.T) {
	t.Parallel()
	onBothHosts(t, func(t *testing.T, r *rollout) {
		records := 1000
		divisor := int64(100)
		withCopy := false
		version := []stream.Option(nil)
		build := func(j *stream.Job) {
			orders := table.Latest(stream.KeyBy(r.input(j, records, numbered(1000)), item.GetID), "orders", version...)
			joined := table.JoinOn(orders, orders, "on", func(i item) (int64, bool) { return i.ID / 2, true }, tabletest.Inner)
			chosen := table.Filter(joined, func(id int64, _ item) bool { return id%divisor == 0 })
			r.to(chosen, "out")
			if withCopy {
				r.to(chosen, "copy")
			}
		}
		all := map[string]int{"out": 1000} // Each rejected row is deleted.
		r.deploy(release{}, build)
		records = 1
		r.deploy(release{parallelism: 16}, build)
		r.wantReceived(nil)

		divisor, r.dir = 50, t.TempDir()
		r.deploy(release{}, build)
		r.wantReceived(map[string]int{"out": 10})

		r.deploy(release{killed: true}, build)
		r.deploy(release{}, build)
		r.wantReceived(all)

		r.deploy(release{rewinds: true}, build)
		r.wantReceived(all)

		version = []stream.Option{table.Version(1)}
		r.deploy(release{}, build)
		r.wantReceived(all)

		withCopy = true
		r.deploy(release{}, build)
		r.wantReceived(map[string]int{"copy": 1000})
	})
}

func TestRewindSendsAllRowsToAnExactlyOnceSink(t *testing.T) {
	t.Parallel()
	r, records, out := &rollout{t: t, dir: t.TempDir()}, 10, collect.NewExactlyOnce[upsert]()
	build := func(j *stream.Job) {
		table.To(tabletest.Latest(r.input(j, records, numbered(10)), "orders"), "out", out)
	}
	r.deploy(release{executable: "same"}, build)
	records = 1
	r.deploy(release{executable: "same", rewinds: true, killed: true}, build)
	for range 2 {
		r.deploy(release{executable: "same", parallelism: 3}, build)
		if out.Len() != 20 {
			t.Errorf("the sink has received %d rows, want each of 10 rows twice", out.Len())
		}
	}
}

// Each of the first two runs sets 6 rows aside in each operator, whose limit is 10.
func TestDeploymentWithRowsThatWereSetAside(t *testing.T) {
	t.Parallel()
	onBothHosts(t, func(t *testing.T, r *rollout) {
		records := 600
		divisor := int64(100)
		limit := stream.MaxBadRecordsPerHour(10)
		price := func(i item) item { return item{N: i.N / (i.ID % divisor)} }
		build := func(j *stream.Job) {
			orders := tabletest.Latest(r.input(j, records, numbered(1200)), "orders")
			r.to(table.Map(orders, func(_ int64, i item) item { return price(i) }, stream.ID("price"), limit), "prices")
			r.to(table.Join(orders, orders, "join", func(a, _ item) item { return price(a) }, limit), "joined")
		}
		ids := []string{"price", "join"}
		r.deploy(release{executable: "first", setAside: ids}, build)
		r.deploy(release{executable: "first", setAside: ids, parallelism: 16}, build)
		records = 1
		r.deploy(release{setAside: ids, parallelism: 1}, build)
		r.backdate()
		r.deploy(release{setAside: ids, parallelism: 1}, build)
		r.deploy(release{setAside: ids, parallelism: 1}, build)
		r.wantReceived(nil)

		divisor = 50 // Twelve further rows fail.
		expect.Error(t, r.try(release{setAside: ids, parallelism: 1}, build), "more than 10 bad records")
	})
}
