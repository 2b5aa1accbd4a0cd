package operators

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func (r rec) isRequest() bool { return r.Text == "forget" }
func (r rec) isEven() bool    { return r.N%2 == 0 }
func (r rec) isOdd() bool     { return r.N%2 == 1 }

// forgetter adds an operator whose results begin with their key and a space.
type forgetter func(in recs, opts ...stream.Option) texts

func keyedText(key string, result ...any) string { return fmt.Sprint(key, " ", result) }

func numbers(records []rec) (ns []int64) {
	for _, v := range records {
		ns = append(ns, v.N)
	}
	slices.Sort(ns)
	return ns
}

func sumIn(w window.Assigner, own ...stream.Option) forgetter {
	return func(in recs, opts ...stream.Option) texts {
		result := func(key string, w window.Span, n int64) string { return keyedText(key, w, n) }
		return stream.Aggregate(byKey(in), "op", w, agg.Sum(rec.n), result, slices.Concat(own, opts)...)
	}
}

func recordsIn(w window.Assigner, own ...stream.Option) forgetter {
	return func(in recs, opts ...stream.Option) texts {
		return stream.Apply(byKey(in), "op", w, func(key string, w window.Span, all []rec, emit func(string)) error {
			emit(keyedText(key, w, numbers(all)))
			return nil
		}, slices.Concat(own, opts)...)
	}
}

func dedupeWith(own ...stream.Option) forgetter {
	return func(in recs, opts ...stream.Option) texts {
		passed := stream.Dedupe(byKey(in), "op", 25*ms, slices.Concat(own, opts)...)
		others := stream.Filter(passed, func(v rec) bool { return !v.isRequest() })
		return stream.Map(others, func(v rec) string { return keyedText(v.Key, v.N) })
	}
}

func forgetters() map[string]forgetter {
	late, tumbling := stream.AllowedLateness(15*ms), window.Tumbling(20*ms)
	retract := stream.Retract(func(result string) string { return result + " retracted" })
	overlapping := func(v rec, at time.Time) (start, end time.Time) {
		start = at.Truncate(10 * ms)
		return start, start.Add(millis(10 + v.Ref))
	}
	return map[string]forgetter{
		"tumbling":           sumIn(tumbling),
		"sliding":            sumIn(window.Sliding(40*ms, 2*ms), late),
		"sessions":           sumIn(window.Session(6*ms), late, retract),
		"count":              sumIn(window.SlidingCount(4, 2)),
		"empty windows":      sumIn(tumbling, stream.EmitEmptyWindows(60*ms)),
		"latest":             sumIn(tumbling, late, stream.LatestBy(rec.ref)),
		"trigger":            sumIn(tumbling, late, stream.Trigger(window.EarlyEventTime(5*ms))),
		"records":            recordsIn(window.Sliding(40*ms, 20*ms), late),
		"batches":            recordsIn(window.Global(), stream.Trigger(window.BatchTrigger(5, time.Hour))),
		"function":           sumIn(window.By(overlapping), late),
		"dedupe":             dedupeWith(),
		"dedupe, event time": dedupeWith(stream.DedupeInEventTime()),
		"co-group": func(in recs, opts ...stream.Option) texts {
			inputs := stream.Connect(byKey(stream.Filter(in, rec.isEven)), byKey(stream.Filter(in, rec.isOdd)))
			return stream.CoGroup(inputs, "op", tumbling, func(key string, w window.Span, a, b []rec, emit func(string)) error {
				emit(keyedText(key, w, numbers(a), numbers(b)))
				return nil
			}, opts...)
		},
		"reduce": func(in recs, opts ...stream.Option) texts {
			sums := stream.Reduce(byKey(in), "op", func(a, b rec) rec { return rec{Key: a.Key, N: a.N + b.N} }, opts...)
			return stream.Map(sums, func(v rec) string { return keyedText(v.Key, v.N) })
		},
		"running aggregate": func(in recs, opts ...stream.Option) texts {
			result := func(key string, n int64) string { return keyedText(key, n) }
			return stream.RunningAggregate(byKey(in), "op", agg.Sum(rec.n), result, opts...)
		},
		"running top": func(in recs, opts ...stream.Option) texts {
			result := func(key string, top []rec) string { return keyedText(key, numbers(top)) }
			return stream.RunningTop(byKey(in), "op", 3, rec.score, result, opts...)
		},
		"pattern": func(in recs, opts ...stream.Option) texts {
			p := pattern.Begin("a", rec.isEven).AtLeast(2).FollowedBy("b", rec.isOdd).Within(30 * ms)
			return stream.Match(byKey(in), "op", p, func(key string, m pattern.Match[rec]) string {
				return keyedText(key, m.First("a").N, len(m.Records), m.First("b").N)
			}, opts...)
		},
	}
}

