//go:build long

package aggregates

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

func byAmount(in bids) bids {
	return stream.PartitionBy(in, func(b bid, subtasks int) int { return int(b.Price) % subtasks })
}

// consume adds an operator that receives a partitioned stream.
func consume(in bids, opts ...stream.Option) bids {
	return stream.Filter(in, func(bid) bool { return true }, opts...)
}

func TestPartitionsSelectTheSubtask(t *testing.T) {
	for name, c := range map[string]struct {
		partition func(bids) bids
		subtask   func(price int64) int64
	}{
		"PartitionBy": {byAmount, func(price int64) int64 { return price % 3 }},
		"ToOne":       {stream.ToOne[bid], func(int64) int64 { return 0 }},
		"replaced":    {func(in bids) bids { return stream.ToOne(byAmount(in)) }, func(int64) int64 { return 0 }},
		"union":       {func(in bids) bids { return stream.Union(byAmount(in)) }, func(price int64) int64 { return price % 3 }},
	} {
		h := streamtest.New(t, func(in bids) bids {
			return consume(c.partition(stream.Dedupe(byKey(in), "spread", time.Hour)))
		}, streamtest.Parallelism(3), streamtest.Timestamps(bid.time))
		var in []bid
		for i := range int64(3000) {
			in = append(in, bid{Key: string(rune('0' + i)), Price: i, At: i + 1})
		}
		h.Push(in...)
		got := h.TakeRecords()
		if len(got) != len(in) {
			t.Errorf("%s: %d records, want %d", name, len(got), len(in))
		}
		for _, r := range got {
			if int64(r.Subtask) != c.subtask(r.Value.Price) || !r.Time.Equal(r.Value.time()) {
				t.Fatalf("%s: %+v", name, r)
			}
		}
	}
}

func TestSubtasksWithoutRecordsPassWatermarksOn(t *testing.T) {
	for _, partition := range []func(bids) bids{byAmount, stream.ToOne[bid]} {
		h := streamtest.New(t, func(in bids) bids { return inEventTime(consume(partition(in)), time.Second) },
			streamtest.Parallelism(3), streamtest.Timestamps(bid.time))
		h.Watermark(time.UnixMilli(1009)) // A record of the time 10 is forgotten.
		h.Push(bid{At: 10}, bid{At: 11})
		h.Expect(bid{At: 11})
	}
}

func TestPartitionedJobSurvivesCrashes(t *testing.T) {
	in := make([]bid, 2000)
	for i := range in {
		in[i].Price = int64(i)
	}
	got := streamtest.Survives(t, func(j *stream.Job) bids {
		return consume(stream.ToOne(consume(byAmount(stream.FromSlice(j, "in", in)))))
	}, streamtest.Parallelism(3), streamtest.AtRecord(900).Then(2))
	slices.SortFunc(got, byPrice)
	if !slices.Equal(got, in) {
		t.Errorf("got %d records that differ from the %d of the input", len(got), len(in))
	}
}

func TestInvalidPartitionFailsTheJob(t *testing.T) {
	for want, partition := range map[string]func(bid, int) int{
		"returned -1; return an index from 0 to 1": func(bid, int) int { return -1 },
		"returned 2; return an index from 0 to 1":  func(_ bid, n int) int { return n },
		"panic: no region":                         func(bid, int) int { panic("no region") },
	} {
		h := streamtest.New(t, func(in bids) bids { return consume(stream.PartitionBy(in, partition)) }, streamtest.Parallelism(2))
		expect.Error(t, h.Try(func() { h.Push(bid{}) }), "partition_test.go:", want)
		j := jobtest.Job(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
			stream.To(stream.PartitionBy(consume(stream.FromSlice(j, "in", []bid{{}})), partition), "out", collect.New[bid]())
		})
		expect.Error(t, j.Run(t.Context()), "partition_test.go:", want)
	}
}

func TestPlanShowsThePartitions(t *testing.T) {
	j := stream.NewJob("test")
	stream.Print(stream.ToOne(consume(byAmount(stream.FromSlice(j, "in", []bid{})), stream.ID("middle"))), "")
	g, err := j.Build()
	check(t, err)
	plan, err := g.Plan(2, 0)
	check(t, err)
	var text strings.Builder
	check(t, plan.WriteText(&text))
	if s := text.String(); !strings.Contains(s, "← in (custom)") || !strings.Contains(s, "← middle (global)") || len(plan.Regions()) != 1 {
		t.Errorf("%d regions in\n%s", len(plan.Regions()), s)
	}
}
