//go:build long && !race

// With the race detector, Pebble checks its invariants at each read, which makes this job slow.

package promises

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/tests/upgrade/shapes"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// At the gate, each state holds three records of each type: one with nil, one with empty and one with filled slices
// and maps. They must come out as they do when d5441e0d restores them, so a value that it has lost stays lost.
func TestGoldenShapes(t *testing.T) {
	const keys = 3
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-d5441e0d", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var script []jobtest.Item[int64]
		for n := range int64(2 * keys) {
			if n == keys {
				script = append(script, jobtest.WM[int64](1), jobtest.Hold[int64](gate))
			}
			script = append(script, jobtest.R(n, n))
		}
		in := shapes.Input{
			Numbers: jobtest.Script(j, "in", script...),
			Keys:    keys,
			Pending: func(int64) bool { return !gate.IsOpen() },
			Describe: func(r shapes.Record) string {
				if r.Number() >= keys {
					return "new"
				}
				return r.Kept() + " " + r.Fragile()
			},
		}
		windows := window.Tumbling(time.Second)
		distinct := stream.AggregateAll(in.Numbers, "distinct", windows, agg.DistinctExact(func(n int64) string { return fmt.Sprint(n / 2) }),
			func(_ window.Span, count int64) string { return fmt.Sprint("distinct ", count) })
		return stream.Union(shapes.All(in), distinct,
			collected(in, "plain", windows, shapes.NewPlain), collected(in, "nested", windows, shapes.NewNested),
			collected(in, "hidden", windows, shapes.NewHidden), collected(in, "dynamic", windows, shapes.NewDynamic))
	})
}

// collected keeps records in agg.Collect, which the releases before d5441e0d lack.
func collected[T shapes.Record](in shapes.Input, name string, windows window.Assigner, newRecord func(int64) T) stream.Stream[string] {
	records := shapes.Keyed(in, stream.Map(in.Numbers, newRecord, stream.Parallelism(1)))
	return stream.Aggregate(records, name+"-collect", windows, agg.Collect(func(r T) T { return r }),
		func(_ int64, _ window.Span, all []T) string { return shapes.Line(in, name+" collect", all...) })
}
