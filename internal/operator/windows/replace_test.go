//go:build long

package windows_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// A part is a rec whose ID is the count of a window, or -1 if it is retracted.
var (
	latestByKey = stream.LatestBy(windowtest.KeyOf)
	retractPart = stream.Retract(func(part rec) rec { return rec{Key: part.Key, ID: -1} })
	deletePart  = stream.DeleteWhen(func(part rec) bool { return part.ID < 0 })
	minus       = stream.Retract(func(result string) string { return "-" + result })
)

// sumOfCounts returns an operator that sums the counts of all keys in some inner windows.
func sumOfCounts(inner window.Assigner, innerOpts ...stream.Option) operator {
	return func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		parts := stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id+"-parts", inner, agg.Count[rec](),
			func(key string, _ window.Span, n int64) rec { return rec{Key: key, ID: n} }, innerOpts...)
		all := stream.KeyBy(stream.Map(parts, func(part rec) rec { return part }), func(rec) string { return "all" })
		return stream.Aggregate(all, id, w, agg.Sum(func(part rec) int64 { return part.ID }),
			func(_ string, w window.Span, n int64) string { return fmt.Sprint(w.End, "=", n) }, opts...)
	}
}

func pipelineError(pipeline func(stream.Stream[rec]) stream.Stream[string]) error {
	j := stream.NewJob("job")
	stream.To(pipeline(jobtest.Script[rec](j, "in")), "out", connector.Discard[string]())
	_, err := j.Build()
	return err
}

// apache/beam#18684, apache/spark#24890: a window sums the results of a window that fires more than once. One of 61
// records is out of order, and within the allowed lateness. The job gains the option while its minute is open.
func TestSumOfWindowsWithAllowedLatenessIsRight(t *testing.T) {
	op := sumOfCounts(window.Tumbling(10*time.Second), stream.AllowedLateness(time.Minute))
	h := newRig(t, op, window.Tumbling(time.Minute), stream.Intended())
	for second := range int64(61) {
		h.push(0, second*1000)
		h.watermark(second*1000 - 1)
		switch second {
		case 12:
			h = h.successor(op, window.Tumbling(time.Minute), latestByKey)
		case 30:
			h.push(0, 15_000)
		}
	}
	h.Expect("60000=61")
}

func TestAggregateOfRepeatedResultsIsRefused(t *testing.T) {
	tumbling, session, late := window.Tumbling(ms), window.Session(ms), stream.AllowedLateness(ms)
	none := stream.AllowedLateness(0)
	for i, c := range []struct {
		op   operator
		opt  stream.Option
		want string
	}{
		{sumOfCounts(tumbling), none, ""},
		{sumOfCounts(tumbling, late), none, `pass stream.LatestBy to "sum"`},
		{sumOfCounts(tumbling, everySecond), none, `counts every result of "sum-parts"`},
		{sumOfCounts(tumbling, everySecond), latestByKey, ""},
		{sumOfCounts(tumbling, late), none, "stream.AllowedLateness of at least 1ms"},
		{sumOfCounts(tumbling, late), latestByKey, ""},
		{sumOfCounts(tumbling, late), stream.Intended(), ""},
		{sumOfCounts(tumbling, late, retractPart), latestByKey, ""},
		{sumOfCounts(tumbling, late, stream.Trigger(window.Purging(window.CountTrigger(1)))), none, ""},
		{sumOfCounts(session, late), latestByKey, `pass stream.Retract to "sum-parts"`},
		{sumOfCounts(session, late, retractPart), late, ""},
		{sumOfCounts(session, everySecond, retractPart), latestByKey, "pass it stream.DeleteWhen"},
		{sumOfCounts(window.Global(), everySecond), none, "window.Purging"},
	} {
		err := pipelineError(func(in stream.Stream[rec]) stream.Stream[string] { return c.op(in, "sum", tumbling, c.opt) })
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("case %d: the error is %v, want %q", i, err, c.want)
		}
	}
}

func TestSessionsRetractTheirPartsInTime(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		w, late := window.Session(10*ms), stream.AllowedLateness(5*ms)
		h := newRig(t, op, w, everySecond, late)
		h.push(1, 0)
		h = h.successor(op, w, everySecond, late, minus)
		h.push(2, 20)
		h.AdvanceClock(time.Second)
		h.expectTimed("k[0,10)[1]@9", "k[20,30)[2]@29")
		h.push(3, 10)
		h.watermark(10)
		h.expectTimed("-k[0,10)[1]@9")
		h.watermark(30)
		h.expectTimed("-k[20,30)[2]@29", "k[0,30)[1 2 3]@29")
		h.push(4, 28)
		h.watermark(35)
		h.expectTimed("-k[0,30)[1 2 3]@29")
		h.End()
		h.expectTimed("k[0,38)[1 2 3 4]@37")
	})
}

func TestLateRecordRetractsAnEmptyResult(t *testing.T) {
	for _, op := range labeled {
		h := newRig(t, op, window.Tumbling(10*ms), stream.AllowedLateness(5*ms), stream.EmitEmptyWindows(ms), minus)
		h.push(1, 1)
		h.watermark(20)
		h.push(2, 15)
		h.watermark(99)
		h.expectTimed("on time [1]@9", "on time []@19", "-on time []@19", "late [2]@19", "on time []@29")
		h.expectNoState("emitted results")
	}
}

