package async_test

import (
	"context"
	"errors"
	"math"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const ms = time.Millisecond

type (
	function = func(context.Context, int64) (int64, error)
	failure  = stream.AsyncFailure[int64]
	harness  = streamtest.Harness[int64, int64]
)

var (
	failed       = stream.NewTag[failure]("failed")
	errTransient = errors.New("the service is busy")
	errPermanent = errors.New("no such record")
)

// sleeps returns its input after as many milliseconds.
func sleeps(ctx context.Context, v int64) (int64, error) {
	return v, streamtest.Sleep(ctx, time.Duration(v)*ms)
}

func newHarness(t *testing.T, f function, opts ...stream.Option) *harness {
	return streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[int64] {
		return stream.AsyncMap(in, "lookup", f, opts...)
	})
}

func withFailures(t *testing.T, f function, opts ...stream.Option) (*harness, *streamtest.Output[failure]) {
	h := newHarness(t, f, append(opts, stream.AsyncFailuresTo(failed))...)
	return h, streamtest.Side(h, failed)
}

// observer calls see with each record and the watermark at which it arrives, and passes it on.
type observer struct{ see func(v, wm int64) }

func (o observer) Process(ctx *stream.Ctx[stream.NoKey, int64], v int64) error {
	o.see(v, ctx.Watermark())
	ctx.Emit(v)
	return nil
}

func observe(s stream.Stream[int64], see func(v, wm int64)) stream.Stream[int64] {
	return stream.ProcessUnkeyed(s, "observe", func(*state.Registry) observer { return observer{see} })
}

func wantFailure(t *testing.T, out *streamtest.Output[failure], record int64, attempts int, causes ...error) {
	t.Helper()
	got := out.Take()
	if len(got) != 1 || got[0].Record != record || got[0].Attempts != attempts {
		t.Fatalf("failures %v; want one for record %d after %d attempts", got, record, attempts)
	}
	for _, cause := range causes {
		if !errors.Is(got[0].Err, cause) {
			t.Errorf("error %q does not wrap %q", got[0].Err, cause)
		}
	}
}

func equal[T comparable](t *testing.T, what string, got []T, want ...T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestOrderedResultsWaitForEarlierRecords(t *testing.T) {
	h := newHarness(t, sleeps)
	h.Push(0, 30, 10, 40)
	h.Expect(0)
	h.AdvanceClock(29 * ms)
	h.Expect()
	h.AdvanceClock(ms)
	h.Expect(30, 10)
	h.End()
	h.Expect()
	h.AdvanceClock(10 * ms)
	h.Expect(40)
}

func TestUnorderedResultsDoNotCrossAWatermark(t *testing.T) {
	var watermarks []int64
	h := streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[int64] {
		return observe(stream.AsyncMap(in, "lookup", sleeps, stream.AsyncUnordered()), func(_, wm int64) { watermarks = append(watermarks, wm) })
	})
	h.Push(30, 10)
	h.Watermark(time.UnixMilli(1))
	h.Watermark(time.UnixMilli(2))
	h.Push(20, 5)
	h.AdvanceClock(29 * ms)
	h.Expect(10)
	h.AdvanceClock(ms)
	h.Expect(30, 5, 20)
	equal(t, "watermarks", watermarks, math.MinInt64, math.MinInt64, 2, 2)
}

func TestLimitBoundsCallsAndWaitingResults(t *testing.T) {
	var started []int64
	h := newHarness(t, func(ctx context.Context, v int64) (int64, error) {
		started = append(started, v)
		return sleeps(ctx, v)
	}, stream.AsyncLimit(2), stream.AsyncTimeout(101*ms))
	h.Push(100, 1, 2, 3, 99)
	equal(t, "calls", started, 100, 1)
	h.AdvanceClock(99 * ms)
	equal(t, "calls", started, 100, 1, 2, 3)
	h.AdvanceClock(time.Second) // The wait for a slot does not count toward the timeout.
	h.Expect(100, 1, 2, 3, 99)
}

func TestRetriesBackOffUntilTheAttemptsAreUsedUp(t *testing.T) {
	var h *harness
	var at []int64
	h, failures := withFailures(t, func(context.Context, int64) (int64, error) {
		at = append(at, h.Now().UnixMilli())
		return 0, errTransient
	}, stream.AsyncRetry{Attempts: 5, Delay: 10 * ms, MaxDelay: 30 * ms})
	h.Push(7)
	h.AdvanceClock(time.Minute)
	equal(t, "attempts", at, 0, 10, 30, 60, 90)
	wantFailure(t, failures, 7, 5, errTransient)
	equal(t, "counters", []int64{h.Counter("asyncRetries"), h.Counter("asyncFailures"), h.Counter("asyncTimeouts")}, 4, 1, 0)
}

