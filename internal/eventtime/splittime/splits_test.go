package splittime_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/watermark"
)

type click struct{ at int64 }

func (c click) EventTime() time.Time { return time.UnixMilli(c.at) }

const ms = time.Millisecond

// from has the signature of stream.From, to show that T is inferred.
func from[T any](_ []T, wm ...watermark.Strategy[T]) watermark.Strategy[T] { return wm[0] }

func strategyOf[T any](s watermark.Strategy[T]) *splittime.Strategy {
	return splittime.Of(splittime.Typed[T](s))
}

// splits is a tracker that takes clicks.
type splits struct{ *splittime.Tracker }

func newSplits(s watermark.Strategy[click]) splits {
	return splits{splittime.NewTracker(*strategyOf(s))}
}

func (s splits) OnBatch(id string, vals []click, times []int64, wall int64) splittime.Step {
	return s.Tracker.OnBatch(id, erased.SliceOf(vals), times, wall)
}

func tracker(t *testing.T, s watermark.Strategy[click]) splits {
	t.Helper()
	if strategyOf(s).Err != nil {
		t.Fatal(strategyOf(s).Err)
	}
	return newSplits(s)
}

func clicks(times ...int64) []click {
	out := make([]click, len(times))
	for i, t := range times {
		out[i].at = t
	}
	return out
}

// feed passes records one by one and returns the watermark after each.
func feed(s splits, split string, times ...int64) []int64 {
	var out []int64
	for _, at := range times {
		s.OnBatch(split, clicks(at), []int64{at}, 0)
		s.Advance()
		out = append(out, s.Watermark())
	}
	return out
}

func TestInference(t *testing.T) {
	s := from([]click{}, watermark.Bounded(5*time.Second, click.EventTime))
	times := []int64{1}
	strategyOf(s).AssignAll(erased.SliceOf(clicks(7)), times)
	if times[0] != 7 {
		t.Errorf("assigned %d", times[0])
	}
	s = from([]click{}, watermark.Monotonous(click.EventTime).Idle(time.Second).MaxAhead(time.Hour))
	if strategyOf(s).Idle != 1000 || strategyOf(s).Err != nil {
		t.Errorf("idle %d, %v", strategyOf(s).Idle, strategyOf(s).Err)
	}
}

func TestAssign(t *testing.T) {
	byRecord := watermark.Monotonous(func(c click) time.Time {
		if c.at < 0 {
			return time.Time{}
		}
		return c.EventTime()
	})
	bySource := byRecord.WithTimestamps(func(c click, source int64) int64 { return source + c.at })
	for name, c := range map[string]struct {
		s    watermark.Strategy[click]
		want []int64
	}{
		"record": {byRecord, []int64{3, watermark.None}}, "source": {bySource, []int64{103, 199}}, "none": {watermark.Bounded[click](0, nil), []int64{100, 200}},
		"zero": {watermark.Strategy[click]{}, []int64{100, 200}},
	} {
		vals, times := clicks(3, -1), []int64{100, 200}
		strategyOf(c.s).AssignAll(erased.SliceOf(vals), times)
		if !slices.Equal(times, c.want) {
			t.Errorf("%s: %v, want %v", name, times, c.want)
		}
	}
}

func TestInvalidStrategies(t *testing.T) {
	for _, c := range []struct {
		s    watermark.Strategy[click]
		part string
	}{
		{watermark.Bounded(-1, click.EventTime), "out-of-orderness -1ns"},
		{watermark.Bounded(time.Microsecond, click.EventTime), "whole number of milliseconds"},
		{watermark.Monotonous(click.EventTime).Idle(0), "idle timeout 0s: it must be positive"},
		{watermark.Monotonous(click.EventTime).Idle(-ms).MaxAhead(ms), "idle timeout -1ms"},
		{watermark.Monotonous(click.EventTime).MaxAhead(-ms), "MaxAhead -1ms"},
		{watermark.Custom(nil, click.EventTime), "generator function is nil"},
	} {
		if err := strategyOf(c.s).Err; err == nil || !strings.Contains(err.Error(), c.part) {
			t.Errorf("error %v, want one that contains %q", err, c.part)
		}
	}
}

