package operators

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestOperatorsWithoutStateSurviveACrash(t *testing.T) {
	in := disorderedRecords(4, 600, 5)
	keep := func(v rec) bool { return v.N%3 > 0 }
	var want []string
	for _, v := range in {
		want = append(want, v.describe())
		if keep(v) {
			want = append(want, slices.Repeat([]string{v.Text}, int(v.Ref))...)
		}
	}
	got := survives(t, func(j *stream.Job) texts {
		s := scripted(j, in)
		kept := stream.Filter(stream.PartitionBy(s, func(v rec, subtasks int) int { return int(v.N) % subtasks }), keep)
		repeated := stream.FlatMap(stream.Rebalance(kept), func(v rec, emit func(string)) {
			for range v.Ref {
				emit(v.Text)
			}
		})
		return stream.Union(repeated, stream.Map(stream.ToOne(s), rec.describe))
	}, streamtest.Parallelism(2), streamtest.AtRecord(330).Then(3))
	equal(t, "results", got, sorted(want)...)
}
