//go:build long

package async_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// service is the function of the tests of AsyncRetryLater. It records its calls.
type service struct {
	mu sync.Mutex
	// broken returns what a call does instead of succeeding, or nil. It may be nil itself.
	broken           func(v int64) function
	calls            []int64
	running, busiest int
}

func fails(context.Context, int64) (int64, error) { return 0, errTransient }

func hangs(ctx context.Context, v int64) (int64, error) { return takes(1000*time.Hour)(ctx, v) }

// downFor returns a service that calls f for the records with some last digits.
func downFor(f function, digits ...int64) *service {
	return &service{broken: func(v int64) function {
		if slices.Contains(digits, lastDigit(v)) {
			return f
		}
		return nil
	}}
}

func downForAll(f function) *service { return &service{broken: func(int64) function { return f }} }

func (s *service) call(ctx context.Context, v int64) (int64, error) {
	s.mu.Lock()
	s.calls = append(s.calls, v)
	s.running++
	s.busiest = max(s.busiest, s.running)
	var f function
	if s.broken != nil {
		f = s.broken(v)
	}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running--
	}()
	if f != nil {
		return f(ctx, v)
	}
	return v, nil
}

func (s *service) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = nil
}

// take returns the calls since the last take, and the most that have run at once.
func (s *service) take() (calls []int64, busiest int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	calls, busiest, s.calls, s.busiest = s.calls, s.busiest, nil, s.running
	return calls, busiest
}

func (s *service) wantCalls(t *testing.T, want ...int64) {
	t.Helper()
	calls, _ := s.take()
	equal(t, "calls", calls, want...)
}

var (
	forAnHour   = stream.AsyncRetryLater(time.Hour, 1_000_000)
	everySecond = stream.AsyncRetry{Delay: time.Second, MaxDelay: time.Second}
)

func itself(v int64) int64 { return v }

func upTo(n int64) (all []int64) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

func harnessByKey(t *testing.T, key func(int64) int64, f function, opts ...stream.Option) *harness {
	return streamtest.New(t, func(in int64s) int64s { return stream.KeyedAsyncMap(stream.KeyBy(in, key), "lookup", f, opts...) })
}

func TestOldestWaitingRecordIsRetriedAndTheRestFollow(t *testing.T) {
	s := downFor(fails, 1)
	h := newKeyedHarness(t, s.call, forAnHour, stream.AsyncLimit(1), stream.AsyncRetry{Delay: time.Second, MaxDelay: 4 * time.Second})
	h.Push(1, 11, 2, 21, 12)
	h.Expect(2, 12)
	s.wantCalls(t, 1, 2, 12)
	for _, delay := range []time.Duration{1, 2, 4, 4} {
		h.AdvanceClock(delay*time.Second - ms)
		s.wantCalls(t)
		h.AdvanceClock(ms)
		s.wantCalls(t, 1)
	}
	s.repair()
	h.Push(31, 22)
	h.Expect(22)
	h.AdvanceClock(4 * time.Second)
	h.Expect(1, 11, 21, 31)
	h.Push(41)
	h.Expect(41)
	equal(t, "retries and failures", []int64{h.Counter("asyncRetries"), h.Counter("asyncFailures")}, 5, 0)
	equal(t, "keys with state", streamtest.Keys[int64](h, "backlog"))
}

func TestTimeOfAWaitingRecordCountsFromItsArrival(t *testing.T) {
	s := downFor(fails, 1)
	h := newKeyedHarness(t, s.call, stream.AsyncRetryLater(time.Minute, 10), stream.AsyncRetry{Delay: 45 * time.Second}, stream.AsyncFailuresTo(failed))
	failures := streamtest.Side(h, failed)
	h.Push(1, 11)
	h.AdvanceClock(10 * time.Second)
	h.Push(21)
	h.AdvanceClock(50*time.Second - ms)
	failures.Expect()
	h.AdvanceClock(ms)
	got := failures.Take()
	if len(got) != 2 || got[0].Record != 1 || got[0].Attempts != 2 || got[1].Record != 11 || got[1].Attempts != 1 {
		t.Fatalf("failures: %v", got)
	}
	s.wantCalls(t, 1, 1, 11, 21)
	h.AdvanceClock(10 * time.Second)
	wantFailure(t, failures, 21, 1, stream.ErrAsyncTimeout, errTransient)
	equal(t, "timeouts", []int64{h.Counter("asyncTimeouts")}, 3)
}