func TestM01MonotonousWithDisorder(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime))
	if got := feed(s, "0", 5, 5, 4, 6); !slices.Equal(got, []int64{4, 4, 4, 5}) {
		t.Errorf("watermarks %v", got)
	}
	s.OnBatch("0", clicks(6), []int64{6}, 0)
	if s.Advance() != (splittime.Change{}) {
		t.Error("a repeated watermark is forwarded")
	}
}

func TestBoundedNearTheLimit(t *testing.T) {
	s := tracker(t, watermark.Bounded(10*ms, click.EventTime))
	got := feed(s, "0", math.MinInt64+10, math.MinInt64+11, 0)
	if !slices.Equal(got, []int64{watermark.None, watermark.None, -11}) {
		t.Errorf("watermarks %v", got)
	}
}

func TestM03SilentPartition(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime).Idle(time.Second))
	s.Add("P0")
	s.Add("P1")
	s.Tick(0, true)
	feed(s, "P0", 1, 10, 25)
	if s.Watermark() != watermark.None {
		t.Fatalf("watermark %d although P1 has never sent anything", s.Watermark())
	}
	s.Tick(999, true)
	s.Advance()
	if s.Watermark() != watermark.None {
		t.Fatalf("watermark %d before the timeout", s.Watermark())
	}
	s.OnBatch("P0", clicks(25), []int64{25}, 0)
	s.Tick(1000, true)
	if c := s.Advance(); c != (splittime.Change{Advanced: true}) || s.Watermark() != 24 {
		t.Errorf("after the timeout: %+v, watermark %d", c, s.Watermark())
	}
}

func TestIdleAndBack(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime).Idle(time.Second))
	feed(s, "a", 10)
	s.Tick(0, true)
	s.Tick(1000, true)
	if c := s.Advance(); c != (splittime.Change{Switched: true}) || !s.Idle() {
		t.Fatalf("silent: %+v", c)
	}
	step := s.OnBatch("a", clicks(20), []int64{20}, 0)
	if step != (splittime.Step{Taken: 1, Active: true, Forward: true}) {
		t.Errorf("first record: %+v", step)
	}
	if c := s.Advance(); c != (splittime.Change{Advanced: true}) || s.Watermark() != 19 || s.Idle() {
		t.Errorf("after it: %+v, %d", c, s.Watermark())
	}
}

func TestM07WithoutSplits(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime).Idle(time.Second))
	s.Tick(0, true)
	s.Tick(1000, true)
	if c := s.Advance(); c != (splittime.Change{Switched: true}) || !s.Idle() {
		t.Fatalf("a subtask without splits: %+v", c)
	}
	s.Add("a")
	if c := s.Advance(); c != (splittime.Change{Switched: true}) || s.Idle() {
		t.Errorf("a split was added: %+v", c)
	}
	feed(s, "a", 50)
	s.Release("a")
	s.Advance()
	if s.Watermark() != 49 || s.Len() != 0 {
		t.Errorf("released: watermark %d", s.Watermark())
	}
}

func TestUnassignedSubtaskHoldsNoTime(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime))
	if c := s.Advance(); c != (splittime.Change{}) {
		t.Fatalf("a subtask that may be about to get a split: %+v", c)
	}
	s.Unassigned()
	if c := s.Advance(); c != (splittime.Change{Switched: true}) || !s.Idle() {
		t.Fatalf("a subtask without splits: %+v", c)
	}
	s.Add("a")
	if step := s.OnBatch("a", clicks(50), []int64{50}, 0); !step.Active {
		t.Error("the first record of its first split comes while it is idle")
	}
	s.Unassigned()
	if c := s.Advance(); s.Idle() || s.Watermark() != 49 {
		t.Errorf("a subtask with a split is told that there is none for it: %+v", c)
	}
}