// generations gives the records of a key a new key after each request.
type generations map[string]int

func (g generations) current(key string) string { return fmt.Sprint(key, "#", g[key]) }

// keep returns the results of the current generations, under their original keys.
func (g generations) keep(results []string) (kept []string) {
	for _, r := range results {
		renamed, rest, _ := strings.Cut(r, " ")
		if key, _, _ := strings.Cut(renamed, "#"); renamed == g.current(key) {
			kept = append(kept, key+" "+rest)
		}
	}
	return kept
}

func TestForgottenKeyIsLikeANewKey(t *testing.T) {
	for name, op := range forgetters() {
		t.Run(name, func(t *testing.T) {
			delay := map[string]int64{"sessions": 1}[name]
			forSeeds(t, 3, func(t *testing.T, seed uint64) { compareWithNewJobs(t, rand.New(rand.NewPCG(seed, 5)), op, delay) })
		})
	}
}

// compareWithNewJobs compares an operator with a job for each key. A request advances that job to just before its time,
// and replaces it with a new one. delay is how far the event time of the operator is behind that of its input.
func compareWithNewJobs(t *testing.T, rng *rand.Rand, op forgetter, delay int64) {
	options := []streamtest.Option{streamtest.Timestamps(rec.time), streamtest.MaxParallelism(8)}
	h := streamtest.New(t, func(in recs) texts { return op(in, stream.ForgetWhen(rec.isRequest)) }, options...)
	watermark := int64(-1000)
	h.Watermark(at(watermark))
	newModel := func() *streamtest.Harness[rec, string] {
		m := streamtest.New(t, func(in recs) texts { return op(in) }, options...)
		m.Watermark(at(watermark))
		return m
	}
	models := []*streamtest.Harness[rec, string]{newModel(), newModel(), newModel()}
	for step := range int64(400) {
		key := rng.IntN(len(models))
		v := rec{Key: fmt.Sprint("k", key), Ref: rng.Int64N(4), N: step, At: step - rng.Int64N(14)}
		var want []string
		switch k := rng.IntN(100); {
		case k < 5:
			v.Text, v.At = "forget", v.At+30-rng.Int64N(60)
			h.Push(v)
			models[key].Watermark(at(max(watermark, v.At-1+delay)))
			want, models[key] = models[key].Take(), newModel()
		case k < 88:
			h.Push(v)
			models[key].Push(v)
		case k < 98:
			watermark = step - 10
			h.Watermark(at(watermark))
			for _, m := range models {
				m.Watermark(at(watermark))
			}
		default:
			backend := []stream.StateBackend{stream.Heap, stream.LSM}[rng.IntN(2)]
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+rng.IntN(3)), streamtest.Backend(backend))
		}
		for _, m := range models {
			want = append(want, m.Take()...)
		}
		equal(t, fmt.Sprint("the results of step ", step), sorted(h.Take()), sorted(want)...)
	}
	for key := range models {
		h.Push(rec{Key: fmt.Sprint("k", key), Text: "forget", At: watermark})
	}
	h.End()
	h.Expect()
	if n := h.Counter("recordsInReopenedWindows"); n != 0 {
		t.Errorf("%d records count as reopening a window, because another key was forgotten", n)
	}
}

