package splittime

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/amortize"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// countedGenerator counts the calls of Current.
type countedGenerator struct {
	Generator
	calls *int
}

func (g countedGenerator) Current() int64 {
	*g.calls++
	return g.Generator.Current()
}

// manySplits returns a tracker of the splits "0" to n-1, whose generators add their calls to calls.
func manySplits(n int, strategy Strategy, calls *int) *Tracker {
	strategy.Generate = func() Generator { return countedGenerator{NewBounded(0), calls} }
	strategy.Records = erased.Of[int64]()
	s := NewTracker(strategy)
	for i := range n {
		s.Add(strconv.Itoa(i))
	}
	return s
}

// Each split has three batches and then ends. Half of the splits are caught up, as in a scheduled run.
func TestCallsPerBatchDoNotGrowWithTheSplits(t *testing.T) {
	callsPerSplit := func(n int, strategy Strategy) int {
		calls := 0
		s := manySplits(n, strategy, &calls)
		s.Confirm(func(id string) (at time.Time, ok bool) {
			calls++
			if id[len(id)-1] < '5' {
				at = time.Now()
			}
			return at, true
		})
		for batch := range 3 * n {
			id := strconv.Itoa(batch % n)
			s.feed(id, int64(batch))
			if batch >= 2*n {
				s.Release(id)
			}
			s.Tick(0, true)
			s.FollowWallClock(0)
			s.Advance()
			s.SlowestWithBacklog()
		}
		return calls / n
	}
	synctest.Test(t, func(*testing.T) {
		for _, strategy := range []Strategy{{}, {Idle: 60_000}, {WallLag: 60_000}} {
			if few, many := callsPerSplit(200, strategy), callsPerSplit(2000, strategy); many > 2*few {
				t.Errorf("%+v: %d calls for each of 200 splits, but %d for each of 2000", strategy, few, many)
			}
		}
	})
}

// The ticks are a millisecond apart. Split 0 has records until 230 ms, and split 1 is paused between two passes.
func TestOneOfManySplitsFallsIdleSoonAfterTheTimeoutAndNeverBefore(t *testing.T) {
	const timeout = 1000
	for _, confirms := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := manySplits(5000, Strategy{Idle: timeout}, new(int))
			s.Confirm(func(string) (time.Time, bool) { return time.Now(), confirms })
			idleAt := map[string]int64{}
			for now := range int64(2 * timeout) {
				switch {
				case now <= 230:
					s.feed("0", now)
				case now == 310:
					s.Pause("1")
				case now == 390:
					s.Resume("1")
				}
				s.pass(now)
				for _, id := range []string{"0", "1", "2"} {
					if idleAt[id] == 0 && s.save(s.get(id)).Idle {
						idleAt[id] = now
					}
				}
				<-time.After(time.Millisecond)
			}
			earliest := map[string]int64{"0": 230 + timeout, "1": 80 + timeout, "2": timeout}
			if confirms { // The confirmations begin again after a pause.
				earliest["1"] = 390 + timeout
			}
			for id, from := range earliest {
				if at := idleAt[id]; at < from || at > from+2*amortize.MaxDelay.Milliseconds() {
					t.Errorf("confirms %t: split %s is idle at %d ms, want at or soon after %d", confirms, id, at, from)
				}
			}
		})
	}
}

func TestScheduledRunAwaitsThePassThatMakesARestoredSplitIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := manySplits(1000, Strategy{Idle: 60_000}, new(int))
		s.Confirm(func(string) (time.Time, bool) { return time.Now(), true })
		for range 200 {
			s.pass(0)
		}
		s.Restore(Split{ID: "7", Watermark: 5, Idle: true})
		for s.pass(0); s.AwaitsConfirmation(); {
			s.pass(0)
		}
		if s.combined.channels[s.get("7").channel].state != idle {
			t.Error("the run ends while the split holds event time")
		}
	})
}

func TestIndexAgreesWithAScanOfTheSplits(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := manySplits(0, Strategy{Idle: 150}, new(int))
		newest, paused := map[string]int64{}, map[string]bool{}
		for now := range int64(1000) {
			id := strconv.Itoa(r.IntN(70))
			if r.IntN(10) == 0 {
				s.Release(id)
				delete(newest, id)
				delete(paused, id)
			} else {
				at := now + r.Int64N(100)
				s.feed(id, at)
				newest[id] = max(newest[id], at)
			}
			before := s.combined.output
			s.pass(now)
			limit := now - 50 + r.Int64N(200)
			_ = s.Align(limit, func(pause, resume []string) error {
				for _, id := range slices.Concat(pause, resume) {
					paused[id] = !paused[id]
				}
				return nil
			})
			slowest, counted := End, End
			for id, at := range newest {
				ch := s.combined.channels[s.get(id).channel]
				isAhead := len(newest) > 1 && ch.state == active && at-1 > limit
				if ch.watermark != at-1 || paused[id] != isAhead {
					t.Fatalf("seed %d: the split %+v is at %d, the limit at %d, paused: %t", seed, ch, at, limit, paused[id])
				}
				if ch.state == active {
					slowest = min(slowest, at-1)
				}
				if ch.state == active && !ch.behind {
					counted = min(counted, at-1)
				}
			}
			if _, got, ok := s.Slowest(); slowest != End && (!ok || got != slowest) {
				t.Fatalf("seed %d: the slowest split is at %d, want %d", seed, got, slowest)
			}
			if want := max(before, counted); counted != End && s.Watermark() != want {
				t.Fatalf("seed %d: the watermark is %d, want %d", seed, s.Watermark(), want)
			}
		}
	}
}
