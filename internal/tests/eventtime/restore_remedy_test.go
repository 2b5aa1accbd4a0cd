//go:build long

package eventtime

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// The tests of this file apply a remedy from the manual or from a message to the job that has the problem.

type pipeline = func(*stream.Job) stream.Stream[int64]

func noRestarts() runner.Option { return runner.WithOption("restart-strategy.type", "none") }

// windowed emits the result of an aggregator for each window.
func windowed(s stream.Stream[int64], w window.Assigner, a agg.Aggregator[int64, int64, int64], opts ...stream.Option) stream.Stream[int64] {
	return stream.Aggregate(stream.KeyBy(s, oneKey), "windows", w, a, func(_ int64, _ window.Span, n int64) int64 { return n }, opts...)
}

// sums returns the job that adds up the windows of the topic a.
func (f *fixture) sums(strategy watermark.Strategy[int64], w window.Assigner, opts ...stream.Option) pipeline {
	return func(j *stream.Job) stream.Stream[int64] {
		return windowed(f.from(j, "a", f.topic("a"), strategy), w, agg.Sum(same), opts...)
	}
}

func (f *fixture) drain(h *runner.Handle) (savepoint string) {
	f.Helper()
	savepoint, err := h.DrainWithSavepoint(f.ctx, f.TempDir())
	f.must(err)
	return savepoint
}

func (f *fixture) save(h *runner.Handle) (savepoint string) {
	f.Helper()
	savepoint, err := h.Savepoint(f.ctx, f.TempDir())
	f.must(err)
	return savepoint
}

func TestFollowWallClockReplacesIdleAtARestart(t *testing.T) {
	f := newFixture(t, 1)
	second := window.Tumbling(time.Second)
	f.put("a", 0, 1, 2)
	f.runUntil(f.start(1, f.sums(inOrder.Idle(time.Second), second)), 2, 1)
	f.start(16, f.sums(inOrder.FollowWallClock(time.Second), second))
	f.want(1, 2)
}

func TestRewindWithALargerBoundRecoversLateRecords(t *testing.T) {
	f := newFixture(t, 1)
	second := window.Tumbling(time.Second)
	f.put("a", 0, 10)
	h := f.start(1, f.sums(inOrder, second))
	f.settle(h, 1)
	early := f.save(h)
	f.put("a", 0, 100)
	f.want(10)
	f.put("a", 0, 90)
	f.runUntil(h, 3, 10)

	tolerant := f.sums(watermark.Bounded(20*time.Second, timeOf), second)
	f.put("a", 0, 200)
	f.runUntil(f.start(2, tolerant), 4, 10, 100) // A restart alone does not read 90 again.
	f.start(16, tolerant, runner.WithRestore(early), runner.WithRewind())
	f.want(10, 100, 10, 90, 100)
}

func TestOnlyARewindClosesAWindowThatIsAlreadyReopened(t *testing.T) {
	f := newFixture(t, 1)
	tenSeconds := window.Tumbling(10 * time.Second)
	both := func(opts ...stream.Option) pipeline {
		return func(j *stream.Job) stream.Stream[int64] {
			in := stream.Union(f.from(j, "a", f.topic("a"), inOrder), f.from(j, "b", f.topic("b"), inOrder))
			return windowed(in, tenSeconds, agg.Sum(same), opts...)
		}
	}
	f.put("a", 0, 1, 2, 100)
	h := f.start(1, f.sums(inOrder, tenSeconds))
	f.want(3)
	early := f.save(h)
	f.must(h.Stop(f.ctx))

	f.put("b", 0, 5)
	f.runUntil(f.start(2, both(), runner.WithOption(snapshot.DiscardEventTimeKey, "backfill")), 4, 3)

	f.put("a", 0, 200)
	f.put("b", 0, 200)
	f.runUntil(f.start(2, both()), 6, 3, 5, 100)
	f.start(16, both(), runner.WithRestore(early), runner.WithRewind())
	f.want(3, 5, 100, 100)
}

