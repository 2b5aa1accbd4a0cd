//go:build long

package remote

import (
	"fmt"
	"testing"
	"time"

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

// At the start, the function has not worked for long enough to count as slow.
func TestADeepJobAdmitsLittleWorkAheadOfASlowFunction(t *testing.T) {
	const depth, cost = 12, 5 * time.Millisecond
	j := stream.NewJob("test")
	s := stream.FromSlice(j, "in", []int64{1})
	for i := range depth {
		s = stream.Reduce(stream.KeyBy(s, func(n int64) int64 { return n }), fmt.Sprint("stage-", i), func(_, n int64) int64 { return n })
	}
	stream.To(s, "out", connector.Discard[int64]())
	g, err := j.Build()
	expect.NoError(t, err)
	plan, err := g.PlanScalable(1, nil, 0)
	expect.NoError(t, err)

	next := newConsumer(1)
	next.grantLimits = grantLimitsOf(plan, tableStages(plan), grantInterval([]int{depth}), 0)
	next.consume(1, cost, 8)
	admitted := next.inputs[0].granted.Window
	for range depth - 1 {
		c := newConsumer(1)
		c.grantLimits, c.outputs = next.grantLimits, []*allowance{{}}
		c.outputs[0].apply(next.inputs[0].granted, time.Second)
		c.consume(1, time.Microsecond, 1000)
		admitted += c.inputs[0].granted.Window
		next = c
	}
	if work := time.Duration(admitted) * cost; work > 6*time.Second {
		t.Errorf("the windows admit %v of work", work)
	}
}
