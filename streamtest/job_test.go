//go:build long

package streamtest_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func numbered(in stream.Stream[string]) stream.Stream[string] {
	return stream.Process(stream.KeyBy(in, initial), "number", newNumberer)
}

func perTenSeconds(in stream.Stream[string]) stream.Stream[string] {
	return stream.Aggregate(stream.KeyBy(in, initial), "count", window.Tumbling(10*time.Second), agg.Count[string](),
		func(key string, w window.Span, n int64) string { return fmt.Sprint(key, w.StartTime().Unix(), ":", n) })
}

// fed starts a pipeline on a new source.
func fed(t testing.TB, pipeline func(stream.Stream[string]) stream.Stream[string], opts ...streamtest.SharedOption) (*streamtest.Source[string], *streamtest.Job[string]) {
	in := streamtest.NewSource[string](t)
	return in, streamtest.Start(t, func(j *stream.Job) stream.Stream[string] { return pipeline(in.Stream(j, "words")) }, opts...)
}

func mustHold(t *testing.T, got []string, want ...string) {
	t.Helper()
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the whole output is %v, want %v", got, want)
	}
}

func TestAFedJobCrashesStopsAndRestores(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.SharedOption) {
		in, job := fed(t, numbered, backend, streamtest.Parallelism(2))
		in.Push("a", "b")
		job.Expect("b1", "a1")
		job.Crash() // without a checkpoint
		job.Restore()
		job.Expect("a1", "b1")
		in.Push("a")
		job.Checkpoint()
		in.Push("a")
		job.Expect("a2")
		job.Expect("a3")
		in.Push("b") // emitted or not, and never taken
		job.Crash()
		job.Expect()
		in.Push("c")
		job.Restore(streamtest.Parallelism(3))
		job.Expect("a3", "b2", "c1")
		in.Push("c")
		job.Stop()
		job.Expect("c2")
		job.Restore(streamtest.Backend(stream.Heap))
		job.Checkpoint()
		job.Expect()
		in.Push("a")
		in.End()
		mustHold(t, job.Wait(), "a1", "a2", "a3", "a4", "b1", "b2", "c1", "c2")
	})
}

// Random steps must not change the result, which depends on the exact order of records and
// watermarks: a record whose window has fired is dropped.
func TestAFedJobReplaysWatermarksInOrder(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		backend := []stream.StateBackend{stream.Heap, stream.LSM}[seed%2]
		in, job := fed(t, perTenSeconds, streamtest.Backend(backend))
		counts, now := map[string]int{}, int64(20)
		in.Watermark(time.Unix(now, 0))
		for step := range 60 {
			if step == 57 {
				in.End() // the last steps race with the end of the job
			}
			switch n := random.IntN(20); {
			case step >= 57 && n < 10, n == 0:
				job.Crash()
				job.Restore(streamtest.Parallelism(1 + random.IntN(3)))
			case step >= 57 && n < 15, n == 1:
				job.Stop()
				job.Restore(streamtest.Parallelism(1 + random.IntN(3)))
			case step >= 57, n < 4:
				job.Checkpoint()
			case n < 8:
				now += random.Int64N(10)
				in.Watermark(time.Unix(now, 0))
			default:
				key, second := string(rune('a'+random.IntN(3))), now-10+random.Int64N(25)
				in.PushAt(time.Unix(second, 0), key)
				if start := second / 10 * 10; start+10 > now {
					counts[fmt.Sprint(key, start)]++
				}
			}
		}
		var want []string
		for window, n := range counts {
			want = append(want, fmt.Sprint(window, ":", n))
		}
		mustHold(t, job.Wait(), want...)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func TestSeveralGoroutinesFeedTwoSources(t *testing.T) {
	first, second := streamtest.NewSource[string](t), streamtest.NewSource[string](t)
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[string] {
		return numbered(stream.Union(first.Stream(j, "first"), second.Stream(j, "second")))
	}, streamtest.Parallelism(2))
	var pushers sync.WaitGroup
	for _, in := range []*streamtest.Source[string]{first, first, second} {
		pushers.Go(func() {
			for range 10 {
				in.Push(slices.Repeat([]string{"a"}, 200)...)
			}
		})
	}
	job.Checkpoint()
	job.Crash()
	job.Restore()
	pushers.Wait()
	first.End()
	job.Checkpoint()
	job.Crash()
	job.Restore()
	if got := job.Next(6000); got[5999] != "a6000" {
		t.Errorf("the last record is %s", got[5999])
	}
	second.Push("a")
	job.Expect("a6001")
}