func TestPredicateEndsTheRetries(t *testing.T) {
	errs := []error{errTransient, errPermanent}
	h, failures := withFailures(t, func(context.Context, int64) (_ int64, err error) {
		err, errs = errs[0], errs[1:]
		return 0, err
	}, stream.AsyncRetry{Attempts: 5, If: func(err error) bool { return errors.Is(err, errTransient) }})
	h.Push(7)
	h.AdvanceClock(100 * ms)
	wantFailure(t, failures, 7, 2, errPermanent)
}

func TestJ07TimeoutRacingWithRetryOrLateCompletion(t *testing.T) {
	calls := map[int64]int{}
	h, failures := withFailures(t, func(ctx context.Context, v int64) (int64, error) {
		calls[v]++
		if v == 1 {
			return 0, errTransient
		}
		err := streamtest.Sleep(context.WithoutCancel(ctx), time.Duration(v)*ms)
		if v == 30 { // Its retry is scheduled for 110.
			err = errTransient
		}
		return v, err
	}, stream.AsyncTimeout(100*ms), stream.AsyncRetry{Attempts: 100, Delay: 80 * ms}, stream.AsyncUnordered())
	for _, c := range []struct {
		record   int64
		attempts int
		causes   []error
	}{{1, 2, []error{errTransient}}, {30, 1, []error{errTransient}}, {101, 1, nil}} {
		h.Push(c.record, 99)
		h.AdvanceClock(99 * ms)
		h.Expect(99)
		failures.Expect()
		h.AdvanceClock(2 * ms)
		wantFailure(t, failures, c.record, c.attempts, append(c.causes, stream.ErrAsyncTimeout)...)
		h.AdvanceClock(time.Hour)
		h.Expect()
		failures.Expect()
		equal(t, "calls", []int{calls[c.record]}, c.attempts)
	}
}

func TestCallThatIgnoresItsContextTimesOutButKeepsItsSlot(t *testing.T) {
	h, failures := withFailures(t, func(ctx context.Context, v int64) (int64, error) {
		return sleeps(context.WithoutCancel(ctx), v)
	}, stream.AsyncLimit(1), stream.AsyncTimeout(time.Second))
	h.Push(5000, 0)
	h.AdvanceClock(1100 * ms)
	wantFailure(t, failures, 5000, 1, stream.ErrAsyncTimeout)
	h.AdvanceClock(3899 * ms)
	h.Expect()
	h.AdvanceClock(ms)
	h.Expect(0)
	failures.Expect()
	h.Push(5000) // Close must end it.
}

func TestFailuresThatFailTheJob(t *testing.T) {
	fails := func(context.Context, int64) (int64, error) { return 0, errPermanent }
	for name, c := range map[string]struct {
		f     function
		opts  []stream.Option
		cause error
		want  []string
	}{
		"error":       {fails, nil, errPermanent, []string{"in attempt 1 of 1: no such record", "stream.AsyncFailuresTo"}},
		"no consumer": {fails, []stream.Option{stream.AsyncFailuresTo(failed)}, errPermanent, []string{`nothing consumes the side output "failed"`}},
		"timeout":     {sleeps, nil, stream.ErrAsyncTimeout, []string{"timed out after 20s", "stream.AsyncTimeout"}},
		"panic":       {func(context.Context, int64) (int64, error) { panic("boom") }, []stream.Option{stream.AsyncRetry{Attempts: 9}}, nil, []string{"panic: boom", "harness_test.go"}},
		"Goexit":      {func(context.Context, int64) (int64, error) { runtime.Goexit(); return 0, nil }, nil, nil, []string{"runtime.Goexit"}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, c.f, c.opts...)
			err := h.Try(func() { h.Push(60_000); h.AdvanceClock(time.Minute) })
			expect.Error(t, err, append(c.want, `operator "lookup", subtask 0`)...)
			if c.cause != nil && !errors.Is(err, c.cause) {
				t.Errorf("error %v does not wrap %v", err, c.cause)
			}
		})
	}
}

