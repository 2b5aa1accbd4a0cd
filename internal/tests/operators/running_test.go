package operators

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

const ttl = 20 // milliseconds

func byN(a, b rec) int                  { return cmp.Compare(a.N, b.N) }
func topText(key string, top []rec) rec { return rec{Key: key, Text: fmt.Sprint(top)} }

func highest(in recs, opts ...stream.Option) recs {
	return stream.Reduce(byKey(in), "highest", func(a, b rec) rec { return slices.MaxFunc([]rec{a, b}, byN) }, opts...)
}

func top(in recs, n int, opts ...stream.Option) recs {
	return stream.RunningTop(byKey(in), "top", n, rec.score, topText, opts...)
}

// runningModel computes each result from all records of a key that are still relevant.
type runningModel struct {
	now, watermark int64
	history        map[string][]rec
	// touched is the time of the wall clock from which a key's time to live counts.
	touched          map[string]int64
	late, duplicates int64
}

func newRunningModel() *runningModel {
	return &runningModel{watermark: -200, history: map[string][]rec{}, touched: map[string]int64{}}
}

// remember adds a record to the history of a running operator, and returns that history.
func (m *runningModel) remember(b rec, expires bool) []rec {
	if expires && m.now-m.touched[b.Key] >= ttl {
		m.history[b.Key] = nil
	}
	m.history[b.Key], m.touched[b.Key] = append(m.history[b.Key], b), m.now
	return m.history[b.Key]
}

func best(all []rec, n int) []rec {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b rec) int {
		return cmp.Or(byN(b, a), cmp.Compare(a.Text, b.Text), cmp.Compare(a.At, b.At))
	})
	return all[:min(n, len(all))]
}

func (m *runningModel) highest(b rec, expires bool) []rec {
	return []rec{slices.MaxFunc(m.remember(b, expires), byN)}
}

func (m *runningModel) summary(b rec, expires bool) []rec {
	return []rec{statsText(b.Key, expectedStats(m.remember(b, expires)))}
}

func (m *runningModel) top(b rec, expires bool) []rec {
	all := m.remember(b, expires)
	if slices.Equal(best(all[:len(all)-1], 3), best(all, 3)) {
		return nil
	}
	return []rec{topText(b.Key, best(all, 3))}
}

func (m *runningModel) onWallClock(b rec, ttl int64) []rec {
	if m.now-m.touched[b.Key] >= ttl {
		m.history[b.Key] = nil
	}
	if slices.ContainsFunc(m.history[b.Key], func(o rec) bool { return max(o.At-b.At, b.At-o.At) <= ttl }) {
		m.duplicates++
		return nil
	}
	m.history[b.Key] = slices.DeleteFunc(m.history[b.Key], func(o rec) bool { return o.At+ttl < m.watermark })
	m.remember(b, false)
	return []rec{b}
}

func (m *runningModel) inEventTime(b rec, _ bool) []rec {
	isForgotten := func(o rec) bool { return o.At+ttl-1 <= m.watermark }
	m.history[b.Key] = slices.DeleteFunc(m.history[b.Key], isForgotten)
	switch {
	case isForgotten(b):
		m.late++
	case slices.ContainsFunc(m.history[b.Key], func(o rec) bool { return max(o.At-b.At, b.At-o.At) < ttl }):
		m.duplicates++
	default:
		m.remember(b, false)
		return []rec{b}
	}
	return nil
}

type runningOperator struct {
	name     string
	pipeline func(recs, ...stream.Option) recs
	model    func(m *runningModel, b rec, expires bool) []rec
}

// runningOperators returns the operators that emit for each record. On the wall clock, Dedupe remembers a key for dedupeTTL.
func runningOperators(dedupeTTL time.Duration) []runningOperator {
	return []runningOperator{
		{"Reduce", highest, (*runningModel).highest},
		{"RunningAggregate", func(in recs, opts ...stream.Option) recs {
			return stream.RunningAggregate(byKey(in), "summary", statsOf(), statsText, opts...)
		}, (*runningModel).summary},
		{"RunningTop", func(in recs, opts ...stream.Option) recs { return top(in, 3, opts...) }, (*runningModel).top},
		{"RunningTopFunc", func(in recs, opts ...stream.Option) recs {
			return stream.RunningTopFunc(byKey(in), "top-func", 3, byN, topText, opts...)
		}, (*runningModel).top},
		{"Dedupe", func(in recs, _ ...stream.Option) recs {
			return stream.Dedupe(byKey(in), "dedupe", dedupeTTL)
		}, func(m *runningModel, b rec, _ bool) []rec { return m.onWallClock(b, dedupeTTL.Milliseconds()) }},
		{"DedupeInEventTime", func(in recs, _ ...stream.Option) recs { return inEventTime(in, ttl*ms) }, (*runningModel).inEventTime},
	}
}