func TestASourceWithTheJobsStrategy(t *testing.T) {
	in := streamtest.NewSource[string](t)
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[string] {
		return perTenSeconds(in.Stream(j, "words", watermark.Monotonous(func(s string) time.Time { return time.Unix(int64(len(s)), 0) })))
	})
	in.Push("a", "ab", "b234567890")
	job.Expect("a0:2")
	in.Watermark(time.Unix(60, 0))
	mustContain(t, job.Failure().Error(), "the strategy passed to Source.Stream generates the watermarks")
}

var errBadWord = errors.New("bad word")

// refusing fails at the word "bad" unless fixed is set.
func refusing(fixed *atomic.Bool) func(stream.Stream[string]) stream.Stream[string] {
	return func(in stream.Stream[string]) stream.Stream[string] {
		return numbered(stream.TryMap(in, func(s string) (string, error) {
			if s == "bad" && !fixed.Load() {
				return "", errBadWord
			}
			return s, nil
		}))
	}
}

func TestAFedJobIsRestoredAfterItsFailure(t *testing.T) {
	var fixed atomic.Bool
	in, job := fed(t, refusing(&fixed))
	in.Push("b")
	job.Checkpoint()
	in.Push("b", "bad")
	if err := job.Failure(); !errors.Is(err, errBadWord) {
		t.Errorf("the job failed with %v", err)
	}
	fixed.Store(true)
	job.Restore()
	job.Expect("b1", "b2", "bad3")
}

func TestRestoreNeedsTheSameSource(t *testing.T) {
	in := streamtest.NewSource[string](t)
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[string] { return in.Stream(j, "words") })
	in.Push("a")
	job.Stop()
	in = streamtest.NewSource[string](t)
	job.Restore()
	mustContain(t, job.Failure().Error(), "the snapshot is after 1 records and 0 watermarks, but the source has only 0 and 0")
}

func TestAFedJobExplainsWhyATestFails(t *testing.T) {
	type (
		source = *streamtest.Source[string]
		job    = *streamtest.Job[string]
	)
	second := func(n int64) time.Time { return time.Unix(n, 0) }
	for name, c := range map[string]struct {
		steps func(source, job)
		says  []string
	}{
		"no output": {func(in source, j job) {
			in.PushAt(second(1), "a")
			in.PushAt(second(11), "a")
			in.Watermark(second(10))
			j.SetTimeout(5 * time.Second)
			j.Next(2)
		}, []string{"5s have passed, and only 1 of 2 records have arrived: [a0:1]", `source "words" has read 2 of 2 records and 1 of 1 watermarks`,
			"1 out, watermark 1970-01-01T00:00:10"}},
		"no watermark":     {func(in source, j job) { in.PushAt(second(1), "a"); j.Next(1) }, []string{"0 out, no watermark"}},
		"other output":     {func(in source, j job) { in.PushAt(second(1), "a"); in.End(); j.Expect("b0:1") }, []string{"missing [b0:1]", "unexpected [a0:1]"}},
		"extra output":     {func(in source, j job) { in.PushAt(second(1), "a"); in.End(); j.Wait(); j.Expect() }, []string{"unexpected [a0:1]"}},
		"finished":         {func(in source, j job) { in.End(); j.Next(1) }, []string{"the job has finished, and only 0 of 1"}},
		"down":             {func(_ source, j job) { j.Crash(); j.Next(1) }, []string{"the job is not running, and only 0 of 1"}},
		"failed":           {func(in source, j job) { in.Push("a"); j.Next(1) }, []string{`the job failed: operator "count"`}},
		"failed snapshot":  {func(in source, j job) { in.Push("a"); j.Checkpoint() }, []string{`the job failed: operator "count"`}},
		"failed stop":      {func(in source, j job) { in.Push("a"); j.Stop() }, []string{`the job failed: operator "count"`}},
		"failed unnoticed": {func(in source, _ job) { in.Push("a"); synctest.Wait() }, []string{`the job failed: operator "count"`}},
		"no failure":       {func(in source, j job) { in.End(); _ = j.Failure() }, []string{"finished without an error"}},
		"no end":           {func(_ source, j job) { j.Wait() }, []string{"needs End on each Source", "after 30s"}},
		"restore running":  {func(_ source, j job) { j.Restore() }, []string{"call Crash or Stop first"}},
		"stop twice":       {func(_ source, j job) { j.Stop(); j.Stop() }, []string{"Stop: the job is not running; call Restore first"}},
		"nil option":       {func(_ source, j job) { j.Stop(); j.Restore(nil) }, []string{"option 1 is nil"}},
		"push after end":   {func(in source, _ job) { in.End(); in.Push("a") }, []string{"Push after End"}},
		"backward":         {func(in source, _ job) { in.Watermark(second(2)); in.Watermark(second(1)) }, []string{"cannot go backward"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mustContain(t, failing(t, func(t testing.TB) { c.steps(fed(t, perTenSeconds)) }), c.says...)
			})
		})
	}
}
