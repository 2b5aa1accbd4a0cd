//go:build long

package local_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func inOrder() watermark.Strategy[time.Time] {
	return watermark.Monotonous(func(t time.Time) time.Time { return t })
}

// perSecond counts the records of each second of event time.
type perSecond struct{ *collect.Sink[int64] }

func newPerSecond() perSecond { return perSecond{collect.New[int64]()} }

func (p perSecond) count(s stream.Stream[time.Time], opts ...stream.Option) {
	keyed := stream.KeyBy(s, func(time.Time) string { return "k" })
	stream.To(stream.Aggregate(keyed, "count", window.Tumbling(time.Second), agg.Count[time.Time](),
		func(_ string, _ window.Span, n int64) int64 { return n }, opts...), "out", p.Sink)
}

func (p perSecond) total() (n int64) {
	for _, v := range p.Values() {
		n += v
	}
	return n
}

func TestBacklogBehindASlowFunctionIsNotIdle(t *testing.T) {
	t.Parallel()
	for _, confirms := range []bool{true, false} {
		virtualTest(t, fmt.Sprint("confirms=", confirms), func(t *testing.T) {
			tp, out := &topic{confirms: confirms}, newPerSecond()
			for i := range 4000 {
				at := time.UnixMilli(int64(i) * 10)
				tp.put(0, at)
				tp.put(1, at)
			}
			job := startVirtual(t, 1, func(j *stream.Job) {
				out.count(stream.Map(stream.From(j, "in", tp, inOrder().Idle(time.Second)), func(at time.Time) time.Time {
					elapse(ms)
					return at
				}))
			})
			elapse(time.Minute)
			// The last second is still open.
			if late := job.Status().RecordsLate; late != 0 || out.total() != 7800 {
				t.Errorf("%d records are late and %d are counted, want 0 and 7800", late, out.total())
			}
		})
	}
}

func TestQuietPartitionBecomesIdle(t *testing.T) {
	t.Parallel()
	for _, confirms := range []bool{true, false} {
		virtualTest(t, fmt.Sprint("confirms=", confirms), func(t *testing.T) {
			tp, out := &topic{confirms: confirms}, newPerSecond()
			tp.put(1)
			startVirtual(t, 1, func(j *stream.Job) { out.count(stream.From(j, "in", tp, inOrder().Idle(10*time.Second))) })
			for second := range 12 {
				if second == 10 && out.Len() > 0 {
					t.Fatal("a window closed before the timeout")
				}
				tp.put(0, time.Now())
				elapse(990 * ms)
			}
			if out.Len() == 0 {
				t.Error("the quiet partition holds event time after the timeout")
			}
		})
	}
}

func TestPartitionAddedWhileRunning(t *testing.T) {
	t.Parallel()
	// The new partition gets 40 records before the discovery at 15 s.
	feed := func(tp *topic) {
		tp.put(0)
		elapse(50 * ms)
		for i := range 300 {
			tp.put(0, time.Now())
			if i >= 110 {
				tp.put(1, time.Now())
			}
			elapse(100 * ms)
		}
		elapse(3 * tp.discovery)
	}
	// With two subtasks the new partition goes to a subtask that was idle.
	for _, parallelism := range []int{1, 2} {
		virtualTest(t, fmt.Sprint("awaits discovery/", parallelism), func(t *testing.T) {
			tp, out := &topic{discovery: 5 * time.Second}, newPerSecond()
			tp.put(0)
			job := startVirtual(t, parallelism, func(j *stream.Job) { out.count(stream.From(j, "in", tp, inOrder())) })
			feed(tp)
			// The last second, with 10 records of each partition, is still open.
			if got := out.total(); got != 300+190-20 || len(job.warnings()) > 0 {
				t.Errorf("%d records are counted, want 470; warnings: %q", got, job.warnings())
			}
		})
	}
}

func TestWallClockClosesTheLastWindow(t *testing.T) {
	t.Parallel()
	virtualTest(t, "one partition", func(t *testing.T) {
		tp, out := &topic{confirms: true}, newPerSecond()
		tp.put(0, time.Now())
		strategy := inOrder().FollowWallClock(10 * time.Second)
		startVirtual(t, 2, func(j *stream.Job) { out.count(stream.From(j, "in", tp, strategy)) })
		elapse(10 * time.Second)
		if out.Len() != 0 {
			t.Fatal("the window closed within the lag")
		}
		elapse(2*time.Second + topicDiscovery)
		if out.total() != 1 {
			t.Errorf("results: %v, want one window with one record", out.Values())
		}
	})
}

