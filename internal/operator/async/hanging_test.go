//go:build long

package async_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	failExpired = stream.AsyncFailExpired()
	toFailed    = stream.AsyncFailuresTo(failed)
	oneSecond   = stream.AsyncTimeout(time.Second)
)

func lookupByLastDigit(f function, opts ...stream.Option) func(int64s) int64s {
	return func(in int64s) int64s { return stream.KeyedAsyncMap(byLastDigit(in), "lookup", f, opts...) }
}

// attemptsOf takes the failures, and returns each as "record:attempts".
func attemptsOf(failures *streamtest.Output[failure]) (all []string) {
	for _, f := range failures.Take() {
		all = append(all, fmt.Sprint(f.Record, ":", f.Attempts))
	}
	return all
}

func TestExpiredRecordsOfAHangingKeyFailWithoutACall(t *testing.T) {
	for _, limit := range []int{1, 100} {
		s := downFor(hangs, 1)
		h := newKeyedHarness(t, s.call, stream.AsyncRetryLater(time.Minute, 10), failExpired, toFailed, oneSecond,
			stream.AsyncLimit(limit), stream.AsyncRetry{Delay: 59 * time.Second})
		failures := streamtest.Side(h, failed)
		h.Push(1, 11, 21)
		h.AdvanceClock(30 * time.Second)
		h.Push(31)
		s.repair()
		h.Rescale(16).AdvanceClock(30*time.Second - ms)
		failures.Expect()
		h.AdvanceClock(ms)
		got := failures.Take()
		if len(got) != 3 || got[0].Attempts != 1 || got[1].Record != 11 || got[2].Record != 21 || got[2].Attempts != 0 {
			t.Fatalf("failures: %v", got)
		}
		expect.Error(t, got[2].Err, "waited for 1m0s", "AsyncFailExpired fails it without a call", "timed out after 1s")
		if !errors.Is(got[2].Err, stream.ErrAsyncTimeout) || !errors.Is(got[2].Err, context.DeadlineExceeded) {
			t.Errorf("%v lacks a cause", got[2].Err)
		}
		h.Expect(31)
		s.wantCalls(t, 1, 31)
		equal(t, "keys with state", streamtest.Keys[int64](h, "backlog"))
	}
}

func TestExpiredRecordsGetACallUnlessTheLastCallHasTimedOut(t *testing.T) {
	wrapsMany := func(ctx context.Context, v int64) (int64, error) {
		_, err := hangs(ctx, v)
		for range 20 {
			err = fmt.Errorf("a: %w", err)
		}
		return v, err
	}
	returnsLate := func(ctx context.Context, v int64) (int64, error) {
		return takes(2*time.Second)(context.WithoutCancel(ctx), v)
	}
	for name, c := range map[string]struct {
		f    function
		opts []stream.Option
		want []string
	}{
		"by default":       {hangs, nil, []string{"1:1", "11:1", "21:1"}},
		"another error":    {fails, []stream.Option{failExpired}, []string{"1:1", "11:1", "21:1"}},
		"a deep error":     {wrapsMany, []stream.Option{failExpired}, []string{"1:1", "11:0", "21:0"}},
		"a call ends late": {returnsLate, []stream.Option{failExpired}, []string{"1:1", "11:0", "21:0"}},
	} {
		t.Run(name, func(t *testing.T) {
			opts := append(c.opts, stream.AsyncRetryLater(time.Minute, 10), stream.AsyncRetry{Delay: time.Minute - ms},
				toFailed, oneSecond)
			h := newKeyedHarness(t, c.f, opts...)
			h.Push(1, 11, 21)
			h.AdvanceClock(10 * time.Second)
			late := streamtest.New(t, lookupByLastDigit(c.f, opts...),
				streamtest.From(h.Snapshot()), streamtest.StartAt(h.Now().Add(time.Hour)))
			failures := streamtest.Side(late, failed)
			late.AdvanceClock(time.Minute)
			equal(t, "failures", attemptsOf(failures), c.want...)
		})
	}
}

// The record 1 succeeds after a timeout, when its time is over. The snapshot interrupts the call for the record 11.
func TestAnswerEndsTheHangOfAKeyAlsoAcrossARestore(t *testing.T) {
	s := downFor(hangs, 1)
	h := newKeyedHarness(t, s.call, stream.AsyncRetryLater(1500*ms, 10), failExpired, toFailed, oneSecond)
	failures := streamtest.Side(h, failed)
	h.Push(1, 11, 21)
	s.broken = func(int64) function { return takes(900 * ms) }
	h.AdvanceClock(2500 * ms)
	h.Expect(1)
	h.Rescale(2).AdvanceClock(time.Minute)
	h.Expect(11, 21)
	failures.Expect()
}

