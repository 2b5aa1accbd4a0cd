//go:build long

package operators

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

var allCases = flag.Bool("all", false, "for state by time, run every seed with every setting, and the rescaling also on lsm")

func intervalJoinOp(lower, upper time.Duration) operatorOf {
	return func(a, b stream.Keyed[string, rec]) stream.Stream[string] {
		return stream.IntervalJoin(stream.Connect(a, b), "op", lower, upper, func(a, b rec) string {
			return fmt.Sprint(a.Key, " ", b.Key, a.N, b.N, len(a.Text), len(b.Text))
		})
	}
}

// digestAggregator is an aggregator whose result depends on its first value and on the order of the records.
type digestAggregator struct{}

func (digestAggregator) Kind() string                    { return "digest" }
func (digestAggregator) Init(acc *int64)                 { *acc = 7 }
func (digestAggregator) Add(acc *int64, r rec) error     { *acc = *acc*31 + r.N; return nil }
func (digestAggregator) Merge(acc, other *int64) error   { *acc += *other; return nil }
func (digestAggregator) Result(acc *int64) (int64, bool) { return *acc, true }

func tumblingOp(size time.Duration) operatorOf {
	return func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
		return stream.Aggregate(a, "op", window.Tumbling(size), agg.Aggregator[rec, int64, int64](digestAggregator{}), func(key string, w window.Span, n int64) string {
			return fmt.Sprint(key, " ", w.Start, n)
		})
	}
}

func hasRemainder(rest int64) func(rec) bool { return func(r rec) bool { return r.N%3 == rest } }

func patternOp(p pattern.Pattern[rec]) operatorOf {
	return func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
		return stream.Match(a, "op", p, func(key string, m pattern.Match[rec]) string {
			for _, r := range m.Records {
				key += fmt.Sprint(" ", r.Value.N)
			}
			return key
		})
	}
}

// collidingKeys returns two keys with the same hash.
var collidingKeys = sync.OnceValue(func() [2]string {
	hasher, _ := keygroup.NewHasher[string]()
	seen := map[uint32]string{}
	for i := 0; ; i++ {
		key := "c" + strconv.Itoa(i)
		if other, ok := seen[hasher.Hash(key)]; ok {
			return [2]string{key, other}
		}
		seen[hasher.Hash(key)] = key
	}
})

// workload makes batches with rare and frequent keys, ties, late and early records, and large keys and records.
type workload struct {
	*rand.Rand
	keys         int
	now, records int64
}

func (w *workload) batch() []rec {
	records := make([]rec, w.IntN([]int{3, 30, 300}[w.IntN(3)]))
	for i := range records {
		w.records++
		r := rec{Key: strconv.Itoa(w.IntN(w.keys)), N: w.records*3 + w.Int64N(3), At: w.now - w.Int64N(20)}
		switch k := w.IntN(400); {
		case k < 8:
			r.Key = collidingKeys()[k%2]
		case k < 28:
			r.Key = fmt.Sprint("hot", w.now/40)
		case k < 32:
			r.Key += strings.Repeat("k", 50)
		case k < 34:
			r.At += w.Int64N(2000)
		case k == 34:
			r.Text = strings.Repeat("x", w.IntN(50_000))
		}
		records[i] = r
	}
	return records
}

// compareWithStore sends the same random steps to an operator and to one that uses only the store. The first is also
// interrupted, restored, and frozen long before its snapshots are encoded.
func compareWithStore(t *testing.T, seed uint64, add operatorOf, inputs int, sameSnapshots bool) {
	for _, on := range storeSettings {
		if on != fullCheckpoints && seed != 7 && !*allCases {
			continue
		}
		t.Run(string(on), func(t *testing.T) { compareWithStoreOn(t, on, seed, add, inputs, sameSnapshots) })
	}
}

func compareWithStoreOn(t *testing.T, on storeSetting, seed uint64, add operatorOf, inputs int, sameSnapshots bool) {
	w := &workload{Rand: rand.New(rand.NewPCG(seed, 51)), keys: []int{20, 300, 5000}[seed%3]}
	got, want := newSubtask(t, add, on), newSubtask(t, add, storeOnly)
	wm := int64(math.MinInt64)
	var pending []func()
	other, switches, byTime := newDisturber(got, newSubtask(t, add, fullCheckpoints), seed), 0, true
	for range 300 {
		if on != fullCheckpoints {
			other.step()
		}
		if got.isByTime() != byTime {
			switches, byTime = switches+1, !byTime
		}
		switch k := w.IntN(100); {
		case k < 60:
			w.now += w.Int64N(6)
			second, batch := w.IntN(inputs) == 1, w.batch()
			got.push(second, batch)
			want.push(second, batch)
		case k < 75:
			wm = max(wm, w.now-10-w.Int64N(10))
			got.op.(stage.Interruptible).Announce(wm)
			want.advance(wm)
		case k < 85:
			got.step(wm, 1+w.IntN(40))
		case k < 93:
			before := len(got.results)
			got.advance(wm)
			if !slices.IsSortedFunc(got.results[before:], func(a, b subtaskResult) int { return cmp.Compare(a.at, b.at) }) {
				t.Fatalf("the results of an advance are not in time order: %v", got.results[before:])
			}
		case k < 96:
			got.advance(wm)
			part, stored := got.freeze(), want.encode(want.freeze())
			pending = append(pending, func() {
				if all := got.encode(part); sameSnapshots && !reflect.DeepEqual(withoutTimes(all), withoutTimes(stored)) {
					t.Fatal("the snapshots differ")
				}
			})
		case k < 98 && len(pending) > 0:
			pending[0]()
			pending = pending[1:]
		case k == 99 && wm > math.MinInt64:
			got.advance(wm)
			got.restart(true)
			want.restart(true)
			wm, w.now = math.MinInt64, w.now-w.Int64N(40)
			batch := w.batch()
			got.push(false, batch)
			want.push(false, batch)
			got.restart(false)
		case seed%2 == 0:
			got.restart(false)
		}
	}
	got.advance(math.MaxInt64)
	want.advance(math.MaxInt64)
	for _, encode := range pending {
		encode()
	}
	requireSameResults(t, got, want)
	if got.metrics.Late.Load() != want.metrics.Late.Load() {
		t.Errorf("%d late records, want %d", got.metrics.Late.Load(), want.metrics.Late.Load())
	}
	if on != fullCheckpoints && switches < 2 {
		t.Errorf("the state has changed its location only %d times", switches)
	}
	if left := got.encode(got.freeze()); len(left) > 0 {
		t.Errorf("the state %q remains after the final watermark", left[0].state.Name)
	}
}

