//go:build long

package remote_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// A jar that names an installed binary must keep working when that binary is built with a newer release.
func TestFingerprintEqualsTheReleasedOne(t *testing.T) {
	const released = "b210d0836c0e49cce1445517725fc677" // From d5441e0d.
	type order struct {
		Customer int8
		Due      time.Time
		Items    map[string][]float64
	}
	f := newFixture(t)
	f.build(func(j *stream.Job) stream.Stream[record] {
		in := read(j, "in", newFeed(0))
		rows := table.Latest(stream.KeyBy(in, func(r record) int8 { return int8(r.Index) }), "rows")
		orders := table.Map(rows, func(key int8, _ record) order { return order{Customer: key} })
		flags := table.Map(rows, func(int8, record) bool { return true }) // These rows have no padding.
		joined := table.JoinOn(orders, flags, "joined", func(o order) (int8, bool) { return o.Customer, true }, func(_ order, b bool) bool { return b })
		table.Changes(table.GroupBy(joined, "groups", func(b bool) bool { return b }, agg.Count[bool]()), "changes")
		return count(in)
	})
	layout, err := f.job.Check()
	f.must(err)
	if got := f.job.Fingerprint(layout); got != released {
		t.Errorf("the fingerprint is %s, but released jars hold %s", got, released)
	}
}
