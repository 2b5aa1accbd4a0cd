//go:build long

package local_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// tallyOnTimer counts a key's records, and reports the count 5 ms after each record.
type tallyOnTimer struct {
	count  state.Value[int]
	timers state.Timers
}

func newTallyOnTimer(r *state.Registry) tallyOnTimer {
	return tallyOnTimer{state.ValueIn[int](r, "count"), state.EventTimers(r)}
}

func (f tallyOnTimer) Process(c *stream.Ctx[int, string], _ int) error {
	n, err := f.count.Get()
	if err != nil {
		return err
	}
	if err := f.count.Set(n + 1); err != nil {
		return err
	}
	return f.timers.SetMillis(c.Millis() + 5)
}

func (f tallyOnTimer) OnTimer(c *stream.Ctx[int, string], at time.Time) error {
	n, err := f.count.Get()
	c.Emit(fmt.Sprintf("%d: %d records at %d", c.Key(), n, at.UnixMilli()))
	return err
}

// tallySecond is tallyOnTimer for the second of two inputs.
type tallySecond struct{ tallyOnTimer }

func (tallySecond) ProcessFirst(*stream.Ctx[int, string], int) error        { return nil }
func (f tallySecond) ProcessSecond(c *stream.Ctx[int, string], v int) error { return f.Process(c, v) }

// firingOperators are the operators that emit results when event time advances.
func firingOperators() map[string]func(stream.Keyed[int, int]) stream.Stream[string] {
	return map[string]func(stream.Keyed[int, int]) stream.Stream[string]{
		"windows": func(s stream.Keyed[int, int]) stream.Stream[string] {
			return stream.Aggregate(s, "op", window.Sliding(20*ms, 10*ms), agg.Count[int](), func(key int, w window.Span, n int64) string {
				return fmt.Sprintf("%d: %d records before %d", key, n, w.End)
			}, stream.AllowedLateness(5*ms))
		},
		"timers": func(s stream.Keyed[int, int]) stream.Stream[string] { return stream.Process(s, "op", newTallyOnTimer) },
	}
}

// firingRounds is a script in which each watermark makes a timer of every key due. A few
// keys also have a record right after each watermark.
func firingRounds(keys, rounds int) (items []jobtest.Item[int]) {
	for round := range int64(rounds) {
		for key := range keys {
			items = append(items, jobtest.R(keys*int(round%2)+key, 10*round))
		}
		items = append(items, jobtest.WM[int](10*round+9))
		for key := range 5 {
			items = append(items, jobtest.R(keys*int(round%2)+keys-1-key, 10*round+7))
		}
	}
	return items
}

func slowConsumer(s stream.Stream[string], cost time.Duration) stream.Stream[string] {
	return stream.Map(s, func(v string) string { elapse(cost); return v })
}

func byKey(results []string) map[string][]string {
	keyed := map[string][]string{}
	for _, r := range results {
		key, _, _ := strings.Cut(r, ":")
		keyed[key] = append(keyed[key], r)
	}
	return keyed
}

func TestBarriersPassWhileFiringFeedsASlowFunction(t *testing.T) {
	t.Parallel()
	operators := firingOperators()
	operators["second input"] = func(s stream.Keyed[int, int]) stream.Stream[string] {
		return stream.CoProcess(stream.Connect(s, s), "op", func(r *state.Registry) tallySecond { return tallySecond{newTallyOnTimer(r)} })
	}
	for name, operator := range operators {
		for _, shuffled := range []bool{false, true} {
			virtualTest(t, fmt.Sprintf("%s shuffled=%t", name, shuffled), func(t *testing.T) {
				job := startVirtual(t, 2, func(j *stream.Job) {
					s := operator(stream.KeyBy(jobtest.Script(j, "in", firingRounds(40_000, 2)...), func(v int) int { return v }))
					if shuffled {
						s = stream.Rebalance(s)
					}
					stream.To(slowConsumer(s, 20*ms), "out", collect.New[string]())
				})
				for range 5 {
					elapse(time.Second)
					job.checkpointWithin(2 * time.Second)
				}
				if s := job.Status(); s.RecordsOut < 300 || s.RecordsIn > 75_000 {
					t.Errorf("%d records were read and %d written, want steady output and back-pressure", s.RecordsIn, s.RecordsOut)
				}
				began := time.Now()
				job.Suspend()
				<-job.done
				if job.err != nil || time.Since(began) > 2*time.Second {
					t.Errorf("the stop took %v and ended with %v", time.Since(began), job.err)
				}
			})
		}
	}
}

// runFor runs a job and suspends it after d. It reports whether the job finished before.
func runFor(t *testing.T, job *local.Job, d time.Duration) (finished bool) {
	t.Helper()
	timer := time.AfterFunc(d, job.Suspend)
	if err := job.Run(context.Background()); err != nil {
		t.Fatal(err)
	}
	return timer.Stop()
}