func TestDowntimeCountsForQueuedAndWaitingRecords(t *testing.T) {
	s := &service{broken: func(v int64) function { return map[int64]function{1: fails, 2: hangs}[v] }}
	pipeline := func(in int64s) int64s {
		return stream.KeyedAsyncMap(byLastDigit(in), "lookup", s.call, forAnHour, stream.AsyncFailuresTo(failed))
	}
	h := streamtest.New(t, pipeline)
	h.Push(1, 11, 2)
	s.wantCalls(t, 1, 2)
	h = streamtest.New(t, pipeline, streamtest.From(h.Snapshot()), streamtest.StartAt(h.Now().Add(2*time.Hour)))
	failures := streamtest.Side(h, failed)
	h.AdvanceClock(ms)
	wantFailure(t, failures, 1, 1, stream.ErrAsyncTimeout, errTransient)
	h.Expect(11) // Its time is over too, but it had no call.
	h.AdvanceClock(20 * time.Second)
	wantFailure(t, failures, 2, 1, stream.ErrAsyncTimeout)
}

func TestRecordThatFailsTheJobGetsAnotherCallAfterARestore(t *testing.T) {
	s := downFor(fails, 1)
	pipeline := func(in int64s) int64s {
		return stream.KeyedAsyncMap(byLastDigit(in), "lookup", s.call, stream.AsyncRetryLater(time.Minute, 10))
	}
	h := streamtest.New(t, pipeline)
	h.Push(1, 11)
	stored := h.Snapshot()
	expect.Error(t, h.Try(func() { h.AdvanceClock(time.Minute) }), "within 1m0s", errTransient.Error(), "stream.AsyncFailuresTo")
	s.repair()
	h = streamtest.New(t, pipeline, streamtest.From(stored), streamtest.StartAt(h.Now().Add(time.Hour)))
	h.AdvanceClock(ms)
	h.Expect(1, 11)
}

func TestAsyncRetryLimitsTheRetriesFromState(t *testing.T) {
	refuses := func(context.Context, int64) (int64, error) { return 0, errPermanent }
	s := &service{broken: func(v int64) function { return map[int64]function{1: fails, 11: refuses, 2: hangs}[v] }}
	h := newKeyedHarness(t, s.call, forAnHour, stream.AsyncTimeout(time.Minute), stream.AsyncFailuresTo(failed),
		stream.AsyncRetry{Attempts: 3, Delay: time.Second, If: func(err error) bool { return errors.Is(err, errTransient) }})
	failures := streamtest.Side(h, failed)
	h.Push(1, 11, 21)
	h.AdvanceClock(time.Second)
	h.Restore(h.Snapshot())
	h.AdvanceClock(2 * time.Second)
	got := failures.Take()
	if len(got) != 2 || got[0].Attempts != 3 || got[0].ErrText != errTransient.Error() || got[1].Attempts != 1 {
		t.Fatalf("failures: %v", got)
	}
	h.Expect(21)
	h.Push(2) // If does not apply to timeouts.
	h.AdvanceClock(3*time.Minute + 3*time.Second)
	wantFailure(t, failures, 2, 3, stream.ErrAsyncTimeout)
}

func TestHangingKeysTakeTurnsInAPartOfTheSlots(t *testing.T) {
	for limit, want := range map[int]int{5: 1, 40: 3, 100: 8} {
		s := downForAll(hangs)
		h := harnessByKey(t, itself, s.call, forAnHour, stream.AsyncLimit(limit), stream.AsyncTimeout(time.Second))
		h.Push(upTo(80)...)
		h.AdvanceClock(time.Minute)
		s.take()
		h.AdvanceClock(2 * time.Minute)
		calls, busiest := s.take()
		slices.Sort(calls)
		if keys := len(slices.Compact(calls)); busiest != want || keys != 80 {
			t.Errorf("limit %d: %d keys were retried, %d at once", limit, keys, busiest)
		}
	}
}