func requireSameResults(t *testing.T, got, want *subtask) {
	t.Helper()
	results := got.byKey()
	for key, want := range want.byKey() {
		if !slices.Equal(results[key], want) {
			t.Fatalf("key %s:\n got %v\nwant %v", key, results[key], want)
		}
	}
	if len(got.results) != len(want.results) || len(want.results) == 0 {
		t.Fatalf("%d results, want %d", len(got.results), len(want.results))
	}
}

// disturber does what makes a subtask move its state: checkpoints at irregular intervals, which overlap and
// fail, shortages of memory, and restores on other backends.
type disturber struct {
	*rand.Rand
	// reader restores the checkpoints of s.
	s, reader *subtask
	pending   []func()
}

func newDisturber(s, reader *subtask, seed uint64) *disturber {
	return &disturber{Rand: rand.New(rand.NewPCG(seed, 64)), s: s, reader: reader}
}

func (d *disturber) step() {
	switch s, k := d.s, d.IntN(200); {
	case k < 20:
		c := s.take(snapshot.Checkpoint)
		want := s.encode(s.freeze())
		d.pending = append(d.pending, func() { d.finish(c, want) })
	case k < 100 && len(d.pending) > 0:
		i := d.IntN(len(d.pending))
		d.pending[i]()
		d.pending = slices.Delete(d.pending, i, i+1)
	case k >= 160 && k < 180:
		s.surveyNow()
	case k >= 198 || k >= 180 && s.short:
		s.toggleMemory()
	case k >= 194:
		usual := s.setting
		s.setting = storeSettings[d.IntN(len(storeSettings))]
		s.restore(s.checkpoint())
		s.setting = usual
		s.restart(false)
	}
}

// finish ends a checkpoint in one of the possible ways. Its files must equal a savepoint of the same moment.
func (d *disturber) finish(c *takenSnapshot, want []section) {
	if d.IntN(8) == 0 {
		c.part.Keyed.Release()
		return
	}
	d.reader.restore(c.write())
	if !reflect.DeepEqual(d.reader.encode(d.reader.freeze()), want) {
		d.s.t.Fatalf("checkpoint %d differs from the savepoint: %+v", c.barrier.ID, c.sub)
	}
	if d.IntN(8) > 0 {
		c.complete()
	}
}

// withoutTimes keeps only the number of keys of the sections of timers. A key may have timers that it does not need.
func withoutTimes(all []section) []section {
	for i := range all {
		if all[i].state.Kind == string(entry.EventTimers) {
			all[i].data = ""
		}
	}
	return all
}

// forFixedSeeds runs a test for each seed below n. The seed also selects the case, so the flag -seeds does not apply.
func forFixedSeeds(t *testing.T, n uint64, test func(t *testing.T, seed uint64)) {
	t.Parallel()
	for seed := range n {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { test(t, seed) })
	}
}

func TestJoinLogsEqualTheStore(t *testing.T) {
	forFixedSeeds(t, 12, func(t *testing.T, seed uint64) {
		bounds := [][2]time.Duration{{0, 30 * ms}, {-7 * ms, 7 * ms}, {-90 * ms, -80 * ms}, {0, 0}}[seed/3]
		compareWithStore(t, seed, intervalJoinOp(bounds[0], bounds[1]), 2, true)
	})
}

func TestWindowTablesEqualTheStore(t *testing.T) {
	forFixedSeeds(t, 12, func(t *testing.T, seed uint64) {
		compareWithStore(t, seed, tumblingOp([]time.Duration{2, 15, 100, 400}[seed/3]*ms), 1, true)
	})
}

// The frequent keys collect so many partial matches that their state leaves its one block, to which it returns as they
// time out.
func TestPatternKeysThatGrowAndShrinkSurviveCheckpoints(t *testing.T) {
	t.Parallel()
	p := pattern.Begin("a", hasRemainder(0)).FollowedByAny("b", func(r rec) bool { return r.N%15 == 1 }).Within(40 * ms)
	for _, on := range storeSettings {
		t.Run(string(on), func(t *testing.T) { compareWithStoreOn(t, on, 7, patternOp(p), 1, false) })
	}
}

func TestPatternQueueEqualsTheStore(t *testing.T) {
	first := pattern.Begin("a", hasRemainder(0))
	patterns := []pattern.Pattern[rec]{
		first.Next("b", hasRemainder(1)).Within(25 * ms),
		first.NotFollowedBy("b", hasRemainder(1)).Within(5 * ms),
		first.OneOrMore().Consecutive().FollowedBy("b", hasRemainder(1)).Within(20 * ms).SkipPastLast(),
		first.Optional().Next("b", hasRemainder(1)).Next("c", hasRemainder(2)).Within(200 * ms),
	}
	forFixedSeeds(t, 12, func(t *testing.T, seed uint64) { compareWithStore(t, seed, patternOp(patterns[seed/3]), 1, false) })
}