func TestPanicIsNotAFailureForTheSideOutput(t *testing.T) {
	h, failures := withFailures(t, func(context.Context, int64) (int64, error) { panic("boom") })
	expect.Error(t, h.Try(func() { h.Push(1) }), "panic: boom")
	failures.Expect()
}

func TestHarnessReportsACallThatBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, func(ctx context.Context, _ int64) (int64, error) { <-ctx.Done(); return 0, ctx.Err() })
		expect.Error(t, h.Try(func() { h.Push(1) }), `operator "lookup"`, "use streamtest.Sleep")
	})
}

func TestSnapshotHoldsUnfinishedCallsAndUnsentResults(t *testing.T) {
	h := newHarness(t, sleeps, stream.AsyncLimit(2))
	for _, v := range []int64{0, 50, 1, 51, 52, 53} {
		h.PushAt(time.UnixMilli(1000+v), v)
	}
	h.AdvanceClock(10 * ms)
	h.Expect(0)
	equal(t, "stored records", streamtest.OperatorList[int64](h, "records"), 50, 1, 51, 52, 53)
	h.Rescale(3).Rescale(2).AdvanceClock(time.Second)
	var got []int64
	for _, r := range h.TakeRecords() {
		got = append(got, r.Value)
		if r.Time.UnixMilli() != 1000+r.Value {
			t.Errorf("record %d has the event time %d", r.Value, r.Time.UnixMilli())
		}
	}
	slices.Sort(got)
	equal(t, "results", got, 1, 50, 51, 52, 53)
}

func TestRestoreAfterTheEndOfTheInputFinishesTheCalls(t *testing.T) {
	h := newHarness(t, sleeps)
	h.Push(10)
	h.End()
	h.Rescale(2).AdvanceClock(10 * ms)
	h.Expect(10)
	h.Rescale(1).AdvanceClock(time.Second)
	h.Expect()
}

func TestRestoreReleasesTheWatermarkThatWasHeldBack(t *testing.T) {
	var watermarks []int64
	h := streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[int64] {
		return observe(stream.AsyncMap(in, "lookup", sleeps), func(_, wm int64) { watermarks = append(watermarks, wm) })
	})
	h.Push(10)
	h.Watermark(time.UnixMilli(77))
	h.Rescale(1).Rescale(1).Push(0)
	h.AdvanceClock(10 * ms)
	h.Expect(10, 0)
	equal(t, "watermarks", watermarks, math.MinInt64, 77)
}

func TestRecordCodecAndChangedOptions(t *testing.T) {
	asJSON := stream.RecordCodec(codec.JSON[int64]())
	h := newHarness(t, sleeps, asJSON)
	h.Push(30, 10, 20)
	from := h.Snapshot()
	next := newHarness(t, sleeps, asJSON, stream.AsyncLimit(2), stream.AsyncUnordered()).Restore(from)
	next.AdvanceClock(time.Second)
	next.Expect(10, 30, 20)
}

func TestBuildErrors(t *testing.T) {
	for want, opt := range map[string]stream.Option{
		"AsyncLimit(0)":                    stream.AsyncLimit(0),
		"AsyncTimeout(0s)":                 stream.AsyncTimeout(0),
		"the field Attempts is 0":          stream.AsyncRetry{},
		"the Delay -1ms is negative":       stream.AsyncRetry{Attempts: 2, Delay: -ms},
		"the MaxDelay 1ms is shorter":      stream.AsyncRetry{Attempts: 2, Delay: time.Second, MaxDelay: ms},
		"leaves no time for a retry":       stream.AsyncRetry{Attempts: 2, Delay: time.Minute},
		"is for records of type string":    stream.AsyncFailuresTo(stream.NewTag[stream.AsyncFailure[string]]("failed")),
		"a tag needs a name":               stream.AsyncFailuresTo(stream.Tag[failure]{}),
		"is an option of windows":          stream.AllowedLateness(time.Second),
		"its function is nil":              stream.Named("lookup"),
		"nothing is emitted to tag":        stream.Named("lookup"),
		"AsyncLimit is an option of Async": stream.Named("lookup"),
	} {
		j := stream.NewJob("test")
		out := stream.AsyncMap(stream.FromSlice(j, "in", []int64{1}), "lookup", function(nil), opt)
		stream.SideOutput(out, failed)
		stream.Filter(out, func(int64) bool { return true }, stream.AsyncLimit(1))
		_, err := j.Build()
		expect.Error(t, err, want, "harness_test.go:")
	}
}