func TestEmitPartialAtEndIsAddedAtARestore(t *testing.T) {
	for name, c := range map[string]struct {
		windows func(...window.Option) window.Assigner
		before  []int64
		partial int64
	}{
		"count":         {func(o ...window.Option) window.Assigner { return window.Count(3, o...) }, []int64{6}, 54},
		"sliding count": {func(o ...window.Option) window.Assigner { return window.SlidingCount(3, 2, o...) }, []int64{3, 9}, 54},
	} {
		for _, end := range []string{"suspend", "drain"} {
			t.Run(name+"/"+end, func(t *testing.T) {
				f := newFixture(t, 1)
				f.put("a", 0, 1, 2, 3, 4, 50)
				h := f.start(1, f.sums(inOrder, c.windows()))
				f.settle(h, 5)
				var opts []runner.Option
				if end == "drain" {
					opts = append(opts, runner.WithRestore(f.drain(h)), runner.WithOption("state.backend.type", "lsm"))
				} else {
					f.must(h.Stop(f.ctx))
				}
				f.want(c.before...)

				f.drain(f.start(16, f.sums(inOrder, c.windows(window.EmitPartialAtEnd())), opts...))
				f.want(append(c.before, c.partial)...)
				if at := f.out.Records()[len(c.before)].Time; at < 50_000 {
					t.Errorf("the result has the event time %d, which is before its last record", at)
				}
			})
		}
	}
}

func TestAnotherTriggerNeedsAFreshStart(t *testing.T) {
	f := newFixture(t, 1)
	with := func(trigger window.Trigger) pipeline {
		return f.sums(inOrder, window.Tumbling(time.Second), stream.Trigger(trigger))
	}
	var log logText
	f.put("a", 0, 1, 2, 2, 2)
	h := f.start(1, with(window.CountTrigger(3)), log.option())
	f.settle(h, 4)
	drained := f.drain(h)
	log.want(t, "such as window.EarlyProcessingTime, and start with --fresh", true)

	advised := with(window.EarlyProcessingTime(1000 * time.Hour))
	expect.Error(t, f.start(1, advised, runner.WithRestore(drained)).Wait(), "the windows and the trigger of an operator cannot change")
	f.start(16, advised, runner.WithFresh())
	f.want(6, 1)
}

// storedSum is the accumulator of agg.Sum, as the old type of a migration.
type storedSum int64

func TestMigrationRepairsAnOverflow(t *testing.T) {
	second := window.Tumbling(time.Second)
	huge := func(int64) int64 { return 1 << 62 }
	wrapping := func(in stream.Stream[int64], opts ...stream.Option) stream.Stream[int64] {
		return windowed(in, second, agg.SumWrapping(huge), opts...)
	}
	for want, repaired := range map[int64]func(stream.Stream[int64]) stream.Stream[int64]{
		math.MinInt64: func(in stream.Stream[int64]) stream.Stream[int64] {
			return wrapping(in, stream.MigrateAccumulator(func(n storedSum) (int64, error) { return int64(n), nil }))
		},
		2: func(in stream.Stream[int64]) stream.Stream[int64] {
			return stream.Aggregate(stream.KeyBy(in, oneKey), "windows", second, agg.SumFloat(huge),
				func(_ int64, _ window.Span, sum float64) int64 { return int64(sum / (1 << 62)) },
				stream.MigrateAccumulator(func(n int64) (agg.Mean, error) { return agg.Mean{Sum: float64(n), N: 1}, nil }))
		},
	} {
		t.Run(fmt.Sprint(want), func(t *testing.T) {
			f := newFixture(t, 1)
			read := func(j *stream.Job) stream.Stream[int64] { return f.from(j, "a", f.topic("a"), inOrder) }
			f.put("a", 0, 1)
			h := f.start(1, func(j *stream.Job) stream.Stream[int64] { return windowed(read(j), second, agg.Sum(huge)) }, noRestarts())
			f.settle(h, 1)
			f.put("a", 0, 1, 2)
			expect.Error(t, h.Wait(), "aggregate overflow")

			h = f.start(1, func(j *stream.Job) stream.Stream[int64] { return wrapping(read(j)) })
			expect.Error(t, h.Wait(), "stream.MigrateAccumulator")
			f.start(16, func(j *stream.Job) stream.Stream[int64] { return repaired(read(j)) })
			f.want(want)
		})
	}
}