func TestKeyWhoseOnlyCallTimesOutLeavesTheQueue(t *testing.T) {
	for name, opts := range map[string][]stream.Option{
		"one attempt":  {forAnHour, stream.AsyncRetry{Attempts: 1}},
		"a short time": {stream.AsyncRetryLater(500*ms, 1000)},
	} {
		t.Run(name, func(t *testing.T) {
			s := downFor(hangs, 1)
			h := newKeyedHarness(t, s.call, append(opts, toFailed, oneSecond, stream.AsyncLimit(2))...)
			failures := streamtest.Side(h, failed)
			h.Push(1, 11, 21, 31, 41, 51, 2)
			h.AdvanceClock(time.Second)
			h.Expect(2)
			h.AdvanceClock(5 * time.Second)
			equal(t, "failures", attemptsOf(failures), "1:1", "11:1", "21:1", "31:1", "41:1", "51:1")
		})
	}
}

func TestOneFailureIsRetriedBeforeAHundredHangingKeys(t *testing.T) {
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		for _, limit := range []int{20, 100} {
			s := downForAll(hangs)
			h := harnessByKey(t, itself, s.call, forAnHour, oneSecond, stream.AsyncLimit(limit))
			h.Push(upTo(100)...)
			h.AdvanceClock(10 * time.Second)
			h.Restore(h.Snapshot(), streamtest.Backend(backend))
			h.AdvanceClock(1500 * ms)
			s.broken = func(v int64) function { return map[bool]function{true: hangs, false: fails}[v < 100] }
			h.Push(100)
			s.broken = func(v int64) function { return map[bool]function{true: hangs}[v < 100] }
			h.AdvanceClock(100 * ms)
			h.Expect(100)

			// The keys that wait for a slot have no reason to wait once the calls are quick.
			s.repair()
			h.AdvanceClock(6 * time.Second)
			wantNumbers(t, h.Take(), 100)
		}
	}
}

// With the option, each turn of a key begins with records that have expired while it waited for a slot.
func TestHangingKeysNoticeThatTheirServiceHasRecovered(t *testing.T) {
	s := downForAll(hangs)
	h := newKeyedHarness(t, s.call, stream.AsyncRetryLater(3*time.Second, 1000), failExpired, toFailed, oneSecond,
		stream.AsyncLimit(20))
	failures := streamtest.Side(h, failed)
	for second := range int64(60) {
		if second == 30 {
			s.broken = downFor(hangs, 1, 2, 3, 4, 5, 6, 7, 8, 9).broken
		}
		h.Push(upTo(10*second + 10)[10*second:]...)
		h.AdvanceClock(time.Second)
	}
	if got := h.Take(); len(got) < 20 || got[len(got)-1] != 590 || len(failures.Take()) < 400 {
		t.Errorf("results: %v", got)
	}
}

func TestShorterTimeAppliesToWaitingRecords(t *testing.T) {
	slow := stream.AsyncRetry{Delay: time.Hour}
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		s := downFor(fails, 1)
		h := streamtest.New(t, lookupByLastDigit(s.call, stream.AsyncRetryLater(72*time.Hour, 100), slow),
			streamtest.Backend(backend))
		h.Push(1, 11)
		h.AdvanceClock(time.Minute)
		stored, now := h.Snapshot(), h.Now()
		restore := func(opts ...stream.Option) (*harness, *streamtest.Output[failure]) {
			s.take()
			h := streamtest.New(t, lookupByLastDigit(s.call, append(opts, toFailed)...),
				streamtest.From(stored), streamtest.StartAt(now), streamtest.Backend(backend), streamtest.Parallelism(2))
			return h, streamtest.Side(h, failed)
		}
		wantCallAfter := func(d time.Duration, opts ...stream.Option) {
			t.Helper()
			h, _ := restore(opts...)
			h.AdvanceClock(d - ms)
			s.wantCalls(t)
			h.AdvanceClock(ms)
			s.wantCalls(t, 1)
		}
		long := stream.AsyncRetryLater(72*time.Hour, 100)
		wantCallAfter(59*time.Minute, long, slow)
		wantCallAfter(time.Second, long, stream.AsyncRetry{Delay: time.Second, MaxDelay: time.Hour})

		h, failures := restore(stream.AsyncRetryLater(time.Second, 100))
		h.AdvanceClock(ms)
		equal(t, "failures", attemptsOf(failures), "1:1", "11:1")

		h, failures = restore(stream.AsyncRetryLater(10*time.Minute, 100), stream.AsyncRetry{Delay: 590 * time.Second})
		h.AdvanceClock(9*time.Minute - ms)
		failures.Expect()
		h.AdvanceClock(ms)
		equal(t, "failures", attemptsOf(failures), "1:1", "11:1")
	}
}

