package splittime_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/watermark"
)

func TestIdleNeedsConfirmationsForTheWholeTimeout(t *testing.T) {
	const unconfirmed = -1
	for name, c := range map[string]struct {
		// confirmations are in seconds, one per tick. The ticks are a minute apart.
		confirmations []int
		idle          bool
	}{
		"confirmed throughout":     {[]int{0, 4, 8, 10}, true},
		"not for long enough":      {[]int{0, 4, 8, 9}, false},
		"lagging or unreachable":   {[]int{unconfirmed, unconfirmed, unconfirmed}, false},
		"interrupted":              {[]int{0, 4, 8, unconfirmed, 9, 13, 17}, false},
		"a stale confirmation":     {[]int{0, 1, 1, 1, 1}, false},
		"one gap, as after a stop": {[]int{0, 1, 600}, false},
	} {
		s := tracker(t, watermark.Monotonous(click.EventTime).Idle(10*time.Second))
		var at time.Time
		s.Confirm(func(string) (time.Time, bool) { return at, true })
		feed(s, "a", 1)
		s.Tick(0, true)
		for i, seconds := range c.confirmations {
			at = (time.Time{})
			if seconds != unconfirmed {
				at = time.Unix(int64(seconds), 0)
			}
			s.Tick(int64(i+1)*60_000, true)
			s.Advance()
		}
		if s.Idle() != c.idle {
			t.Errorf("%s: idle is %t", name, s.Idle())
		}
	}
}

func TestWallClockIsFollowedOnlyUpToTheLastConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := tracker(t, watermark.Monotonous(click.EventTime).FollowWallClock(2*time.Second))
		var at time.Time
		s.Confirm(func(string) (time.Time, bool) { return at, true })
		step := func(d time.Duration, confirm bool) int64 {
			<-time.After(d)
			if confirm {
				at = time.Now()
			}
			s.Tick(0, true)
			s.FollowWallClock(time.Now().UnixMilli())
			s.Advance()
			return s.Watermark()
		}
		feed(s, "a", 1000)
		for range 3 {
			if got := step(time.Second, true); got != 999 {
				t.Fatalf("watermark %d before the split was quiet for the lag", got)
			}
		}
		got := step(time.Second, true)
		if want := time.Now().UnixMilli() - 2001; got != want {
			t.Fatalf("watermark %d, want %d", got, want)
		}
		if after := step(time.Hour, false); after != got {
			t.Errorf("the watermark moved by %d ms without a confirmation", after-got)
		}
	})
}

func TestWallClockIsNotFollowedAcrossAPauseOfPolling(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime).FollowWallClock(time.Second))
	feed(s, "a", 1)
	step := func(polled, wall int64) int64 {
		s.Tick(polled, true)
		s.FollowWallClock(wall)
		s.Advance()
		return s.Watermark()
	}
	step(0, 50_000)
	if got := step(1000, 51_000); got != 49_999 {
		t.Fatalf("watermark %d, want 49999", got)
	}
	if got := step(1200, 90_000); got != 49_999 {
		t.Errorf("watermark %d after 39 s of which the reader was polled for 200 ms", got)
	}
}

func TestStrategyDescriptionsAndConflicts(t *testing.T) {
	base := watermark.Bounded(5*time.Second, click.EventTime)
	for want, s := range map[string]watermark.Strategy[click]{
		"none": {}, "no event time": watermark.NoEventTime[click](), "monotonous": watermark.Monotonous(click.EventTime),
		"bounded(5s) idle(1m0s)":             base.Idle(time.Minute),
		"bounded(5s) follow-wall-clock(30s)": base.FollowWallClock(30 * time.Second),
	} {
		if s.String() != want || strategyOf(s).Err != nil {
			t.Errorf("got %q with error %v, want %q", s, strategyOf(s).Err, want)
		}
	}
	for _, s := range []watermark.Strategy[click]{
		base.FollowWallClock(0), base.Idle(time.Second).FollowWallClock(time.Second),
		watermark.Strategy[click]{}.FollowWallClock(time.Second),
	} {
		if strategyOf(s).Err == nil {
			t.Errorf("%v is accepted", s)
		}
	}
}

func TestIdleSplitHoldsEventTimeAgainWhenItLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := tracker(t, watermark.Monotonous(click.EventTime).Idle(2*time.Second))
		reachable := true
		s.Confirm(func(string) (at time.Time, ok bool) {
			if reachable {
				at = time.Now()
			}
			return at, true
		})
		s.Add("quiet")
		step := func(at int64) int64 {
			<-time.After(time.Second)
			s.Tick(0, true)
			return feed(s, "busy", at)[0]
		}
		for at := range int64(5) {
			step(at)
		}
		if got := step(100); got != 99 {
			t.Fatalf("watermark %d beside an idle split, want 99", got)
		}
		reachable = false
		if got := step(200); got != 99 {
			t.Errorf("watermark %d although the quiet split cannot be read, want 99", got)
		}
	})
}
