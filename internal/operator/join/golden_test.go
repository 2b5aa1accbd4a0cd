//go:build long

package join_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// At the gate, each join holds matched and unmatched records of both inputs, some of them with equal times.
func TestGoldenJoinsResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/95935b5f", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var items []jobtest.Item[rec]
		for i := range int64(64) {
			v := r([]string{"a", "v"}[i*i/7%2], 10+i/2-i*5%4)
			v.Key, v.Name = i*i/5%4, v.Name+string(rune('a'+i%26))
			items = append(items, jobtest.R(v, v.At))
			if i%8 == 7 {
				items = append(items, jobtest.WM[rec](6+i/2))
			}
			if i == 36 {
				items = append(items, jobtest.Hold[rec](gate))
			}
		}
		in := jobtest.Script(j, "in", items...)
		c := connect(stream.Filter(in, func(v rec) bool { return v.Name < "c" }, stream.Parallelism(1)),
			stream.Filter(in, func(v rec) bool { return v.Name > "c" }, stream.Parallelism(1)))
		return stream.Union(
			stream.IntervalJoin(c, "inner", -3*ms, 4*ms, func(a, b rec) string { return "inner " + inner(a, b) }),
			stream.LeftIntervalJoin(c, "left", 0, 3*ms, func(a rec, b *rec) string { return "left " + left(a, b) }),
			stream.RightIntervalJoin(c, "right", -5*ms, -2*ms, func(a *rec, b rec) string { return "right " + right(a, b) }),
			stream.FullIntervalJoin(c, "full", -ms, 2*ms, func(a, b *rec) string { return "full " + full(a, b) }),
			stream.LeftTemporalJoin(c, "temporal", time.Hour, func(a rec, b *rec) string { return "temporal " + left(a, b) }))
	})
}