func TestLatestRecordsExpireWithTheirWindows(t *testing.T) {
	for _, w := range []window.Assigner{window.Tumbling(10 * ms), window.Session(9 * ms)} {
		h := newRig(t, labeled[0], w, latestByKey)
		h.push(1, 1)
		h.push(2, 1)
		h.push(3, 0)
		h.push(4, 30)
		h.watermark(99)
		h.Expect("on time [2 3]", "on time [4]")
		h.expectNoState("latest records")
	}
}

// idSlice aggregates ids in an accumulator with pointers, which the operator encodes.
type idSlice struct{}

func (idSlice) Init(*[]int64)                       {}
func (idSlice) Kind() string                        { return "id-slice" }
func (idSlice) Result(acc *[]int64) ([]int64, bool) { return *acc, len(*acc) > 0 }
func (s idSlice) Add(acc *[]int64, r rec) error     { return s.Merge(acc, &[]int64{r.ID}) }
func (idSlice) Merge(acc, other *[]int64) error {
	*acc = append(*acc, *other...)
	return nil
}

func TestEncodedAggregateWithoutKeysGainsAContextAndOptions(t *testing.T) {
	before := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.AggregateAll(in, id, w, idSlice{}, func(window.Span, []int64) string { return "" }, opts...)
	}
	after := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		all := stream.KeyBy(in, func(rec) stream.NoKey { return stream.NoKey{} })
		return stream.ProcessWindow(all, id, w, idSlice{}, func(*state.Registry) printer { return printer{} }, opts...)
	}
	for _, opt := range []stream.Option{stream.AllowedLateness(0), everySecond} {
		w := window.Sliding(20*ms, 10*ms)
		h := newRig(t, before, w, opt)
		h.push(1, 1)
		h = h.successor(after, w, opt, latestByKey, stream.EmitEmptyWindows(ms))
		h.PushAt(time.UnixMilli(15), rec{Key: "b", ID: 2}, rec{Key: "a", ID: 3}, rec{Key: "b", ID: 4}, rec{Key: "a", ID: 5})
		h.Rescale(2)
		h.End()
		h.Expect("false [1]", "false [1 5 4]", "false [5 4]", "true []")
	}
}

type printer struct{}

func (printer) ProcessWindow(c *stream.Ctx[stream.NoKey, string], f window.Firing, ids []int64) error {
	c.Emit(fmt.Sprint(f.Empty, ids))
	return nil
}

func TestLastSumsEqualThoseOfTheFinalWindows(t *testing.T) {
	keepsContents := func(s windowtest.Setup) bool { return s.Trigger == nil || strings.HasPrefix(s.Trigger.Kind(), "e") }
	for seed := range *seeds / 2 {
		r := rand.New(rand.NewPCG(uint64(seed), 5))
		inner := eventTimeSetup(r, keepsContents)
		outer := eventTimeSetup(r, func(s windowtest.Setup) bool { return keepsContents(s) && !s.Merging })
		outer.Lateness = inner.Lateness
		opts := inner.Options()
		if inner.Merging || seed%2 == 0 {
			opts = append(opts, retractPart)
		}
		op := sumOfCounts(inner.Assigner, opts...)
		h := newRig(t, op, outer.Assigner, append(outer.Options(), latestByKey, deletePart, stream.Intended())...)
		m := windowtest.NewModel(inner)
		randomLife(r, h, m, func(rec, int64) {}, func(int64) {})
		got, want := map[int64]int{}, map[int64]int{}
		for i, o := range m.Out {
			replaces := func(later windowtest.ModelResult) bool {
				return slices.Contains(later.IDs, o.IDs[0]) && (inner.Merging || later.Span == o.Span)
			}
			if slices.ContainsFunc(m.Out[i+1:], replaces) {
				continue
			}
			for _, w := range outer.WindowsOf(rec{}, o.At) {
				want[w.End] += len(o.IDs)
			}
		}
		for _, result := range h.Take() {
			var end, n int
			if _, err := fmt.Sscanf(result, "%d=%d", &end, &n); err != nil {
				t.Fatal(err)
			}
			got[int64(end)] = n
		}
		maps.DeleteFunc(got, func(_ int64, n int) bool { return n == 0 })
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d, %+v into %+v:\ngot  %v\nwant %v", seed, inner, outer, got, want)
		}
		h.Close()
	}
}

// At the gate, the job has the states "empty windows", "latest records" and "emitted results", and one of a function.
func TestGoldenResultsResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/results1", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		item := func(key string, id, at int64) jobtest.Item[rec] { return jobtest.R(rec{Key: key, ID: id}, at) }
		in := jobtest.Script(j, "in", item("a", 1, 1), item("b", 2, 2), item("a", 3, 14), jobtest.WM[rec](22),
			jobtest.Hold[rec](gate), item("a", 4, 8), item("c", 5, 31))
		sum := sumOfCounts(window.Session(7*ms), stream.AllowedLateness(30*ms), retractPart)
		return stream.Union(
			numbered[0](in, "empty", window.Tumbling(10*ms), stream.EmitEmptyWindows(30*ms)),
			sum(in, "sum", window.Tumbling(time.Second), latestByKey, deletePart))
	})
}