// A real job aggregates before the shuffle, stores windows and waiting records by time, and has requests in the middle
// of its batches.
func TestForgetInAJobThroughACrash(t *testing.T) {
	in := disorderedRecords(7, 3000, 20)
	renamed, generation := slices.Clone(in), generations{}
	for i := range in {
		if i%97 == 0 {
			in[i].Text, in[i].At = "forget", 0
			generation[in[i].Key]++
		}
		renamed[i].Key = generation.current(in[i].Key)
	}
	renamed = slices.DeleteFunc(renamed, func(v rec) bool { return v.N%97 == 0 })
	// Without watermarks, and with requests that precede all records in time, only the last generation has results.
	items := func(records []rec) (items []jobtest.Item[rec]) {
		for _, v := range records {
			items = append(items, jobtest.R(v, v.At))
		}
		return items
	}
	pipeline := func(opts ...stream.Option) func(recs) texts {
		return func(s recs) texts {
			sums := stream.Aggregate(byKey(s), "window", window.Tumbling(time.Second), agg.Sum(rec.n),
				func(key string, w window.Span, n int64) string { return keyedText(key, w, n) }, opts...)
			p := pattern.Begin("a", rec.isEven).Next("b", rec.isOdd).Within(200 * ms)
			matches := stream.Match(byKey(s), "match", p,
				func(key string, m pattern.Match[rec]) string { return keyedText(key, m.First("a").N, m.First("b").N) }, opts...)
			return stream.Union(sums, matches)
		}
	}
	want := generation.keep(runWithACrash(t, stream.Heap, items(renamed), pipeline()))
	if len(want) < 100 {
		t.Fatalf("the model has only %d results", len(want))
	}
	onBothBackends(t, func(t *testing.T, backend stream.StateBackend) {
		got := runWithACrash(t, backend, items(in), pipeline(stream.ForgetWhen(rec.isRequest)))
		equal(t, "results", sorted(got), sorted(want)...)
	})
}

func TestOnlyDedupePassesARequestOn(t *testing.T) {
	forget := stream.ForgetWhen(rec.isRequest)
	h := streamtest.New(t, func(in recs) recs {
		unique := stream.Dedupe(byKey(in), "dedupe", ms, stream.DedupeInEventTime(), forget)
		return stream.Reduce(byKey(unique), "op", func(a, b rec) rec { return rec{Key: a.Key, N: a.N + b.N} }, forget)
	}, streamtest.Timestamps(rec.time))
	first, again := rec{Key: "a", N: 1, At: 100}, rec{Key: "a", N: 2, At: 100}
	h.Push(first, rec{Key: "a", Text: "forget", At: 100}, again)
	h.Expect(first, again)
	if n := h.Counter("forgetRequests"); n != 1 {
		t.Errorf("forgetRequests is %d, want 1", n)
	}
}

func TestFunctionsOfADivertingOperatorNeverSeeARequest(t *testing.T) {
	failures := stream.NewTag[stream.Failure[rec]]("failures")
	isRequest := func(v rec) bool { return 1/(v.N+1) == 1 } // It panics for -1, and is true for 0.
	h := streamtest.New(t, func(in recs) texts {
		sum := agg.Sum(func(v rec) int64 { return 6 / v.N })
		result := func(key string, _ window.Span, n int64) string { return keyedText(key, n) }
		out := stream.Aggregate(byKey(in), "op", window.Tumbling(time.Second), sum, result, stream.ForgetWhen(isRequest), stream.FailuresTo(failures))
		failed := stream.Map(stream.SideOutput(out, failures), func(f stream.Failure[rec]) string { return keyedText("failed", f.Record.N) })
		return stream.Union(out, failed)
	}, streamtest.Timestamps(rec.time))
	h.Push(rec{Key: "a", N: 1}, rec{Key: "a", N: 0}, rec{Key: "a", N: -1}, rec{Key: "a", N: 2})
	h.End()
	h.Expect("failed [-1]", "a [3]")
}

func TestMistakesOfForgetWhen(t *testing.T) {
	sum := func(_ window.Span, n int64) string { return fmt.Sprint(n) }
	for want, op := range map[string]func(recs) texts{
		"but the records have the type": func(in recs) texts {
			return sumIn(window.Count(2))(in, stream.ForgetWhen(func(string) bool { return true }))
		},
		"the function of ForgetWhen is nil": func(in recs) texts { return dedupeWith()(in, stream.ForgetWhen[rec](nil)) },
		"needs a stream with keys": func(in recs) texts {
			return stream.AggregateAll(in, "op", window.Count(2), agg.Sum(rec.n), sum, stream.ForgetWhen(rec.isRequest))
		},
		"does not apply to this": func(in recs) texts {
			return stream.Process(byKey(in), "op", newHoarder, stream.ForgetWhen(rec.isRequest))
		},
	} {
		j := stream.NewJob("test")
		stream.Print(op(stream.FromSlice(j, "in", []rec{})), "out")
		if _, err := j.Build(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q in it", err, want)
		}
	}
}