func TestStalledEventTimeNamesItsCause(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, clicks *topic, rules ...watermark.Strategy[time.Time]) (*virtualJob, perSecond) {
		out, quiet := newPerSecond(), &topic{}
		clicks.put(0)
		quiet.put(0)
		job := startVirtual(t, 2, func(j *stream.Job) {
			out.count(stream.Union(stream.From(j, "clicks", clicks, inOrder()), stream.From(j, "rules", quiet, rules...)), stream.Intended())
		})
		for range 60 {
			clicks.put(0, time.Now())
			elapse(500 * ms)
		}
		return job, out
	}
	virtualTest(t, "a source without strategy", func(t *testing.T) {
		job, _ := run(t, &topic{})
		job.wantWarning("event time stands still", "operator=count", `source "rules" (eventtime_test.go:`, "no watermark strategy")
		if p := job.Status().Problems; len(p) != 1 || p[0].Kind != embedded.EventTimeStalled || len(job.warnings()) != 1 {
			t.Errorf("problems: %+v; warnings: %q", p, job.warnings())
		}
	})
	virtualTest(t, "a quiet split", func(t *testing.T) {
		clicks := &topic{}
		clicks.put(1)
		job, _ := run(t, clicks, watermark.NoEventTime[time.Time]())
		job.wantWarning("event time stands still", `split "p1" of source "clicks"`, "Idle")
		clicks.put(1, time.Now())
		elapse(2 * time.Second)
		if len(job.Status().Problems) != 0 {
			t.Errorf("problems after the split has caught up: %+v", job.Status().Problems)
		}
	})
	virtualTest(t, "none with NoEventTime", func(t *testing.T) {
		job, out := run(t, &topic{}, watermark.NoEventTime[time.Time]())
		if out.total() != 58 || len(job.warnings()) > 0 {
			t.Errorf("%d records are counted, want 58; warnings: %q", out.total(), job.warnings())
		}
	})
}

func TestLateRecordsForASideOutputAreDroppedOnlyWithoutConsumer(t *testing.T) {
	t.Parallel()
	for consumed, want := range map[bool]int64{true: 0, false: 1} {
		virtualTest(t, fmt.Sprint("consumed=", consumed), func(t *testing.T) {
			tp, tag := &topic{}, stream.NewTag[time.Time]("late")
			tp.put(0, time.Now())
			job := startVirtual(t, 1, func(j *stream.Job) {
				keyed := stream.KeyBy(stream.From(j, "in", tp, inOrder()), func(time.Time) int { return 0 })
				counts := stream.Aggregate(keyed, "count", window.Tumbling(time.Second), agg.Count[time.Time](),
					func(_ int, _ window.Span, n int64) int64 { return n }, stream.LateTo(tag))
				stream.To(counts, "out", connector.Discard[int64]())
				if consumed {
					stream.To(stream.SideOutput(counts, tag), "late", connector.Discard[time.Time]())
				}
			})
			elapse(time.Second)
			tp.put(0, time.Now().Add(-time.Hour))
			elapse(time.Second)
			if got := job.Status().RecordsLate; got != want || int64(len(job.warnings())) != want {
				t.Errorf("%d dropped, want %d; warnings: %q", got, want, job.warnings())
			}
		})
	}
}

// rearming sets a timer at its record's time, and again step later each time it fires.
type rearming struct {
	timers state.Timers
	step   time.Duration
	// left is how often the timer is set again; it is endless if negative.
	left int
}

func (f *rearming) Process(_ *stream.Ctx[int, int], at time.Time) error { f.timers.Set(at); return nil }

func (f *rearming) OnTimer(_ *stream.Ctx[int, int], at time.Time) error {
	if f.left != 0 {
		f.left--
		f.timers.Set(at.Add(f.step))
	}
	return nil
}

func TestTimerThatSetsItselfAgain(t *testing.T) {
	t.Parallel()
	limit := []stream.Option{stream.TimerLimit(100)}
	for name, c := range map[string]struct {
		step    time.Duration
		left    int
		lastAt  int64
		opts    []stream.Option
		failure string
	}{
		"for ever, by default":            {time.Second, -1, 0, nil, "after the end of the input"},
		"up to the limit":                 {time.Second, 100, 0, limit, ""},
		"beyond the limit":                {time.Second, 101, 0, limit, "more than 100"},
		"within the times of the records": {time.Second, 5000, 5000, limit, ""},
		"for the same time":               {0, -1, 5000, limit, "keeps setting itself again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := launch(t, t.TempDir(), local.Options{RuntimeMode: stream.Batch, StateBackend: local.Heap}, func(j *stream.Job) {
				in := stream.FromSlice(j, "in", []time.Time{time.Unix(0, 0), time.Unix(c.lastAt, 0)}, inOrder())
				stream.To(stream.Process(stream.KeyBy(in, func(time.Time) int { return 7 }), "ticks", func(r *state.Registry) *rearming {
					return &rearming{timers: state.EventTimers(r), step: c.step, left: c.left}
				}, c.opts...), "out", connector.Discard[int]())
			}).result()
			if c.failure != "" {
				expect.Error(t, err, `operator "ticks"`, "key 7", c.failure, "stream.TimerLimit")
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}
