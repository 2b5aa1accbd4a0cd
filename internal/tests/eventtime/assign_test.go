//go:build long

package eventtime

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

func same(n int64) int64 { return n }

// assigned returns the pipeline that applies a strategy before the function seconds.
func assigned(w watermark.Strategy[int64]) func(stream.Stream[int64]) stream.Stream[int64] {
	return func(in stream.Stream[int64]) stream.Stream[int64] {
		return seconds(stream.AssignEventTime(in, "time", w))
	}
}

// byParity sends the even records to subtask 0, and the odd records to subtask 1.
func byParity(w watermark.Strategy[int64]) func(stream.Stream[int64]) stream.Stream[int64] {
	return func(in stream.Stream[int64]) stream.Stream[int64] {
		return assigned(w)(stream.PartitionBy(in, func(n int64, subtasks int) int { return int(n%2) % subtasks }))
	}
}

// observer emits the watermark that each record sees, in milliseconds.
type observer struct{}

func newObserver(*state.Registry) observer { return observer{} }

func (observer) Process(ctx *stream.Ctx[int64, int64], _ int64) error {
	ctx.Emit(ctx.Watermark())
	return nil
}

func observed(s stream.Stream[int64]) stream.Stream[int64] {
	return stream.Process(stream.KeyBy(s, oneKey), "observe", newObserver)
}

// The harness has one subtask as its input, so the fifteen others must not hold back event time.
func TestAssignedTimeReplacesThatOfTheInput(t *testing.T) {
	h := streamtest.New(t, assigned(watermark.Bounded(2*time.Second, timeOf)), streamtest.Parallelism(16))
	h.Watermark(timeOf(1000))
	h.PushAt(timeOf(5000), 10, 12, 11)
	h.Expect()
	h.Push(14)
	h.Expect(10, 11)
	h.Push(11)
	if h.Late() != 1 {
		t.Errorf("%d records are late, want 1", h.Late())
	}
	h.End()
	h.Expect(12, 14)
}

func TestQuietSubtaskOfAnAssigner(t *testing.T) {
	for name, c := range map[string]struct {
		strategy watermark.Strategy[int64]
		want     []int64
	}{
		"holds back":        {inOrder, nil},
		"idle":              {inOrder.Idle(time.Minute), []int64{10}},
		"follows the clock": {inOrder.FollowWallClock(time.Minute), []int64{10, 20}},
	} {
		t.Run(name, func(t *testing.T) {
			h := streamtest.New(t, byParity(c.strategy), streamtest.Parallelism(2), streamtest.StartAt(timeOf(100)))
			h.Push(10, 20)
			h.AdvanceClock(59 * time.Second)
			h.Expect()
			h.AdvanceClock(time.Second)
			h.Expect(c.want...)
			h.Push(1000, 1001, 1002)
			if got := append(h.Take(), c.want...); len(got) != 3 || !slices.Contains(got, 1000) {
				t.Errorf("after further records, the results are %v, want 10, 20 and 1000", got)
			}
		})
	}
}

func TestAssignerLimitsTimestampsFromTheFuture(t *testing.T) {
	h := streamtest.New(t, assigned(inOrder.MaxAhead(time.Minute)), streamtest.StartAt(timeOf(100)))
	h.Push(10, 1_000_000, 11, 12)
	h.Expect(10, 11)
	if n := h.Counter("recordsAhead"); n != 1 {
		t.Errorf("recordsAhead is %d, want 1", n)
	}
}

func TestAssignerForwardsPunctuatedWatermarksWithinABatch(t *testing.T) {
	tens := watermark.Custom(watermark.Punctuated(func(n int64, at time.Time) (time.Time, bool) { return at, n%10 == 0 }), timeOf)
	got := streamtest.Run(t, func(j *stream.Job) stream.Stream[int64] {
		return observed(stream.AssignEventTime(stream.FromSlice(j, "in", []int64{9, 10, 11, 20, 21}), "time", tens))
	})
	if want := []int64{watermark.None, watermark.None, 10_000, 10_000, 20_000}; !slices.Equal(got, want) {
		t.Errorf("the records see the watermarks %v, want %v", got, want)
	}
}