// hoarder has each kind of keyed state.
type hoarder struct {
	value            state.Value[string]
	list             state.List[int64]
	entries          state.Map[int64, string]
	sum              state.Aggregating[rec, int64, int64]
	event, wallClock state.Timers
}

func newHoarder(r *state.Registry) *hoarder {
	return &hoarder{
		state.ValueIn[string](r, "value", state.TTL(24*time.Hour)), state.ListIn[int64](r, "list"), state.MapIn[int64, string](r, "entries"),
		state.AggregatingIn(r, "sum", agg.Sum(rec.n)), state.EventTimers(r), state.ProcessingTimers(r),
	}
}

func (f *hoarder) Process(ctx *stream.Ctx[string, string], v rec) error {
	if !v.isRequest() {
		later := ctx.ProcessingTime().Add(time.Minute + millis(v.N))
		return errors.Join(f.value.Set(v.Text), f.list.Add(v.N), f.entries.Put(v.N, v.Text), f.sum.Add(v),
			f.event.SetMillis(v.At), f.wallClock.Set(later))
	}
	for range f.list.All() {
		for range f.entries.All() {
			ctx.Emit("forgot " + ctx.Key()) // Forget ends both iterations, so this happens once.
			if err := ctx.Forget(); err != nil {
				return err
			}
		}
	}
	return errors.Join(f.list.Err(), f.entries.Err())
}

func (f *hoarder) OnTimer(ctx *stream.Ctx[string, string], _ time.Time) error {
	ctx.Emit("timer of " + ctx.Key())
	return ctx.Forget()
}

func TestFunctionForgetsItsKey(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend stream.StateBackend) {
		h := streamtest.Process(t, rec.key, newHoarder, streamtest.Backend(backend), streamtest.Timestamps(rec.time))
		expectOnly := func(want ...string) {
			t.Helper()
			for _, name := range []string{"value", "list", "entries", "sum"} {
				equal(t, "the keys of "+name, sorted(streamtest.Keys[string](h, name)), want...)
			}
		}
		var records []rec
		for i := range int64(2000) {
			records = append(records, rec{Key: []string{"a", "b"}[i%2], N: i, Text: strings.Repeat("x", 50), At: 5000 - i})
		}
		h.Push(records...)
		before := h.Snapshot()
		for range 2 { // The second time, the state comes from the snapshot.
			expectOnly("a", "b")
			h.Push(rec{Key: "a", Text: "forget"})
			h.Expect("forgot a")
			expectOnly("b")
			h.Restore(before)
		}
		h.Push(rec{Key: "a", Text: "forget"})
		h.Expect("forgot a")
		h.Rescale(2)
		h.Watermark(at(9000))
		h.AdvanceClock(time.Hour)
		h.Expect("timer of b")
		expectOnly()
	})
}

// windowCounter numbers the windows of a key, and starts again after two.
type windowCounter struct{ seen state.Value[int64] }

func (f *windowCounter) ProcessWindow(ctx *stream.Ctx[string, string], _ window.Firing, sum int64) error {
	seen, err := f.seen.Get()
	ctx.Emit(keyedText(ctx.Key(), seen, sum))
	if seen == 1 {
		return errors.Join(err, ctx.Forget())
	}
	return errors.Join(err, f.seen.Set(seen+1))
}

func TestWindowFunctionForgetsOnlyItsOwnState(t *testing.T) {
	h := streamtest.New(t, func(in recs) texts {
		newCounter := func(r *state.Registry) *windowCounter { return &windowCounter{state.ValueIn[int64](r, "seen")} }
		return stream.ProcessWindow(byKey(in), "op", window.Tumbling(10*ms), agg.Sum(rec.n), newCounter, stream.ForgetWhen(rec.isRequest))
	}, streamtest.Timestamps(rec.time))
	h.Push(rec{Key: "a", N: 1, At: 0}, rec{Key: "a", N: 2, At: 10}, rec{Key: "a", N: 3, At: 20}, rec{Key: "a", N: 4, At: 30})
	h.Watermark(at(29))
	h.Expect("a [0 1]", "a [1 2]", "a [0 3]")
	h.Push(rec{Key: "a", Text: "forget"}, rec{Key: "a", N: 5, At: 31})
	h.End()
	h.Expect("a [0 5]")
}
