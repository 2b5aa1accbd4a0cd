//go:build long

package windows_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// firstMonday is the start of 5 January 1970.
const firstMonday = 4 * 86_400_000

// byGap returns the operator of agg.First or agg.Last that takes the Gap of a record for its time.
func byGap(pick func(func(rec) time.Time) agg.Aggregator[rec, []byte, rec]) operator {
	a := pick(func(r rec) time.Time { return time.UnixMilli(r.Gap) })
	result := func(key string, w window.Span, r rec) string { return windowtest.Result(key, w, []int64{r.ID}) }
	return func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id, w, a, result, opts...)
	}
}

func TestLastRecordOfEachWeek(t *testing.T) {
	weeks := window.Weeks(time.UTC, time.Monday)
	h := newRig(t, byGap(agg.Last), weeks)
	h.PushAt(time.UnixMilli(firstMonday-1), rec{Key: "k", ID: 1, Gap: 5}, rec{Key: "k", ID: 2, Gap: 9})
	h.push(3, firstMonday)
	for _, changed := range []rig{
		h.successor(byGap(agg.First), weeks), h.successor(byGap(agg.Last), window.Weeks(time.UTC, time.Sunday)),
	} {
		expect.ErrorIs(t, changed.Try(changed.End), state.ErrIncompatible)
	}
	h.Rescale(2)
	h.push(4, 0)
	h.End()
	h.Expect("k[-259200000,345600000)[2]", "k[345600000,950400000)[3]")
}

// The savepoints hold weeks, the accumulators of First and Last, and an open batch.
func TestGoldenWeeksAndBatchesResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/weeks", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var items []jobtest.Item[rec]
		for id := range int64(11) {
			items = append(items, jobtest.R(rec{Key: "k", ID: id, Gap: id * 7 % 11}, firstMonday-id%2))
			if id == 4 {
				items = append(items, jobtest.Hold[rec](gate))
			}
		}
		const centuries = 200 * 365 * 24 * time.Hour
		in, weeks := jobtest.Script(j, "in", items...), window.Weeks(time.UTC, time.Monday)
		return stream.Union(byGap(agg.First)(in, "first", weeks), byGap(agg.Last)(in, "last", weeks),
			windowtest.Apply(in, "batches", window.Global(), batches(3, centuries)))
	})
}
