//go:build long

package operators

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func byAmount(in recs) recs {
	return stream.PartitionBy(in, func(b rec, subtasks int) int { return int(b.N) % subtasks })
}

// consumePartitioned adds an operator that receives a partitioned stream.
func consumePartitioned(in recs, opts ...stream.Option) recs {
	return stream.Filter(in, func(rec) bool { return true }, opts...)
}

func TestPartitionsSelectTheSubtask(t *testing.T) {
	for name, c := range map[string]struct {
		partition func(recs) recs
		subtask   func(price int64) int64
	}{
		"PartitionBy": {byAmount, func(price int64) int64 { return price % 3 }},
		"ToOne":       {stream.ToOne[rec], func(int64) int64 { return 0 }},
		"replaced":    {func(in recs) recs { return stream.ToOne(byAmount(in)) }, func(int64) int64 { return 0 }},
		"union":       {func(in recs) recs { return stream.Union(byAmount(in)) }, func(price int64) int64 { return price % 3 }},
	} {
		h := streamtest.New(t, func(in recs) recs {
			return consumePartitioned(c.partition(stream.Dedupe(byKey(in), "spread", time.Hour)))
		}, streamtest.Parallelism(3), streamtest.Timestamps(rec.time))
		var in []rec
		for i := range int64(3000) {
			in = append(in, rec{Key: string(rune('0' + i)), N: i, At: i + 1})
		}
		h.Push(in...)
		got := h.TakeRecords()
		if len(got) != len(in) {
			t.Errorf("%s: %d records, want %d", name, len(got), len(in))
		}
		for _, r := range got {
			if int64(r.Subtask) != c.subtask(r.Value.N) || !r.Time.Equal(r.Value.time()) {
				t.Fatalf("%s: %+v", name, r)
			}
		}
	}
}

func TestSubtasksWithoutRecordsPassWatermarksOn(t *testing.T) {
	for _, partition := range []func(recs) recs{byAmount, stream.ToOne[rec]} {
		h := streamtest.New(t, func(in recs) recs { return inEventTime(consumePartitioned(partition(in)), time.Second) },
			streamtest.Parallelism(3), streamtest.Timestamps(rec.time))
		h.Watermark(time.UnixMilli(1009)) // A record of the time 10 is forgotten.
		h.Push(rec{At: 10}, rec{At: 11})
		h.Expect(rec{At: 11})
	}
}

func TestPartitionedJobSurvivesCrashes(t *testing.T) {
	in := make([]rec, 2000)
	for i := range in {
		in[i].N = int64(i)
	}
	got := streamtest.Survives(t, func(j *stream.Job) recs {
		return consumePartitioned(stream.ToOne(consumePartitioned(byAmount(stream.FromSlice(j, "in", in)))))
	}, streamtest.Parallelism(3), streamtest.AtRecord(900).Then(2))
	slices.SortFunc(got, byN)
	if !slices.Equal(got, in) {
		t.Errorf("got %d records that differ from the %d of the input", len(got), len(in))
	}
}

func TestInvalidPartitionFailsTheJob(t *testing.T) {
	for want, partition := range map[string]func(rec, int) int{
		"returned -1; return an index from 0 to 1": func(rec, int) int { return -1 },
		"returned 2; return an index from 0 to 1":  func(_ rec, n int) int { return n },
		"panic: no region":                         func(rec, int) int { panic("no region") },
	} {
		h := streamtest.New(t, func(in recs) recs { return consumePartitioned(stream.PartitionBy(in, partition)) }, streamtest.Parallelism(2))
		expect.Error(t, h.Try(func() { h.Push(rec{}) }), "partition_test.go:", want)
		j := jobtest.Job(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
			stream.To(stream.PartitionBy(consumePartitioned(stream.FromSlice(j, "in", []rec{{}})), partition), "out", collect.New[rec]())
		})
		expect.Error(t, j.Run(t.Context()), "partition_test.go:", want)
	}
}

func TestPlanShowsThePartitions(t *testing.T) {
	j := stream.NewJob("test")
	stream.Print(stream.ToOne(consumePartitioned(byAmount(stream.FromSlice(j, "in", []rec{})), stream.ID("middle"))), "")
	g, err := j.Build()
	expect.NoError(t, err)
	plan, err := g.Plan(2, 0)
	expect.NoError(t, err)
	var text strings.Builder
	expect.NoError(t, plan.WriteText(&text))
	if s := text.String(); !strings.Contains(s, "← in (custom)") || !strings.Contains(s, "← middle (global)") || len(plan.Regions()) != 1 {
		t.Errorf("%d regions in\n%s", len(plan.Regions()), s)
	}
}
