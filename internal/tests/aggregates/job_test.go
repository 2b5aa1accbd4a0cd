//go:build long

package aggregates

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// bid is the only record type of these tests, because each type is slow to compile. Operators report
// their results in Note.
type bid struct {
	Key   string
	Price int64
	Note  string
	At    int64
}

type bids = stream.Stream[bid]

func (b bid) amount() int64   { return b.Price }
func (b bid) time() time.Time { return time.UnixMilli(b.At) }

// score is NaN for a negative price.
func (b bid) score() float64 {
	if b.Price < 0 {
		return math.NaN()
	}
	return float64(b.Price)
}

func byKey(in bids) stream.Keyed[string, bid] {
	return stream.KeyBy(in, func(b bid) string { return b.Key })
}

func higher(a, b bid) bid {
	if b.Price > a.Price {
		return b
	}
	return a
}

type stats struct {
	Count int64
	Mean  float64
	Best  []bid
}

func statsOf() agg.Aggregator[bid, []byte, stats] {
	return agg.Fields(
		agg.Into(func(s *stats) *int64 { return &s.Count }, agg.Count[bid]()),
		agg.Into(func(s *stats) *float64 { return &s.Mean }, agg.Avg(bid.score)),
		agg.Into(func(s *stats) *[]bid { return &s.Best }, agg.Top(1, bid.amount)),
	)
}

func statsNote(key string, s stats) bid { return bid{Key: key, Note: fmt.Sprint(s)} }
func topNote(key string, top []bid) bid { return bid{Key: key, Note: fmt.Sprint(top)} }
func byPrice(a, b bid) int              { return cmp.Compare(a.Price, b.Price) }

func highest(in bids, opts ...stream.Option) bids {
	return stream.Reduce(byKey(in), "highest", higher, opts...)
}

func summary(in bids, opts ...stream.Option) bids {
	return stream.RunningAggregate(byKey(in), "summary", statsOf(), statsNote, opts...)
}

func top(in bids, n int, opts ...stream.Option) bids {
	return stream.RunningTop(byKey(in), "top", n, bid.score, topNote, opts...)
}

func inEventTime(in bids, ttl time.Duration, opts ...stream.Option) bids {
	return stream.Dedupe(byKey(in), "in-event-time", ttl, append(opts, stream.DedupeInEventTime())...)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantSame compares records in any order.
func wantSame(t *testing.T, got []bid, want ...bid) {
	t.Helper()
	order := func(a, b bid) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	if !slices.Equal(slices.SortedFunc(slices.Values(got), order), slices.SortedFunc(slices.Values(want), order)) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestMistakesAreBuildErrors(t *testing.T) {
	late := stream.NewTag[bid]("late")
	for want, build := range map[string]func(bids) bids{
		"the reduce function is nil":               func(in bids) bids { return stream.Reduce(byKey(in), "r", nil) },
		"time to live of 0s is too":                func(in bids) bids { return highest(in, stream.TimeToLive(0)) },
		"time to live of 1µs is too":               func(in bids) bids { return stream.Dedupe(byKey(in), "d", time.Microsecond) },
		"TimeToLive is an option of":               func(in bids) bids { return inEventTime(in, time.Hour, stream.TimeToLive(time.Hour)) },
		"is an option of Dedupe":                   func(in bids) bids { return highest(in, stream.DedupeInEventTime()) },
		"add DedupeInEventTime":                    func(in bids) bids { return stream.Dedupe(byKey(in), "d", time.Hour, stream.LateTo(late)) },
		"LateTo is missing":                        func(in bids) bids { return stream.SideOutput(inEventTime(in, time.Hour), late) },
		"has no side outputs":                      func(in bids) bids { return stream.SideOutput(highest(in), late) },
		"does not apply to this running-aggregate": func(in bids) bids { return summary(in, stream.LateTo(late)) },
		"top 0: it must be at least":               func(in bids) bids { return top(in, 0) },
		"ranks the records is nil":                 func(in bids) bids { return stream.RunningTopFunc(byKey(in), "t", 1, nil, topNote) },
		"PartitionBy: the function i":              func(in bids) bids { return stream.PartitionBy(in, nil) },
		"the aggregator is nil": func(in bids) bids {
			return stream.RunningAggregate[string, bid, []byte](byKey(in), "a", nil, statsNote)
		},
		"agg.Fields has no arguments": func(in bids) bids {
			return stream.RunningAggregate(byKey(in), "a", agg.Fields[bid, stats](), statsNote)
		},
		"emit is nil": func(in bids) bids {
			return stream.RunningAggregate[string, bid, []byte, stats, bid](byKey(in), "a", statsOf(), nil)
		},
	} {
		j := stream.NewJob("test")
		stream.Print(build(stream.FromSlice(j, "in", []bid{})), "")
		_, err := j.Build()
		expect.Error(t, err, "job_test.go:", want)
	}
}

func TestNaNIsCountedOnce(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return stream.Union(summary(in), top(in, 2)) })
	nan, one := bid{Key: "a", Price: -1}, bid{Key: "a", Price: 1}
	h.Push(nan, one)
	wantSame(t, h.Take(), statsNote("a", stats{1, 0, []bid{nan}}), statsNote("a", stats{2, 1, []bid{one}}), topNote("a", []bid{one}))
	if n := h.Counter("valuesLeftOut"); n != 2 {
		t.Errorf("%d values left out, want one for each operator", n)
	}
}
