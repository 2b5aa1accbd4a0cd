//go:build long

package async_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type int64s = stream.Stream[int64]

func lastDigit(v int64) int64 { return v % 10 }

func byLastDigit(in int64s) stream.Keyed[int64, int64] { return stream.KeyBy(in, lastDigit) }

func latest(in int64s) int64s {
	return stream.Reduce(byLastDigit(in), "latest", func(_, b int64) int64 { return b })
}

// opaque hides the key of the operator upstream.
func opaque(in int64s) int64s { return stream.Map(latest(in), func(v int64) int64 { return v }) }

func newKeyedHarness(t *testing.T, f function, opts ...stream.Option) *harness {
	return streamtest.New(t, func(in int64s) int64s { return stream.KeyedAsyncMap(byLastDigit(in), "lookup", f, opts...) })
}

func wantOrderOfEachKey(t *testing.T, got, want []int64) {
	t.Helper()
	byKey := func(a, b int64) int { return int(lastDigit(a) - lastDigit(b)) }
	slices.SortStableFunc(got, byKey)
	slices.SortStableFunc(want, byKey)
	equal(t, "results by key", got, want...)
}

func TestOrderedCallsKeepTheOrderOfAKeyAcrossARescale(t *testing.T) {
	for _, upstream := range []func(int64s) int64s{latest, opaque} {
		for parallelism := 1; parallelism <= 3; parallelism++ {
			h := streamtest.New(t, func(in int64s) int64s { return stream.AsyncMap(upstream(in), "lookup", sleeps) })
			h.Push(2000, 1000)
			h.Rescale(parallelism)
			h.AdvanceClock(time.Second)
			h.AdvanceClock(time.Second)
			h.Expect(2000, 1000)
		}
	}
}

func TestRecordThatWaitsForItsKeyTakesNoSlotAndNoTimeout(t *testing.T) {
	h := newKeyedHarness(t, sleeps, stream.AsyncUnordered(), stream.AsyncLimit(2), stream.AsyncTimeout(110*ms))
	h.Push(100, 90, 11)
	h.AdvanceClock(11 * ms)
	h.Expect(11)
	h.AdvanceClock(178 * ms)
	h.Expect(100)
	h.AdvanceClock(ms)
	h.Expect(90)
}

func TestKeyWaitsForACallThatIgnoresItsTimeout(t *testing.T) {
	h := newKeyedHarness(t, func(ctx context.Context, v int64) (int64, error) { return sleeps(context.WithoutCancel(ctx), v) },
		stream.AsyncTimeout(100*ms), stream.AsyncFailuresTo(failed))
	failures := streamtest.Side(h, failed)
	h.Push(1000, 0)
	h.AdvanceClock(999 * ms)
	wantFailure(t, failures, 1000, 1, stream.ErrAsyncTimeout)
	h.Expect()
	h.AdvanceClock(ms)
	h.Expect(0)
}

func TestRestoreWarnsOnlyIfRecordsCanBeOvertaken(t *testing.T) {
	reduceTo := func(result int64) func(int64s) int64s {
		return func(in int64s) int64s {
			key := func(v int64) int64 { return []int64{0, 1, 2, 3, 4, 5, 6, 7}[v%8] }
			return stream.Reduce(stream.KeyBy(in, key), "latest", func(_, _ int64) int64 { return result })
		}
	}
	for name, c := range map[string]struct {
		upstream func(int64s) int64s
		to       int
		opts     []stream.Option
		warns    bool
	}{
		"known keys":          {latest, 3, nil, false},
		"unknown keys":        {opaque, 3, nil, true},
		"merged subtasks":     {opaque, 2, nil, false},
		"same parallelism":    {opaque, 4, nil, false},
		"unordered":           {opaque, 3, []stream.Option{stream.AsyncUnordered()}, false},
		"one consumer":        {stream.ToOne[int64], 3, nil, false},
		"results lose keys":   {reduceTo(0), 8, nil, true},
		"key function panics": {reduceTo(-1), 8, nil, true},
	} {
		virtual(t, name, func(t *testing.T) {
			out := collect.New[int64]()
			job := func(f function) func(*stream.Job) {
				return func(j *stream.Job) {
					stream.To(stream.AsyncMap(c.upstream(numbers(j, 40)), "lookup", f, c.opts...), "out", out)
				}
			}
			r := start(t, local.Options{Parallelism: 4}, job(until(nil)))
			path, err := r.StopWithSavepoint(t.Context(), t.TempDir())
			if err := errors.Join(err, r.wait()); err != nil {
				t.Fatal(err)
			}
			r = start(t, restoring(t, path, c.to), job(takes(ms)))
			r.finish()
			if log := r.log.String(); strings.Contains(log, "stream.KeyedAsyncMap") != c.warns || len(out.Values()) != 40 {
				t.Errorf("%d results, with the log %q", len(out.Values()), log)
			}
		})
	}
}

func restoring(t *testing.T, path string, parallelism int) local.Options {
	return local.Options{Parallelism: parallelism, RestorePath: path, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}
}

func TestKeyedFormRestoresAReleasedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := jobtest.NewGate()
		out := collect.New[int64]()
		record := jobtest.R[int64]
		gate.Open()
		start(t, restoring(t, golden.Copy(t, "testdata/queue1", nil), 3), func(j *stream.Job) {
			in := jobtest.Script(j, "in", record(1, 10), record(2, 20), record(3, 30), jobtest.WM[int64](15), jobtest.Hold[int64](gate),
				record(11, 40), record(12, 40), record(13, 40))
			stream.To(stream.KeyedAsyncMap(byLastDigit(in), "lookup", func(ctx context.Context, v int64) (int64, error) {
				return takes(time.Duration(14-v)*time.Second)(ctx, v)
			}), "out", out)
		}).finish()
		wantOrderOfEachKey(t, out.Values(), []int64{1, 2, 3, 11, 12, 13})
	})
}

func TestKeyedFormSurvivesCrashesAndRescaling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := streamtest.Survives(t, func(j *stream.Job) int64s {
			return stream.KeyedAsyncMap(byLastDigit(numbers(j, 400)), "lookup", takes(time.Second), stream.AsyncLimit(4))
		}, streamtest.Parallelism(3), streamtest.AfterCheckpoint(2).Then(1), streamtest.AtRecord(120).Then(4), streamtest.AtRandom(1))
		wantNumbers(t, got, 400)
	})
}
