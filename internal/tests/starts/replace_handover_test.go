//go:build long

package starts

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func TestReportOfAStop(t *testing.T) {
	twoSinks := func(in stream.Stream[int]) stream.Stream[string] {
		stream.To(passOn(in), "raw", connector.Discard[string]())
		return hourly()(in)
	}
	secondCallHangs := func(in stream.Stream[int]) stream.Stream[string] {
		return stream.AsyncMap(hourly()(in), "call", func(ctx context.Context, result string) (string, error) {
			if result == "01:00=1" {
				<-ctx.Done()
			}
			return result, ctx.Err()
		})
	}
	for name, tc := range map[string]struct {
		logic   minuteLogic
		until   int
		inexact []string
	}{
		"windows":          {logic: hourly(), until: 120},
		"sessions":         {logic: aggregateMinutes(window.Session(20*time.Minute), agg.Count[int]()), until: 90},
		"expired lateness": {logic: hourly(stream.AllowedLateness(25 * time.Minute)), until: 120},
		"pending call":     {logic: secondCallHangs, until: 60},
		"open lateness":    {logic: hourly(stream.AllowedLateness(26 * time.Minute)), inexact: []string{"allowed lateness of 26m", minuteText(120) + " repeats no", minuteText(119) + " misses none"}},
		"early trigger":    {logic: hourly(stream.Trigger(window.CountTrigger(1))), inexact: []string{"02:59:59.999Z", "early triggers"}},
		"second sink":      {logic: twoSinks, inexact: []string{`sink "raw" has published a result at ` + minuteText(150), "With --publish-from " + minuteText(120) + `, sink "raw" repeats`}},
		"no result":        {logic: aggregateMinutes(window.Tumbling(24*time.Hour), agg.Count[int]()), inexact: []string{"published no result"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMinuteJob(t, tc.logic, 10, 70)
				h := f.start()
				f.push(150)
				expect.NoError(t, h.Stop(t.Context()))
				until, err := h.PublishedUntil()
				if tc.inexact != nil {
					expect.Error(t, err, tc.inexact...)
				} else if err != nil || !until.Equal(at(tc.until)) {
					t.Errorf("got %v, %v; want %v", until, err, at(tc.until))
				}
				if again, _ := f.run(runner.WithParallelism(3)); !again.Equal(until) {
					t.Errorf("after a restart without new input, the stop reports %v instead of %v", again, until)
				}
			})
		})
	}
}

func TestDrainHasNoHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newMinuteJob(t, hourly(), 10, 70).start()
		_, err := h.PublishedUntil()
		expect.Error(t, err, "has not been stopped")
		_, err = h.DrainWithSavepoint(t.Context(), t.TempDir())
		expect.NoError(t, err)
		_, err = h.PublishedUntil()
		expect.Error(t, err, "without --drain")
	})
}

// Wherever a stop reports a time, the two jobs together publish the results of one uninterrupted job.
func TestRandomHandovers(t *testing.T) {
	logics := []minuteLogic{
		hourly(), passOn, hourly(stream.AllowedLateness(20 * time.Minute)), hourly(stream.Trigger(window.CountTrigger(4))),
		aggregateMinutes(window.Sliding(time.Hour, 20*time.Minute), agg.Count[int]()), aggregateMinutes(window.Session(450*time.Second), agg.Count[int]()),
	}
	exact := 0
	for seed := range 36 {
		synctest.Test(t, func(t *testing.T) {
			r, l := rand.New(rand.NewPCG(uint64(seed), 0)), logics[seed%len(logics)]
			var input []int
			for now := 5; now < 400; now += r.IntN(12) {
				input = append(input, now-r.IntN(6))
			}
			old := newMinuteJob(t, l, input[:r.IntN(len(input))]...)
			until, err := old.run()
			if err != nil {
				return
			}
			exact++
			finish := func(opts ...runner.Option) []string {
				f := newMinuteJob(t, l, input...)
				f.in.End()
				expect.NoError(t, f.start(opts...).Wait())
				return slices.Sorted(slices.Values(f.out.Values()))
			}
			t.Logf("seed %d: handover at %v", seed, until)
			wantResults(t, append(old.out.Values(), finish(runner.WithOption("execution.publish-from", until.Format(time.RFC3339Nano)))...), finish()...)
		})
	}
	if exact < 12 {
		t.Errorf("only %d stops have reported a time", exact)
	}
}

func TestPublishFromIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMinuteJob(t, hourly(), 10, 70)
		h := f.start(publishFrom(180))
		h.Cancel() // The job has no snapshot.
		<-h.Done()
		f.wantHandover(180)
		f.push(130)
		path, err := f.start().StopWithSavepoint(t.Context(), t.TempDir())
		expect.NoError(t, err)
		f.dir = t.TempDir()
		f.push(190, 250)
		f.wantHandover(240, runner.WithRestore(path))
		wantResults(t, f.out.Values(), "03:00=1")

		f.wantHandover(240, publishFrom(60), startAt(0))
		f.log.want(t, "--publish-from was lowered", "ignoring --start-at")
		f.out = collect.NewExactlyOnce[string]()
		f.wantHandover(240, runner.WithFresh())
		wantResults(t, f.out.Values(), "00:00=1", "01:00=1", "02:00=1", "03:00=1")
	})
}

func TestNoPartialFirstWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMinuteJob(t, hourly(), 10, 70, 130, 190)
		// The second start inherits the times from the claim of the first start, as after a kill.
		for _, opts := range [][]runner.Option{{startAt(65), publishFrom(100)}, nil} {
			expect.Error(t, f.start(opts...).Wait(), "complete only from "+minuteText(120), `operator "windows"`)
		}
		f.wantHandover(180, runner.WithFresh(), startAt(65))
		wantResults(t, f.out.Values(), "02:00=1")
		f.log.want(t, "this source begins at its own start position")

		f = newMinuteJob(t, aggregateMinutes(window.Session(time.Hour), agg.Count[int]()))
		f.wantHandover(65, startAt(65))
		f.log.want(t, "depend on records before --start-at")
	})
}

func TestResultsWithoutTimestampsArePublished(t *testing.T) {
	out, log := collect.New[string](), new(jobLog)
	build := func(j *stream.Job) { stream.To(passOn(stream.FromSlice(j, "in", []int{1})), "out", out) }
	expect.NoError(t, startWithRequestedCheckpoints(t, build, t.TempDir(), log, publishFrom(60)).Wait())
	wantResults(t, out.Values(), minuteText(1))
	log.want(t, "cannot hold back results without a timestamp")
}

func TestGoldenTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		input := []int{10, 70, 130}
		f := newMinuteJob(t, hourly(), input...)
		saved := golden.Copy(t, "testdata/times", func() string {
			old := newMinuteJob(t, hourly(), input...)
			old.dir = "memory:"
			path, err := old.start(startAt(0), publishFrom(60)).StopWithSavepoint(t.Context(), t.TempDir())
			expect.NoError(t, err)
			return path
		})
		f.wantHandover(120, startAt(0), runner.WithRestore(saved))
		f.log.want(t, "publish_from="+minuteText(60))
		if strings.Contains(f.log.String(), "ignoring --start-at") {
			t.Errorf("the stored start time is lost:\n%s", &f.log)
		}
		wantResults(t, f.out.Values())
	})
}

func TestHoldingBackAfterTheWarmUpIsAWarning(t *testing.T) {
	const warning = "holds back late and backfilled results"
	for _, backfill := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newMinuteJob(t, hourly(stream.AllowedLateness(2*time.Hour)), 10, 70, 130)
			expect.NoError(t, f.start(publishFrom(60)).Stop(t.Context()))
			if strings.Contains(f.log.String(), warning) {
				t.Errorf("the warm-up warns:\n%s", &f.log)
			}
			source := "in"
			if backfill {
				source = "new"
			}
			h := startWithRequestedCheckpoints(t, f.withIDs(source, "out"), f.dir, &f.log, runner.WithOption("execution.savepoint.ignore-unclaimed-state", "true"))
			f.push(140)
			if !backfill {
				f.push(20)
			}
			expect.NoError(t, h.Stop(t.Context()))
			f.log.want(t, warning, "a result at 2026-03-01T00:59:59.999Z")
		})
	}
}

func TestRenamedSinkKeepsItsHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMinuteJob(t, hourly(), 10, 70)
		f.out = collect.New[string]()
		f.wantHandover(60)
		for i := range 2 {
			h := startWithRequestedCheckpoints(t, f.withIDs("in", "renamed"), f.dir, &f.log)
			f.push(80 + i)
			expect.NoError(t, h.Stop(t.Context()))
			if until, err := h.PublishedUntil(); err != nil || !until.Equal(at(60)) {
				t.Errorf("stop %d reports %v, %v; want %v", i, until, err, at(60))
			}
		}
	})
}
