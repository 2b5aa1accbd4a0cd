package splittime

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

const (
	second = int64(1000)
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
	noon   = 20_000*day + 12*hour
)

// clockRig is a tracker with one split, whose watermark is 1 ms behind the greatest time.
type clockRig struct {
	*testing.T
	*Tracker
	wall int64
	// backlog is true while the reader does not confirm that it has caught up.
	backlog bool
}

// opaque hides that a generator is the built-in one.
type opaque struct{ Generator }

func eachGenerator(t *testing.T, test func(*clockRig)) {
	for name, generate := range map[string]func() Generator{
		"bounded": func() Generator { return NewBounded(0) },
		"custom":  func() Generator { return opaque{NewBounded(0)} },
	} {
		t.Run(name, func(t *testing.T) {
			r := &clockRig{T: t, wall: noon}
			r.open(Strategy{Generate: generate, Records: erased.Of[int64]()})
			test(r)
		})
	}
}

func (r *clockRig) open(s Strategy) {
	r.Tracker = NewTracker(s)
	r.Add("a")
	r.Confirm(func(string) (time.Time, bool) {
		if r.backlog {
			return time.Time{}, true
		}
		return time.UnixMilli(r.wall), true
	})
}

func (r *clockRig) restart() {
	text, err := json.Marshal(r.Save())
	var saved Saved
	if err != nil || json.Unmarshal(text, &saved) != nil {
		r.Fatalf("cannot store %s: %v", text, err)
	}
	r.open(r.Strategy())
	r.RestoreFinishedAhead(saved.Ahead)
	for _, s := range saved.Splits {
		r.Restore(s)
	}
}

// read passes a record with its event time and the source's timestamp.
func (r *clockRig) read(at, source int64) {
	r.OnStamped("a", erased.SliceOf([]int64{at}), []int64{at}, []int64{source}, r.wall)
	r.pass(0)
}

func (r *clockRig) pass(d int64) {
	r.wall += d
	r.Tick(r.wall, true)
	r.ReleaseAhead(r.wall, None)
	r.Advance()
}

func (r *clockRig) want(watermark int64) {
	r.Helper()
	if got := r.Watermark(); got != watermark {
		r.Fatalf("the watermark is %d, want %d", got, watermark)
	}
}

func TestACorrectRecordEndsTheWaitOfAWrongOne(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		r.read(noon+30*minute, None)
		r.read(noon+second, None)
		r.pass(hour)
		r.want(noon + second - 1)
	})
}

func TestAWrongRecordAtTheEndOfAReplayWaitsForTheReplay(t *testing.T) {
	for _, source := range []int64{None, noon - day} {
		eachGenerator(t, func(r *clockRig) {
			r.read(noon-day, source)
			r.read(noon+minute, source)
			r.restart()
			r.pass(hour)
			r.want(noon - day - 1)
		})
	}
}

func TestAWrongRecordWaitsForTheBacklogOfADowntime(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		r.read(noon, noon)
		r.read(noon+30*minute, noon)
		r.restart()
		r.backlog = true
		r.pass(hour)
		r.pass(hour)
		r.want(noon - 1)
		r.backlog = false
		r.pass(0)
		r.want(noon + 30*minute - 1)
	})
}

func TestInputThatIsAlwaysAheadWaitsExactlyForTheClock(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		r.read(noon, None)
		for i := range int64(300) {
			r.read(r.wall+10*minute, None)
			if i%50 == 0 {
				r.read(noon+365*day, None)
				r.restart()
			}
			r.pass(10 * second)
			if i >= 60 {
				r.want(r.wall - 1)
			}
		}
		last := r.wall - 10*second + 10*minute
		r.pass(day)
		r.want(last - 1)
	})
}

func TestABacklogThatIsAlwaysAheadFollowsTheTimestampsOfTheSource(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		r.backlog = true
		r.read(noon-day, noon-day)
		for written := noon - day; written <= noon-day+hour; written += minute {
			r.read(written+10*minute, written)
		}
		r.want(noon - day + hour - 1)
	})
}

func TestUnrelatedTimestampsOfTheSourceDoNotStopEventTime(t *testing.T) {
	const source = 1000
	eachGenerator(t, func(r *clockRig) {
		r.read(noon-day, source)
		r.want(noon - day - 1)

		r.backlog = true
		for i := range int64(longestRun) {
			r.read(noon-day+i, source)
		}
		r.want(noon - day + longestRun - 2)

		r.restart()
		r.Confirm(nil)
		r.read(noon-hour, source)
		r.pass(unconfirmedWait)
		r.want(noon - hour - 1)
	})
}

func TestASplitWithNothingButAbsurdTimesFollowsTheClock(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		r.read(noon+365*day, None)
		r.want(None)
		r.pass(lasting)
		r.read(r.wall+365*day, None)
		r.want(r.wall - 1)
	})
}

func TestAnIdleSplitWakesUpWhenItsTimeIsDue(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		s := r.Strategy()
		s.Idle = second
		r.open(s)
		r.read(noon+minute, None)
		for range 59 {
			r.pass(second)
		}
		wasIdle := r.Idle()
		r.pass(second)
		r.want(noon + minute - 1)
		if !wasIdle || r.Idle() {
			r.Errorf("idle before: %v, and after: %v", wasIdle, r.Idle())
		}
	})
}

func TestTheTimesOfAFinishedSplitOutlastIt(t *testing.T) {
	eachGenerator(t, func(r *clockRig) {
		r.read(noon+minute, None)
		r.Release("a")
		r.restart()
		r.Release("a")
		r.pass(minute)
		if got, want := r.Finished(), noon+minute-1; got != want {
			r.Errorf("the finished splits have the watermark %d, want %d", got, want)
		}
	})
}

func TestSpansAreFewOrderedAndCoverEachTime(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var a Ahead
	var times []int64
	for range 500 {
		at := noon + random.Int64N(int64(1)<<(10+random.IntN(30)))
		times = append(times, at)
		a.add(Span{at, at, at - 1})
		for i := 1; i < len(a.Spans); i++ {
			if i >= maxSpans || a.Spans[i].From <= a.Spans[i-1].To {
				t.Fatalf("the spans are %v", a.Spans)
			}
		}
	}
	for _, at := range times {
		if _, watermark := a.clone().release(at); watermark != at-1 {
			t.Fatalf("the watermark at %d is %d", at, watermark)
		}
	}
}

func TestStoredWatermarksHoldWhateverTheNeutralOptions(t *testing.T) {
	for stored, holds := range map[string]bool{
		"bounded(5s) timestamps(At)": true,
		"bounded(5s) idle(1m0s) max-ahead(1h0m0s) await-discovery order-files timestamps(At)": true,
		"bounded(6s) idle(2s) timestamps(At)":                                                 false,
		"bounded(5s) idle(2s) timestamps(Other)":                                              false,
		"bounded(5s) follow-wall-clock(2s) timestamps(At)":                                    false,
	} {
		if got := (&Saved{Strategy: stored}).HoldsFor("bounded(5s) idle(2s) timestamps(At)"); got != holds {
			t.Errorf("%s: got %v", stored, got)
		}
	}
}
