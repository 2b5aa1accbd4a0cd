//go:build long

package remote

import (
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestOnlyTablesStartWithALargeWindow(t *testing.T) {
	j := stream.NewJob("test")
	in := stream.KeyBy(stream.FromSlice(j, "in", []int64{1}), func(n int64) int64 { return n })
	table.To(table.Latest(in, "published"), "out", connector.Discard[table.Upsert[int64, int64]]())
	stream.To(table.Changes(table.Latest(in, "streamed"), "changes"), "calls", connector.Discard[table.Change[int64, int64]]())
	g, err := j.Build()
	expect.NoError(t, err)
	plan, err := g.PlanScalable(1, nil, 0)
	expect.NoError(t, err)
	want := map[string]int64{"published": 256, "out-rows": 256, "streamed": 16, "changes": 16}
	for i, e := range plan.Edges() {
		if got := firstGrant(i, e, 0, 0, tableStages(plan)).Window; got != want[e.To.ID] {
			t.Errorf("stage %s starts with a window of %d, want %d", e.To.ID, got, want[e.To.ID])
		}
	}
}