func TestRetriesTakeATenthOfTheSlots(t *testing.T) {
	s := downForAll(func(ctx context.Context, v int64) (int64, error) {
		return v, errors.Join(streamtest.Sleep(ctx, time.Second), errTransient)
	})
	h := harnessByKey(t, itself, s.call, forAnHour, stream.AsyncLimit(40))
	h.Push(upTo(80)...)
	h.AdvanceClock(time.Minute)
	s.take()
	h.AdvanceClock(time.Minute)
	_, busiest := s.take()
	equal(t, "calls at once", []int{busiest}, 4)
}

func TestBacklogsAreWorkedOffWithAllSlots(t *testing.T) {
	s := downForAll(fails)
	h := harnessByKey(t, func(v int64) int64 { return v % 50 }, s.call, forAnHour, everySecond, stream.AsyncLimit(10))
	h.Push(upTo(1000)...)
	s.broken = func(int64) function { return takes(10 * ms) }
	h.AdvanceClock(time.Second + 1200*ms)
	got := h.Take()
	wantOrderOfEachKey(t, slices.DeleteFunc(slices.Clone(got), func(v int64) bool { return v%50 >= 10 }),
		slices.DeleteFunc(upTo(1000), func(v int64) bool { return v%50 >= 10 }))
	wantNumbers(t, got, 1000)
}

func TestCallThatIgnoresItsTimeoutIsNotRepeatedMeanwhile(t *testing.T) {
	s := downFor(func(ctx context.Context, v int64) (int64, error) {
		return takes(time.Minute)(context.WithoutCancel(ctx), v)
	}, 1)
	h := newKeyedHarness(t, s.call, forAnHour, stream.AsyncTimeout(time.Second))
	h.Push(1, 11)
	h.AdvanceClock(59 * time.Second)
	h.Push(21, 2)
	s.wantCalls(t, 1, 2)
	s.repair()
	h.AdvanceClock(2 * time.Second)
	h.Expect(2, 1, 11, 21)
}

func TestKeysWithTheSameHashWaitSeparately(t *testing.T) {
	hasher, err := keygroup.NewHasher[int64]()
	expect.NoError(t, err)
	seen, second := map[uint32]int64{}, int64(1)
	for ; seen[hasher.Hash(second)] == 0; second++ {
		seen[hasher.Hash(second)] = second
	}
	first := seen[hasher.Hash(second)]
	for _, f := range []function{fails, hangs} {
		s := &service{broken: func(v int64) function { return map[int64]function{first: f}[v] }}
		h := harnessByKey(t, itself, s.call, forAnHour)
		h.Push(first, second, first, second)
		h.Expect(second, second)
		h.AdvanceClock(time.Minute)
		h.Push(second)
		h.Expect(second)
		s.repair()
		h.AdvanceClock(time.Minute)
		h.Expect(first, first)
	}
}

func TestWaitingRecordsDoNotHoldEventTimeButTheFinalWatermark(t *testing.T) {
	s := &service{broken: func(v int64) function { return map[int64]function{1: fails, 3: hangs}[v] }}
	var watermarks []int64
	h := streamtest.New(t, func(in int64s) int64s {
		return observe(stream.KeyedAsyncMap(byLastDigit(in), "lookup", s.call, forAnHour), func(_, wm int64) { watermarks = append(watermarks, wm) })
	})
	h.Push(1)
	h.Watermark(time.UnixMilli(5))
	h.Push(2, 3)
	h.Watermark(time.UnixMilli(6))
	h.Push(12) // A hanging call holds the watermark, but no result.
	h.End()
	h.AdvanceClock(time.Minute)
	s.repair()
	h.AdvanceClock(time.Minute)
	wantOrderOfEachKey(t, h.Take(), []int64{1, 2, 12, 3})
	equal(t, "watermarks", watermarks, 5, 5, 6, 6)
}