func TestSkipStrategyNeedsAFreshStartAndWithinDoesNot(t *testing.T) {
	f := newFixture(t, 1)
	run := pattern.Begin("run", func(n int64) bool { return n < 100 }).OneOrMore().Consecutive().FollowedBy("end", func(n int64) bool { return n == 100 })
	firstOf := func(p pattern.Pattern[int64]) pipeline {
		return func(j *stream.Job) stream.Stream[int64] {
			return stream.Match(stream.KeyBy(f.from(j, "a", f.topic("a"), inOrder), oneKey), "match", p,
				func(_ int64, m pattern.Match[int64]) int64 { return m.First("run") }, stream.MaxPartialMatches(12))
		}
	}
	f.put("a", 0, 1, 10, 20)
	h := f.start(1, firstOf(run), noRestarts())
	f.settle(h, 3)
	f.put("a", 0, 30, 40, 50, 60, 70, 80, 90, 100, 101)
	expect.Error(t, h.Wait(), "sooner with Within", "a skip strategy needs a start with --fresh")

	expect.Error(t, f.start(1, firstOf(run.SkipPastLast())).Wait(), "the pattern has changed")
	h = f.start(16, firstOf(run.Within(15*time.Second)))
	f.want(90)
	f.must(h.Stop(f.ctx))
	f.start(2, firstOf(run.SkipPastLast()), runner.WithFresh())
	f.want(90, 1)
}

// anotherID is how a message advises to read a source from its start position again.
const anotherID = "give the source another id and start with --allow-non-restored-state"

func (f *fixture) secondsOf(id string, opts ...kafka.SourceOption) pipeline {
	return func(j *stream.Job) stream.Stream[int64] {
		return seconds(f.from(j, id, f.topic("a", opts...), inOrder))
	}
}

func TestSourceWithAnotherIDReadsARecreatedTopic(t *testing.T) {
	f := newFixture(t, 1)
	f.put("a", 0, 1, 2)
	f.runUntil(f.start(1, f.secondsOf("a")), 2, 1)
	_, err := kadm.NewClient(f.client).DeleteTopic(f.ctx, "a")
	f.must(err)
	f.broker.CreateTopic("a", 1)
	f.client.PurgeTopicsFromClient("a")
	f.put("a", 0, 3, 4)
	expect.Error(t, f.start(1, f.secondsOf("a")).Wait(), "was deleted and recreated", anotherID)
	f.start(16, f.secondsOf("other"), runner.WithAllowNonRestoredState())
	f.want(1, 2, 3)
}

func TestSourceWithAnotherIDBeginsAtAChangedPosition(t *testing.T) {
	f := newFixture(t, 1)
	f.put("a", 0, 1, 2, 30)
	f.runUntil(f.start(1, f.secondsOf("a", startAtOffset(2))), 1)

	var log logText
	f.put("a", 0, 40)
	f.runUntil(f.start(1, f.secondsOf("a"), log.option()), 2, 30)
	log.want(t, anotherID, true)
	log.want(t, snapshot.DiscardEventTimeKey, true)

	f.start(16, f.secondsOf("other"), runner.WithAllowNonRestoredState(), runner.WithOption(snapshot.DiscardEventTimeKey, "again"))
	f.want(30, 1, 2, 30)
}

func startAtOffset(offset int64) kafka.SourceOption {
	return kafka.StartAt(kafka.Specific(map[string]map[int32]int64{"a": {0: offset}}))
}

// An offset after the end is what a truncation leaves in a snapshot.
func TestOnMissingOffsetWarnsWhenItGoesBack(t *testing.T) {
	f := newFixture(t, 1)
	var log logText
	f.put("a", 0, 1, 2)
	f.runUntil(f.start(1, f.secondsOf("a", startAtOffset(50), kafka.OnMissingOffset(kafka.GoToEarliest)), log.option()), 2, 1)
	log.want(t, "partition=a[0] offset=50 resumes_at=0", true)
}