// A subtask waits for a split until it has one or is told that it gets none.
func TestWaiting(t *testing.T) {
	timed := watermark.Monotonous(click.EventTime)
	for _, c := range []struct {
		name     string
		strategy watermark.Strategy[click]
		then     func(splits)
		want     time.Duration
	}{
		{"nothing happens", timed, func(splits) {}, 2 * time.Second},
		{"it gets none", timed, (splits).Unassigned, 0},
		{"it gets one", timed, func(s splits) { s.Add("a") }, 0},
		{"the one it had is finished, and was silent", timed, func(s splits) {
			s.Add("a")
			s.Tick(1000, true)
			s.Tick(2000, true)
			s.Release("a")
		}, 0},
		{"there is no event time", watermark.Strategy[click]{}, func(splits) {}, 0},
	} {
		s := tracker(t, c.strategy)
		for _, now := range []int64{0, 1000, 2000} {
			if now == 2000 {
				c.then(s)
			}
			s.Tick(now, true)
			s.Advance()
		}
		if got := s.Waiting(); got != c.want {
			t.Errorf("%s: it waits for %v, want %v", c.name, got, c.want)
		}
	}
}

func TestM09SplitComesBackBehind(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime).Idle(time.Second))
	s.Add("A")
	s.Add("B")
	s.Tick(0, true)
	s.Tick(500, true)
	feed(s, "A", 11)
	s.Tick(1000, true)
	s.Advance()
	if s.Watermark() != 10 {
		t.Fatalf("B is idle: watermark %d", s.Watermark())
	}
	if got := feed(s, "B", 4); got[0] != 10 {
		t.Errorf("B at 3: watermark %d", got[0])
	}
	if got := feed(s, "A", 16); got[0] != 15 {
		t.Errorf("A at 15: watermark %d", got[0])
	}
	if got := feed(s, "B", 13, 17); !slices.Equal(got, []int64{15, 15}) {
		t.Errorf("B at 12, then 16: watermarks %v", got)
	}
	if got := feed(s, "A", 21); got[0] != 16 {
		t.Errorf("B counts again: watermark %d", got[0])
	}
}

func TestM10SplitRegisteredBeforeItsFirstRecord(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime))
	s.Add("0")
	s.Add("1")
	for at := int64(100); at <= 110; at++ {
		if got := feed(s, "0", at); got[0] != watermark.None {
			t.Fatalf("watermark %d from split 0 alone", got[0])
		}
	}
	if got := feed(s, "1", 10, 20); !slices.Equal(got, []int64{9, 19}) {
		t.Errorf("watermarks %v", got)
	}
	s.Release("1")
	if c := s.Advance(); c != (splittime.Change{Advanced: true}) || s.Watermark() != 109 {
		t.Errorf("split 1 is finished: %+v, watermark %d", c, s.Watermark())
	}
	s.Add("2")
	if got := feed(s, "0", 200); got[0] != 109 {
		t.Errorf("a split added later holds time: watermark %d", got[0])
	}
	if got := feed(s, "2", 150); got[0] != 149 {
		t.Errorf("watermark %d", got[0])
	}
}

// scripted yields given watermarks, one per record.
type scripted struct {
	script  []int64
	current int64
}

func (g *scripted) OnBatch([]click, []int64) (int, bool) {
	g.current, g.script = g.script[0], g.script[1:]
	return 1, true
}
func (g *scripted) Current() int64 { return g.current }

func TestM12GeneratorReturnsSmallerValue(t *testing.T) {
	s := tracker(t, watermark.Custom(func() watermark.Generator[click] { return &scripted{script: []int64{10, 8, 12, 11, 13}} }, click.EventTime))
	var forwarded []int64
	for vals := clicks(1, 2, 3, 4, 5); len(vals) > 0; {
		step := s.OnBatch("0", vals, make([]int64, len(vals)), 0)
		if step.Taken != 1 || !step.Forward {
			t.Fatalf("%+v", step)
		}
		if s.Advance().Advanced {
			forwarded = append(forwarded, s.Watermark())
		}
		vals = vals[step.Taken:]
	}
	if !slices.Equal(forwarded, []int64{10, 12, 13}) {
		t.Errorf("forwarded %v", forwarded)
	}
}