func TestWaitingRecordsPassRescalesAndBothBackends(t *testing.T) {
	s := downFor(fails, 0, 1, 2, 3, 4)
	h := newKeyedHarness(t, s.call, forAnHour, everySecond)
	var got []int64
	for i, backend := range []stream.StateBackend{stream.LSM, stream.Heap, stream.LSM} {
		h.Push(upTo(int64(i+1) * 500)[i*500:]...)
		got = append(got, h.Take()...)
		h.Restore(h.Snapshot(), streamtest.Backend(backend), streamtest.Parallelism(3-i))
	}
	s.repair()
	h.AdvanceClock(time.Second)
	wantOrderOfEachKey(t, append(got, h.Take()...), upTo(1500))
}

func TestJobGainsTheOptionAndDropsItOnlyIfNoRecordWaits(t *testing.T) {
	s := downFor(hangs, 1)
	with := func(opts ...stream.Option) func(int64s) int64s {
		return func(in int64s) int64s { return stream.KeyedAsyncMap(byLastDigit(in), "lookup", s.call, opts...) }
	}
	h := streamtest.New(t, with())
	h.Push(1, 11)
	h = streamtest.New(t, with(forAnHour), streamtest.From(h.Snapshot()), streamtest.Parallelism(2))
	inFlight := h.Snapshot()
	h.AdvanceClock(time.Minute)
	waiting := h.Snapshot()
	s.repair()
	h.AdvanceClock(time.Minute)
	h.Expect(1, 11)

	h = streamtest.New(t, with(), streamtest.From(inFlight))
	h.AdvanceClock(ms)
	h.Expect(1, 11)
	expect.Error(t, h.Try(func() { h.Restore(waiting) }), "records that wait for a retry", "keep the option until no record waits")
}

func TestMistakesWithAsyncRetryLater(t *testing.T) {
	keyed := func(in int64s, opts ...stream.Option) int64s {
		return stream.KeyedAsyncMap(byLastDigit(in), "lookup", fails, opts...)
	}
	timed := func(in int64s) int64s {
		return stream.Process(byLastDigit(pass(in)), "alarm", func(r *state.Registry) alarm { return alarm{state.EventTimers(r)} })
	}
	errorOf := func(build func(int64s) int64s) error {
		j := stream.NewJob("test")
		stream.To(build(stream.FromSlice(j, "in", upTo(1), watermark.Monotonous(time.UnixMilli))), "out", connector.Discard[int64]())
		_, err := j.Build()
		return err
	}
	for want, build := range map[string]func(int64s) int64s{
		"use stream.KeyBy and stream.KeyedAsyncMap": func(in int64s) int64s { return stream.AsyncMap(in, "lookup", fails, forAnHour) },
		"the time 0s is too short":                  func(in int64s) int64s { return keyed(in, stream.AsyncRetryLater(0, 1)) },
		"waiting records is 0":                      func(in int64s) int64s { return keyed(in, stream.AsyncRetryLater(time.Hour, 0)) },
		"Attempts is -1":                            func(in int64s) int64s { return keyed(in, forAnHour, stream.AsyncRetry{Attempts: -1}) },
		"no time for a retry within 1h0m0s":         func(in int64s) int64s { return keyed(in, forAnHour, stream.AsyncRetry{Delay: time.Hour}) },
		"move it before that call":                  func(in int64s) int64s { return timed(keyed(in, forAnHour)) },
		"the time of the call with stream.AssignEventTime": func(in int64s) int64s {
			failures := stream.SideOutput(keyed(in, forAnHour, stream.AsyncFailuresTo(failed)), failed)
			return timed(stream.Map(failures, func(f failure) int64 { return f.Record }))
		},
		"needs event time": func(in int64s) int64s {
			sent := keyed(in, forAnHour)
			stream.To(sent, "files", filesink.New(filesink.Local(t.TempDir()), filesink.JSONLines[int64](),
				filesink.FolderByTime("2006-01-02"), filesink.SuccessMarkers()))
			return sent
		},
	} {
		expect.Error(t, errorOf(build), want)
	}
	expect.NoError(t, errorOf(func(in int64s) int64s { return keyed(timed(in), forAnHour) }))
	expect.NoError(t, errorOf(func(in int64s) int64s {
		return timed(stream.AssignEventTime(keyed(in, forAnHour), "time", watermark.Monotonous(time.UnixMilli)))
	}))
}
