//go:build long

package aggregates

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const ttl = 20 // milliseconds

// model computes each result from all records of a key that are still relevant.
type model struct {
	now, watermark int64
	history        map[string][]bid
	// touched is the time of the wall clock from which a key's time to live counts.
	touched          map[string]int64
	late, duplicates int64
}

// remember adds a record to the history of a running operator, and returns that history.
func (m *model) remember(b bid, expires bool) []bid {
	if expires && m.now-m.touched[b.Key] >= ttl {
		m.history[b.Key] = nil
	}
	m.history[b.Key], m.touched[b.Key] = append(m.history[b.Key], b), m.now
	return m.history[b.Key]
}

func best(all []bid, n int) []bid {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b bid) int {
		return cmp.Or(byPrice(b, a), cmp.Compare(a.Note, b.Note), cmp.Compare(a.At, b.At))
	})
	return all[:min(n, len(all))]
}

func (m *model) highest(b bid, expires bool) []bid {
	return []bid{slices.MaxFunc(m.remember(b, expires), byPrice)}
}

func (m *model) summary(b bid, expires bool) []bid {
	return []bid{statsNote(b.Key, expectedStats(m.remember(b, expires)))}
}

func expectedStats(all []bid) stats {
	sum := 0.0
	for _, b := range all {
		sum += b.score()
	}
	return stats{int64(len(all)), sum / float64(len(all)), best(all, 1)}
}

func (m *model) top(b bid, expires bool) []bid {
	all := m.remember(b, expires)
	if slices.Equal(best(all[:len(all)-1], 3), best(all, 3)) {
		return nil
	}
	return []bid{topNote(b.Key, best(all, 3))}
}

func (m *model) onWallClock(b bid, _ bool) []bid {
	if at, ok := m.touched[b.Key]; ok && m.now-at < ttl {
		m.duplicates++
		return nil
	}
	m.touched[b.Key] = m.now
	return []bid{b}
}

func (m *model) inEventTime(b bid, _ bool) []bid {
	switch {
	case b.At <= m.watermark:
		m.late++
	case slices.ContainsFunc(m.history[b.Key], func(o bid) bool { return max(o.At-b.At, b.At-o.At) < ttl }):
		m.duplicates++
	default:
		m.remember(b, false)
		return []bid{b}
	}
	return nil
}

type subject struct {
	name     string
	pipeline func(bids, ...stream.Option) bids
	model    func(m *model, b bid, expires bool) []bid
}

func TestOperatorsEqualTheModel(t *testing.T) {
	for _, s := range []subject{
		{"Reduce", highest, (*model).highest},
		{"RunningAggregate", summary, (*model).summary},
		{"RunningTop", func(in bids, opts ...stream.Option) bids { return top(in, 3, opts...) }, (*model).top},
		{"RunningTopFunc", func(in bids, opts ...stream.Option) bids {
			return stream.RunningTopFunc(byKey(in), "top", 3, byPrice, topNote, opts...)
		}, (*model).top},
		{"Dedupe", func(in bids, _ ...stream.Option) bids {
			return stream.Dedupe(byKey(in), "dedupe", ttl*time.Millisecond)
		}, (*model).onWallClock},
		{"DedupeInEventTime", func(in bids, _ ...stream.Option) bids { return inEventTime(in, ttl*time.Millisecond) }, (*model).inEventTime},
	} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(s.name, "/", seed), func(t *testing.T) {
				t.Parallel()
				compareWithModel(t, s, seed)
			})
		}
	}
}

func compareWithModel(t *testing.T, s subject, seed uint64) {
	r, expires := rand.New(rand.NewPCG(seed, 1)), seed%2 == 1
	var opts []stream.Option
	if expires {
		opts = append(opts, stream.TimeToLive(ttl*time.Millisecond))
	}
	backends := []stream.StateBackend{stream.Heap, stream.LSM}
	h := streamtest.New(t, func(in bids) bids { return s.pipeline(in, opts...) },
		streamtest.Timestamps(bid.time), streamtest.MaxParallelism(4), streamtest.Backend(backends[seed/2%2]))
	m := &model{watermark: -200, history: map[string][]bid{}, touched: map[string]int64{}}
	h.Watermark(time.UnixMilli(m.watermark))
	for step := range 120 {
		var in, want []bid
		var times []int64
		for range r.IntN(6) {
			b := bid{fmt.Sprint("k", r.IntN(5)), r.Int64N(8), fmt.Sprint("n", r.IntN(3)), m.watermark - 4 + r.Int64N(70)}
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
func wantPerKey(t *testing.T, records []streamtest.Record[bid], want []bid, times []int64) {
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