func TestGeneratorCannotEndTime(t *testing.T) {
	s := tracker(t, watermark.Custom(func() watermark.Generator[click] { return &scripted{script: []int64{watermark.End}} }, click.EventTime))
	if got := feed(s, "0", 1); got[0] != watermark.End-1 {
		t.Errorf("watermark %d", got[0])
	}
}

func TestPunctuatedCutsTheBatch(t *testing.T) {
	mark := func(c click, at time.Time) (time.Time, bool) { return at, c.at%10 == 0 }
	s := tracker(t, watermark.Custom(watermark.Punctuated(mark), click.EventTime))
	vals := clicks(7, 10, 3, 20, 21)
	times := []int64{7, 10, 3, 20, 21}
	var taken []int
	for at := 0; at < len(vals); {
		step := s.OnBatch("0", vals[at:], times[at:], 0)
		at += step.Taken
		taken = append(taken, at)
		if s.Advance().Advanced != step.Forward {
			t.Errorf("at %d: Forward %v", at, step.Forward)
		}
		if want := map[int]int64{2: 10, 4: 20, 5: 20}[at]; s.Watermark() != want {
			t.Errorf("at %d: watermark %d, want %d", at, s.Watermark(), want)
		}
	}
	if !slices.Equal(taken, []int{2, 4, 5}) {
		t.Errorf("cut at %v", taken)
	}
}

func TestM17AbsurdTimestamp(t *testing.T) {
	const far = 9_000_000_000_000_000_000
	times := []int64{1, 5, far, 6, 9}
	s := tracker(t, watermark.Monotonous(click.EventTime))
	s.OnBatch("0", clicks(times...), times, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli())
	s.Advance()
	if s.Watermark() != 8 || s.Ahead() != 1 {
		t.Errorf("by default: watermark %d, ahead %d", s.Watermark(), s.Ahead())
	}
	s = tracker(t, watermark.Monotonous(click.EventTime).MaxAhead(time.Minute))
	step := s.OnBatch("0", clicks(times...), times, 10)
	s.Advance()
	if s.Watermark() != 8 || s.Ahead() != 1 || step.Taken != 5 {
		t.Errorf("with MaxAhead: watermark %d, ahead %d, %+v", s.Watermark(), s.Ahead(), step)
	}
	s.OnBatch("0", clicks(60_011), []int64{60_011}, 10)
	s.Advance()
	if s.Watermark() != 8 || s.Ahead() != 2 {
		t.Errorf("a minute and a millisecond ahead: watermark %d, ahead %d", s.Watermark(), s.Ahead())
	}
	s.OnBatch("0", clicks(60_010), []int64{60_010}, 10)
	s.Advance()
	if s.Watermark() != 60_009 {
		t.Errorf("a minute ahead: watermark %d", s.Watermark())
	}
}

func TestK17NoTimestampMovesNothing(t *testing.T) {
	seen := 0
	count := func(c click, at time.Time) (time.Time, bool) { seen++; return at, true }
	for name, s := range map[string]watermark.Strategy[click]{
		"bounded": watermark.Monotonous[click](nil), "custom": watermark.Custom(watermark.Punctuated(count), nil),
	} {
		tr := tracker(t, s)
		step := tr.OnBatch("0", clicks(0, 0), []int64{watermark.None, watermark.None}, 0)
		tr.Advance()
		if tr.Watermark() != watermark.None || step.Taken != 2 || step.Forward {
			t.Errorf("%s: watermark %d, %+v", name, tr.Watermark(), step)
		}
	}
	if seen != 0 {
		t.Errorf("the generator saw %d records without timestamp", seen)
	}
}