func TestAssignerDivertsBadRecords(t *testing.T) {
	failed := stream.NewTag[stream.Failure[int64]]("failed")
	strategy := watermark.Monotonous(func(n int64) time.Time { return timeOf(n * n / n) })
	h := streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[int64] {
		batch := stream.FlatMap(in, func(n int64, emit func(int64)) { emit(n); emit(0); emit(n + 1) })
		timed := stream.AssignEventTime(batch, "time", strategy, stream.FailuresTo(failed))
		return stream.Union(seconds(timed), stream.Map(stream.SideOutput(timed, failed), func(f stream.Failure[int64]) int64 { return f.Record - 1 }))
	})
	h.Push(10)
	h.End()
	if got := slices.Sorted(slices.Values(h.Take())); !slices.Equal(got, []int64{-1, 10, 11}) {
		t.Errorf("got %v, want the failure -1 and the windows 10 and 11", got)
	}
}

func TestRescaledAssignerResumesFromTheLowestWatermark(t *testing.T) {
	h := streamtest.New(t, byParity(inOrder), streamtest.Parallelism(2))
	h.Push(10, 20, 101)
	h.Expect(10)
	h.Rescale(1)
	h.Push(30, 40)
	h.Expect(20, 30)

	h = streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[int64] {
		return observed(stream.AssignEventTime(stream.Map(in, same), "time", inOrder))
	})
	h.Push(10)
	h.Rescale(16)
	h.Push(5)
	h.Expect(watermark.None, 9_999)
}

func TestAssignerDiscardsTheWatermarkOfAnotherStrategy(t *testing.T) {
	pipeline := func(w watermark.Strategy[int64]) func(stream.Stream[int64]) stream.Stream[int64] {
		return func(in stream.Stream[int64]) stream.Stream[int64] {
			return observed(stream.AssignEventTime(in, "time", w))
		}
	}
	h := streamtest.New(t, pipeline(inOrder))
	h.Push(10)
	h = streamtest.New(t, pipeline(watermark.Monotonous(correctedTimeOf)), streamtest.From(h.Snapshot()))
	h.Push(5)
	h.Expect(watermark.None)
}

// Only two subtasks of the source have a partition. The others must hold nothing back, even without Idle.
func TestAssignerBehindIdleSourceSubtasksThroughRestarts(t *testing.T) {
	f := newFixture(t, 2)
	build := func(j *stream.Job) stream.Stream[int64] {
		return assigned(inOrder)(stream.Map(f.from(j, "a", f.topic("a"), watermark.Strategy[int64]{}), same))
	}
	var want []int64
	for round, parallelism := range []int{16, 3, 2} {
		at := int64(100 * (round + 1))
		f.put("a", 0, at)
		f.put("a", 1, at+1)
		h := f.start(parallelism, build)
		f.want(want...)
		want = append(want, at, at+1)
		f.settle(h, len(want))
		f.must(h.Stop(f.ctx))
	}
}

// disordered returns n seconds that are at most 4 s out of order, and the results of the function seconds for them.
func disordered(n int) (records, sums []int64) {
	r, bySecond := rand.New(rand.NewPCG(1, 2)), map[int64]int64{}
	for i := range n {
		at := int64(10+i/20) - r.Int64N(5)
		records = append(records, at)
		bySecond[at] += at
	}
	for _, sum := range bySecond {
		sums = append(sums, sum)
	}
	slices.Sort(sums)
	return records, sums
}

func TestAssignerGivesExactResultsInEachModeAndHost(t *testing.T) {
	records, want := disordered(20_000)
	build := func(j *stream.Job) stream.Stream[int64] {
		j.WatermarkInterval(time.Millisecond)
		return assigned(watermark.Bounded(4*time.Second, timeOf))(stream.FromSlice(j, "in", records))
	}
	check := func(name string, got []int64) {
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the %d results differ from the %d expected ones", name, len(got), len(want))
		}
	}
	check("crashes", streamtest.Run(t, build, streamtest.AtRecord(5000).Then(3), streamtest.AfterCheckpoint(1).Then(2)))
	check("16 subtasks", streamtest.Run(t, build, streamtest.Parallelism(16)))
	jobtest.SameInBatch(t, build)
	check("test host", runOnTestHost(t, "", build))
}

// The input ends only after the first window has fired.
func TestAssignedWatermarksPassOnTheTestHost(t *testing.T) {
	fired := jobtest.NewGate()
	got := runOnTestHost(t, "", func(j *stream.Job) stream.Stream[int64] {
		in := jobtest.Script(j, "in", jobtest.R[int64](10, 0), jobtest.R[int64](20, 0), jobtest.Hold[int64](fired))
		return stream.Map(assigned(inOrder)(in), func(n int64) int64 { fired.Open(); return n })
	})
	if !slices.Equal(got, []int64{10, 20}) {
		t.Errorf("got %v, want 10 and 20", got)
	}
}