func TestInterruptedFiringGivesEachKeyTheSameResults(t *testing.T) {
	t.Parallel()
	for name, operator := range firingOperators() {
		virtualTest(t, name, func(t *testing.T) {
			run := func(cost time.Duration) (results map[string][]string, starts int) {
				out, dir := collect.NewExactlyOnce[string](), t.TempDir()
				for finished := false; !finished; starts++ {
					o := local.Options{Parallelism: 1 + starts%3, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: dir, Interval: time.Second}}
					finished = runFor(t, jobtest.Job(t, o, func(j *stream.Job) {
						s := operator(stream.KeyBy(jobtest.Script(j, "in", firingRounds(300, 4)...), func(v int) int { return v }))
						stream.To(slowConsumer(s, cost), "out", out)
					}), 2500*ms)
				}
				return byKey(out.Values()), starts
			}
			want, _ := run(0)
			got, starts := run(20 * ms)
			if starts < 3 || len(want) != 600 {
				t.Fatalf("%d starts and %d keys, want several and 600", starts, len(want))
			}
			for _, key := range slices.Sorted(maps.Keys(want)) {
				if !slices.Equal(got[key], want[key]) {
					t.Fatalf("got %q, want %q", got[key], want[key])
				}
			}
		})
	}
}

// ticker emits every millisecond of event time until the input ends.
type ticker struct{ timers state.Timers }

func (f ticker) Process(c *stream.Ctx[int, string], _ int) error {
	return f.timers.SetMillis(c.Millis() + 1)
}

func (f ticker) OnTimer(c *stream.Ctx[int, string], at time.Time) error {
	if c.Watermark() == watermark.End {
		return nil
	}
	c.Emit(fmt.Sprint(c.Key(), ":", at.UnixMilli()))
	return f.timers.SetMillis(at.UnixMilli() + 1)
}

func TestOverdueTimersSeeTheWatermarkThatMadeThemDue(t *testing.T) {
	t.Parallel()
	virtualTest(t, "periodic timer", func(t *testing.T) {
		out, dir := collect.NewExactlyOnce[string](), t.TempDir()
		for finished := false; !finished; {
			o := local.Options{Parallelism: 1, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: dir, Interval: time.Second}}
			finished = runFor(t, jobtest.Job(t, o, func(j *stream.Job) {
				in := stream.KeyBy(jobtest.Script(j, "in", jobtest.R(0, 0), jobtest.WM[int](500)), func(v int) int { return v })
				ticks := stream.Process(in, "op", func(r *state.Registry) ticker { return ticker{state.EventTimers(r)} })
				stream.To(slowConsumer(ticks, 20*ms), "out", out)
			}), 4*time.Second)
		}
		if out.Len() != 500 {
			t.Errorf("%d ticks, want 500", out.Len())
		}
	})
}

// Only one subtask of the first window has results, so the other one is never overdue.
func TestInterruptedFiringResumesInEverySubtask(t *testing.T) {
	t.Parallel()
	virtualTest(t, "two windows", func(t *testing.T) {
		tp := &topic{}
		out := collect.NewExactlyOnce[int64]()
		dir := t.TempDir()
		base := time.Now()
		for i := range 601 {
			tp.put(0, base.Add(time.Duration(i)*ms))
		}
		for _, d := range []time.Duration{3 * time.Second, time.Minute} {
			o := local.Options{Parallelism: 2, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: dir, Interval: time.Second}}
			runFor(t, jobtest.Job(t, o, func(j *stream.Job) {
				in := stream.From(j, "in", tp, watermark.Bounded(0, func(at time.Time) time.Time { return at }))
				first := stream.Aggregate(stream.KeyBy(in, func(time.Time) int { return 0 }), "first", window.Tumbling(ms), agg.Count[time.Time](),
					func(int, window.Span, int64) string { return "" })
				second := stream.Aggregate(stream.KeyBy(slowConsumer(first, 20*ms), func(string) int { return 0 }), "second", window.Tumbling(500*ms),
					agg.Count[string](), func(_ int, _ window.Span, n int64) int64 { return n })
				stream.To(second, "out", out)
			}), d)
		}
		if got := out.Values(); !slices.Equal(got, []int64{500}) {
			t.Errorf("got %v, want one window of 500", got)
		}
	})
}

func TestInterruptedFiringResumesOnAQuietTopic(t *testing.T) {
	t.Parallel()
	for name, operator := range firingOperators() {
		virtualTest(t, name, func(t *testing.T) {
			const keys = 1000
			tp := &topic{}
			out := collect.NewExactlyOnce[string]()
			dir := t.TempDir()
			base := time.Now()
			for key := range keys {
				tp.put(0, base.Add(time.Duration(key)))
			}
			tp.put(0, base.Add(12*ms))
			run := func(d time.Duration) {
				o := local.Options{Parallelism: 1, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: dir, Interval: time.Second}}
				runFor(t, jobtest.Job(t, o, func(j *stream.Job) {
					in := stream.From(j, "in", tp, watermark.Bounded(0, func(at time.Time) time.Time { return at }))
					ids := stream.Map(in, func(at time.Time) int { return at.Nanosecond() })
					stream.To(slowConsumer(operator(stream.KeyBy(ids, func(v int) int { return v })), 20*ms), "out", out)
				}), d)
			}
			run(3 * time.Second)
			if out.Len() == 0 || out.Len() >= keys {
				t.Fatalf("%d results before the stop, want some of %d", out.Len(), keys)
			}
			run(time.Minute)
			if out.Len() != keys || len(byKey(out.Values())) != keys {
				t.Errorf("%d results, want one for each of %d keys", out.Len(), keys)
			}
		})
	}
}
