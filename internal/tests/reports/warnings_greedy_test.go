//go:build long

package reports

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func hasAmount(n int64) func(event) bool { return func(e event) bool { return e.N == n } }

// lengths emits the number of records of the step "a" for each match.
func lengths(s events, p pattern.Pattern[event], opts ...stream.Option) events {
	return stream.Match(stream.KeyBy(s, keyOf), "alerts", p,
		func(key string, m pattern.Match[event]) event { return event{Key: key, N: int64(m.Count("a"))} }, opts...)
}

func patternRefusal(t *testing.T, p pattern.Pattern[event], opts ...stream.Option) error {
	t.Helper()
	return refusalOf(t, func(j *stream.Job) { discard(lengths(readEvents(j), p, opts...), "out") })
}

// siddhi-io/siddhi#1405: two or more errors in a minute should give one alert.
func TestGreedyWithoutEffectIsRefused(t *testing.T) {
	isError, isSuccess := hasAmount(1), hasAmount(0)
	errors := pattern.Begin("a", isError)
	run := errors.AtLeast(2).Greedy()
	wantRefusal(t, patternRefusal(t, run), `operator "alerts": Greedy has no effect on the last step "a"`)
	wantRefusal(t, patternRefusal(t, pattern.BeginSequence(run)), "Greedy has no effect")
	wantRefusal(t, patternRefusal(t, pattern.BeginSequence(run).Times(2)))
	wantRefusal(t, patternRefusal(t, errors.NotNext("b", hasAmount(2)).Next("c", isSuccess).AtLeast(0).Greedy()))

	quiet := run.NotFollowedBy("end", func(event) bool { return false })
	for name, c := range map[string]struct {
		pattern pattern.Pattern[event]
		want    string
	}{
		"fixed number":    {errors.Times(6).Greedy(), ""},
		"end of the run":  {run.Next("b", isSuccess), ""},
		"end of the time": {quiet, ""},
		"limit of a step": {quiet.StepWithin(30 * time.Second), ""},
		"limit too long":  {quiet.StepWithin(time.Minute), `StepWithin(1m0s) has no effect on the step`},
	} {
		t.Run(name, func(t *testing.T) {
			alerts, warnings := runToEnd(t, func(j *stream.Job) events {
				in := readEvents(j, append(eachSecond("api", 0, 6), event{"api", 0, 6})...)
				return lengths(in, c.pattern.Within(time.Minute).SkipPastLast())
			})
			wantWarning(t, warnings, c.want)
			if want := []event{{Key: "api", N: 6}}; !slices.Equal(alerts, want) {
				t.Errorf("got the alerts %v, want %v", alerts, want)
			}
		})
	}
}

func TestRestoreAcceptsTheRemovalOfAGreedyWithoutEffect(t *testing.T) {
	login := pattern.Begin("login", hasAmount(0))
	last, fixed := login.Next("a", hasAmount(1)).AtLeast(2), login.Next("a", hasAmount(1)).Times(2)
	for name, c := range map[string]struct {
		before, after pattern.Pattern[event]
		want          []int64
	}{
		"last step":     {last.Greedy().Until(hasAmount(2)), last.Until(hasAmount(2)), []int64{2, 3}},
		"in a sequence": {pattern.BeginSequence(last.Greedy()), pattern.BeginSequence(last), []int64{2, 3}},
		"fixed number":  {fixed.Greedy().Next("b", hasAmount(1)), fixed.Next("b", hasAmount(1)), []int64{2}},
		"with effect":   {last.Greedy().Next("b", hasAmount(1)), last.Next("b", hasAmount(1)), nil},
	} {
		t.Run(name, func(t *testing.T) {
			h := streamtest.New(t, func(in events) events { return lengths(in, c.before.Within(time.Minute), stream.Intended()) })
			h.PushAt(time.Unix(0, 0), event{Key: "ann"})
			h.PushAt(time.Unix(1, 0), event{Key: "ann", N: 1})
			h.Watermark(time.Unix(1, 0))
			stored := h.Snapshot()

			h = streamtest.New(t, func(in events) events { return lengths(in, c.after.Within(time.Minute)) })
			if c.want == nil {
				if err := h.Try(func() { h.Restore(stored) }); err == nil || !strings.Contains(err.Error(), "the pattern has changed") {
					t.Errorf("got the error %v, want a refusal", err)
				}
				return
			}
			h.Restore(stored)
			h.PushAt(time.Unix(2, 0), event{Key: "ann", N: 1}, event{Key: "ann", N: 1})
			h.End()
			var want []event
			for _, n := range c.want {
				want = append(want, event{Key: "ann", N: n})
			}
			h.Expect(want...)
		})
	}
}

// A partial match has too few bits to remember which of so many steps Until has ended.
func TestTooManyReservingStepsAreRefused(t *testing.T) {
	for required, want := range map[int]string{-1: `too many optional steps follow the step "a"`, 16: ""} {
		p := pattern.Begin("a", hasAmount(1))
		for i := range 32 {
			if i == required {
				p = p.Next("required", hasAmount(1))
			}
			p = p.Next(fmt.Sprint(i), hasAmount(2)).AtLeast(0).Greedy().Until(hasAmount(3))
		}
		p = p.Next("end", hasAmount(0)).Within(time.Minute)
		wantRefusal(t, patternRefusal(t, p), want)
		alerts, warnings := runToEnd(t, func(j *stream.Job) events {
			return lengths(readEvents(j, event{"api", 1, 0}, event{"api", 1, 1}, event{"api", 0, 2}), p, stream.Intended())
		})
		wantWarning(t, warnings)
		if len(alerts) != 1 {
			t.Errorf("got the alerts %v, want one", alerts)
		}
	}
}