func runOnTestHost(t *testing.T, savepoint string, build func(*stream.Job) stream.Stream[int64]) (results []int64) {
	t.Helper()
	j := stream.NewJob("time")
	stream.To(build(j), "out", funcsink.New(func(_ context.Context, batch []int64) error {
		results = append(results, batch...)
		return nil
	}), stream.Parallelism(1))
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	job := remote.Job{
		Graph: g, Parallelism: 2, BufferTimeout: time.Millisecond, WatermarkInterval: time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 100 * time.Millisecond},
	}
	plan, err := testhost.PlanOf(job)
	if err != nil {
		t.Fatal(err)
	}
	launch := testhost.Goroutines(func(int) remote.Job { return job })
	if err := testhost.New(testhost.Config{Plan: plan, Launch: launch, JobID: "time", Savepoint: savepoint}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	return results
}

// A pause between two batches is no reason for a watermark, so the result does not depend on the scheduler.
func TestAssignerEmitsNoWatermarkBeforeItsInterval(t *testing.T) {
	passed, out := jobtest.NewGate(), collect.New[int64]()
	err := runner.Run(t.Context(), "time", func(j *stream.Job) {
		j.WatermarkInterval(time.Hour)
		timed := stream.AssignEventTime(jobtest.Script(j, "in", jobtest.R[int64](20, 0), jobtest.Hold[int64](passed), jobtest.R[int64](10, 0)), "time", inOrder)
		stream.To(seconds(stream.Map(stream.Rebalance(timed), func(n int64) int64 { passed.Open(); return n })), "out", out)
	}, runner.WithParallelism(1))
	if got := out.Values(); err != nil || !slices.Equal(got, []int64{10, 20}) {
		t.Errorf("got %v and the error %v, want 10 and 20", got, err)
	}
}

func TestMistakesWithAnAssigner(t *testing.T) {
	untimed, noWatermarks := watermark.NoEventTime[int64](), watermark.Strategy[int64]{}
	for _, c := range []struct {
		source, strategy watermark.Strategy[int64]
		// want is a part of the errors and warnings, or "" if there must be none.
		want string
	}{
		{noWatermarks, inOrder, ""},
		{untimed, inOrder, ""},
		{noWatermarks, inOrder.Align("group", time.Second), `operator "time": Align pauses splits`},
		{noWatermarks, inOrder.Idle(0), "idle timeout 0s"},
		{inOrder, untimed, `give operator "time" a strategy`},
		{inOrder, noWatermarks, `never fire, because the strategy of operator "time"`},
	} {
		j := stream.NewJob("time")
		stream.Print(assigned(c.strategy)(streamtest.NewSource[int64](t).Stream(j, "in", c.source)), "")
		g, err := j.Build()
		got := fmt.Sprint(err)
		if err == nil {
			got = strings.Join(g.Warnings(), "\n")
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%v after %v: got %q, want %q", c.strategy, c.source, got, c.want)
		}
	}
	j := stream.NewJob("time")
	stream.Print(assigned(watermark.Monotonous[int64](nil))(stream.FromSlice(j, "in", []int64{1})), "")
	if _, err := j.Build(); !strings.Contains(fmt.Sprint(err), "fails on every record") {
		t.Errorf("without any timestamp function, the error is %v", err)
	}
}

func TestStallNamesTheSubtaskOfAnAssigner(t *testing.T) {
	j := stream.NewJob("time")
	stream.Print(assigned(inOrder)(streamtest.NewSource[int64](t).Stream(j, "in", watermark.Strategy[int64]{})), "")
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	metrics := map[string][]*stage.Metrics{"in": {{}}, "time": {{}, {}}, "seconds": {{}}}
	metrics["in"][0].Slowest.Store(&stage.SlowestSplit{ID: "records", Watermark: watermark.None})
	metrics["time"][0].Slowest.Store(&stage.SlowestSplit{Watermark: 1000})
	metrics["time"][1].Slowest.Store(&stage.SlowestSplit{Watermark: watermark.None})
	detector := stall.NewDetector(slog.New(slog.DiscardHandler))
	var stalls []stall.Stall
	for minute := range int64(3) {
		metrics["seconds"][0].RecordsIn.Add(1)
		stalls = detector.Check(g, metrics, timeOf(60*minute))
	}
	if len(stalls) != 1 || !strings.Contains(stalls[0].Cause, `subtask 1 of operator "time"`) || !strings.Contains(stalls[0].Cause, "add Idle") {
		t.Errorf("got the stalls %+v", stalls)
	}
}