func TestAsyncFailExpiredNeedsAsyncRetryLater(t *testing.T) {
	j := stream.NewJob("test")
	in := stream.FromSlice(j, "in", upTo(1))
	stream.To(lookupByLastDigit(fails, failExpired)(in), "out", connector.Discard[int64]())
	_, err := j.Build()
	expect.Error(t, err, "AsyncFailExpired has no effect without AsyncRetryLater")
}

// unsteadyKey is the model of a key whose service changes between answering, failing and hanging.
type unsteadyKey struct {
	behavior function
	// lastCalled is the record of the latest call.
	lastCalled int64
	// timedOutAt has the records whose last finished call has timed out, and finished those with any finished call.
	timedOutAt, finished map[int64]bool
}

// mayFailWithoutACall reports whether the last call before a record has timed out.
func (k *unsteadyKey) mayFailWithoutACall(v int64) bool {
	for ; v >= 0; v -= 10 {
		if k.finished[v] {
			return k.timedOutAt[v]
		}
	}
	return false
}

func TestUnsteadyKeysKeepTheirOrderAndGetOneOutcome(t *testing.T) {
	const within, records = 5 * time.Second, 600
	behaviors := []function{takes(0), takes(70 * ms), fails, hangs, hangs}
	var uncalled int
	for seed := range uint64(24) {
		r := rand.New(rand.NewPCG(seed, 0))
		var keys [10]unsteadyKey
		for i := range keys {
			keys[i] = unsteadyKey{hangs, 0, map[int64]bool{}, map[int64]bool{}}
		}
		call := func(ctx context.Context, v int64) (int64, error) {
			k := &keys[lastDigit(v)]
			if v < k.lastCalled {
				t.Errorf("seed %d: the call for %d follows that for %d", seed, v, k.lastCalled)
			}
			k.lastCalled = v
			_, err := k.behavior(ctx, v)
			if !errors.Is(err, context.Canceled) {
				k.finished[v], k.timedOutAt[v] = true, errors.Is(err, context.DeadlineExceeded)
			}
			return v, err
		}
		opts := []stream.Option{
			stream.AsyncRetryLater(within, []int{20, 1000}[r.IntN(2)]), stream.AsyncLimit([]int{1, 20, 40}[seed%3]),
			stream.AsyncRetry{Attempts: r.IntN(3)}, toFailed, oneSecond,
		}
		withOption := seed%4 > 0
		if withOption {
			opts = append(opts, failExpired)
		}
		h := newKeyedHarness(t, call, opts...)
		failures := streamtest.Side(h, failed)
		var arrived []time.Time
		var outcomes []int64
		advance := func(d time.Duration) {
			h.AdvanceClock(d)
			outcomes = append(outcomes, h.Take()...)
			for _, f := range failures.Take() {
				outcomes = append(outcomes, f.Record)
				if f.Attempts > 0 {
					continue
				}
				uncalled++
				allowed := withOption && h.Now().Sub(arrived[f.Record]) >= within
				named := strings.Contains(f.ErrText, "without a call")
				if !allowed || !named || !keys[lastDigit(f.Record)].mayFailWithoutACall(f.Record) {
					t.Errorf("seed %d: %v", seed, f)
				}
			}
		}
		for v := range int64(records) {
			arrived = append(arrived, h.Now())
			h.Push(v)
			advance(time.Duration(r.IntN(200)) * ms)
			if r.IntN(10) == 0 {
				keys[r.IntN(10)].behavior = behaviors[r.IntN(len(behaviors))]
			}
			if r.IntN(100) == 0 {
				h.Rescale([]int{1, 1, 2, 16}[r.IntN(4)])
			}
		}
		advance(time.Hour)
		wantNumbers(t, outcomes, records)
	}
	if uncalled == 0 {
		t.Error("no record has failed without a call")
	}
}