func TestRunningOperatorsAgainstModel(t *testing.T) {
	t.Parallel()
	for _, s := range runningOperators(ttl * ms) {
		t.Run(s.name, func(t *testing.T) {
			forSeeds(t, 4, func(t *testing.T, seed uint64) { compareWithRunningModel(t, s, seed) })
		})
	}
}

func compareWithRunningModel(t *testing.T, s runningOperator, seed uint64) {
	r, expires := rand.New(rand.NewPCG(seed, 1)), seed%2 == 1
	var opts []stream.Option
	if expires {
		opts = append(opts, stream.TimeToLive(ttl*time.Millisecond))
	}
	h := streamtest.New(t, func(in recs) recs { return s.pipeline(in, opts...) },
		streamtest.Timestamps(rec.time), streamtest.MaxParallelism(4), streamtest.Backend(backends[seed/2%2]))
	m := newRunningModel()
	h.Watermark(time.UnixMilli(m.watermark))
	for step := range 120 {
		var in, want []rec
		var times []int64
		for range r.IntN(6) {
			b := rec{Key: fmt.Sprint("k", r.IntN(5)), N: r.Int64N(8), Text: fmt.Sprint("n", r.IntN(3)), At: m.watermark - 24 + r.Int64N(90)}
			in = append(in, b)
			for _, out := range s.model(m, b, expires) {
				want, times = append(want, out), append(times, b.At)
			}
		}
		h.Push(in...)
		wantPerKey(t, h.TakeRecords(), want, times)
		if h.Late() != m.late || h.Counter("duplicatesDropped") != m.duplicates {
			t.Fatalf("%d late and %d duplicates, want %d and %d", h.Late(), h.Counter("duplicatesDropped"), m.late, m.duplicates)
		}
		wait := r.Int64N(8)
		m.now, m.watermark = m.now+wait, m.watermark+r.Int64N(12)
		h.AdvanceClock(time.Duration(wait) * time.Millisecond)
		h.Watermark(time.UnixMilli(m.watermark))
		if step%40 == 20 {
			h = h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backends[r.IntN(2)]))
			m.late, m.duplicates = h.Late(), h.Counter("duplicatesDropped")
		}
	}
	h.End()
	h.Expect()
}

// wantPerKey compares the records of each key in order, with their event times.
func wantPerKey(t *testing.T, records []streamtest.Record[rec], want []rec, times []int64) {
	t.Helper()
	got, expected := map[string]string{}, map[string]string{}
	for _, r := range records {
		got[r.Value.Key] += fmt.Sprint(r.Value, r.Time.UnixMilli())
	}
	for i, b := range want {
		expected[b.Key] += fmt.Sprint(b, times[i])
	}
	if fmt.Sprint(got) != fmt.Sprint(expected) {
		t.Fatalf("got  %v\nwant %v", got, expected)
	}
}

func TestRunningOperatorsEmitFinalResultsInBatchMode(t *testing.T) {
	var in, want []rec
	for i := range int64(60) {
		in = append(in, rec{Key: fmt.Sprint(i % 3), N: i * 7 % 60, At: 1000 - i})
	}
	for _, key := range []string{"0", "1", "2"} {
		own := slices.DeleteFunc(slices.Clone(in), func(b rec) bool { return b.Key != key })
		want = append(want, best(own, 1)[0], topText(key, best(own, 2)))
	}
	got := survives(t, func(j *stream.Job) texts {
		j.RuntimeMode(stream.Batch)
		s := stream.FromSlice(j, "in", in, watermark.Monotonous(rec.time))
		return stream.Map(stream.Union(highest(s, stream.TimeToLive(time.Millisecond)), top(s, 2)), rec.describe)
	}, streamtest.AtRecord(30).Then(2))
	equal(t, "results", got, sortedTexts(want)...)
}

// The job has the real clock, so nothing may expire by it. The source leaves the event times to AssignEventTime.
func TestRunningOperatorsSurviveACrash(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	in := make([]rec, 300)
	for i := range in {
		in[i] = rec{Key: fmt.Sprint("k", r.IntN(1+i/10)), N: r.Int64N(1000), At: int64(i) + r.Int64N(30)}
	}
	operators := runningOperators(time.Hour)
	var want []string
	for _, o := range operators {
		m := newRunningModel()
		for _, v := range in {
			for _, result := range o.model(m, v, false) {
				want = append(want, o.name+result.describe())
			}
		}
	}
	got := survives(t, func(j *stream.Job) texts {
		s := stream.AssignEventTime(stream.FromSlice(j, "in", in), "times", watermark.Bounded(30*ms, rec.time))
		var results []texts
		for _, o := range operators {
			results = append(results, stream.Map(o.pipeline(s), func(v rec) string { return o.name + v.describe() }))
		}
		return stream.Union(results[0], results[1:]...)
	}, streamtest.CheckpointEvery(140), streamtest.AtRecord(170).Then(3))
	equal(t, "results", got, sorted(want)...)
}
