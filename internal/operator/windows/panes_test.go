package windows_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/window"
)

// windowModel is a simple model of a windowed aggregate: record counts by key and slice.
type windowModel struct {
	w        window.Assigner
	lateness int64
	wm       int64
	slices   map[int64]map[int64]int64
	late     int
	// closed bounds the windows that had expired at the last restore, if it had a watermark.
	closed *int64
}

// effectiveLateness is less than a raised lateness until the watermark has advanced by the difference.
func (m *windowModel) effectiveLateness() int64 {
	if m.closed == nil {
		return m.lateness
	}
	return min(m.lateness, m.wm-*m.closed)
}

func (m *windowModel) of(key int64, w window.Span) (n int64) {
	for at, count := range m.slices[key] {
		if w.Contains(at) {
			n += count
		}
	}
	return n
}

func result(key int64, w window.Span, n int64) string {
	return fmt.Sprintf("%d %d-%d=%d", key, w.Start, w.End, n)
}

// record adds a record and returns the results that fire immediately.
func (m *windowModel) record(key, ts int64) (out []string) {
	start, ok := windowkind.Assigner(m.w).SliceStart(ts)
	if !ok {
		return nil
	}
	if windowkind.Assigner(m.w).Late(ts, m.wm, m.effectiveLateness()) {
		m.late++
		return nil
	}
	if m.slices[key] == nil {
		m.slices[key] = map[int64]int64{}
	}
	m.slices[key][start]++
	for w := range m.w.Windows(ts) {
		if w.MaxTimestamp() <= m.wm && windowkind.Expiry(w.End, m.effectiveLateness()) > m.wm {
			out = append(out, result(key, w, m.of(key, w)))
		}
	}
	return out
}

func (m *windowModel) advance(wm int64) (out []string) {
	for key, sl := range m.slices {
		seen := map[window.Span]bool{}
		for start := range sl {
			for w := range m.w.Windows(start) {
				if end := w.MaxTimestamp(); m.wm < end && end <= wm && !seen[w] {
					seen[w] = true
					out = append(out, result(key, w, m.of(key, w)))
				}
			}
		}
	}
	m.wm = max(m.wm, wm)
	m.expire()
	return out
}

func (m *windowModel) expire() {
	for _, sl := range m.slices {
		maps.DeleteFunc(sl, func(start, _ int64) bool { return windowkind.Assigner(m.w).Late(start, m.wm, m.lateness) })
	}
}

// paneOperator has the methods of the operator of tumbling and sliding aggregates that these tests call.
type paneOperator interface {
	stage.Operator
	Announce(wm int64)
	Len() int
}

// windowRig is an aggregate operator at some parallelism, without a job.
type windowRig[Acc any] struct {
	t    *testing.T
	pool *memory.Pool
	ops  []paneOperator
	late *stage.Metrics
	out  []string
}

const windowGroups, windowKeys = 5, 4

func keyOf(v int64) int64 { return v % windowKeys }

// open starts the operator's subtasks, from a snapshot if one is given.
func (r *windowRig[Acc]) open(a agg.Aggregator[int64, Acc, int64], w window.Assigner, lateness time.Duration, parallelism int, from *stage.Restore) {
	r.t.Helper()
	source := declare.Begin("in", "source", nil, declare.SourceInput(new(declare.Job), erased.Of[int64]())).Add()
	c := declare.Begin("op", "aggregate", []declare.Option{{Name: "AllowedLateness", Value: lateness}}, declare.KeyBy(source, keyOf))
	windows.Aggregate(c, windowkind.Assigner(w), a, result, nil)
	r.ops = nil
	for sub := range parallelism {
		op := c.Factory.NewOperator().(paneOperator)
		if err := op.Connect("", batchtest.Collect(&r.out)); err != nil {
			r.t.Fatal(err)
		}
		err := op.Open(&stage.Context{Context: context.Background(), Operator: "op", Subtask: sub, Parallelism: parallelism, MaxParallelism: windowGroups,
			Logger: slog.New(slog.DiscardHandler), Metrics: r.late, Pool: r.pool, Restore: from})
		if err != nil {
			r.t.Fatal(err)
		}
		r.ops = append(r.ops, op)
	}
}

// taken returns the results that fired, sorted as text.
func (r *windowRig[Acc]) taken() []string {
	for _, op := range r.ops {
		if err := op.Flush(); err != nil {
			r.t.Fatal(err)
		}
	}
	out := r.out
	r.out = nil
	slices.Sort(out)
	return out
}

func (r *windowRig[Acc]) advance(wm int64, budget int) {
	for _, op := range r.ops {
		for more := true; more; {
			var err error
			if more, err = op.Advance(wm, budget); err != nil {
				r.t.Fatal(err)
			}
		}
	}
}

type windowSection struct {
	group int
	st    snapshot.State
	count int
	data  []byte
}

type windowSections struct {
	group int
	all   *[]windowSection
}

func (w windowSections) Section(st snapshot.State, count int, data []byte) error {
	*w.all = append(*w.all, windowSection{w.group, st, count, slices.Clone(data)})
	return nil
}

// freeze takes the parts of all subtasks.
func (r *windowRig[Acc]) freeze() (parts []stage.Part) {
	for _, op := range r.ops {
		p, err := op.Snapshot(nil)
		if err != nil {
			r.t.Fatal(err)
		}
		parts = append(parts, p)
	}
	return parts
}

// encode writes parts and releases them.
func (r *windowRig[Acc]) encode(parts []stage.Part) (all []windowSection) {
	for _, p := range parts {
		for g := p.Keyed.Groups().First; g <= p.Keyed.Groups().Last; g++ {
			if err := p.Keyed.EncodeGroup(g, windowSections{g, &all}); err != nil {
				r.t.Fatal(err)
			}
		}
		p.Keyed.Release()
	}
	return all
}

// snapshot returns the state of all subtasks, to be restored.
func (r *windowRig[Acc]) snapshot() *stage.Restore {
	parts := r.freeze()
	all := r.encode(parts)
	p := parts[0]
	return &stage.Restore{States: p.Keyed.States(), KeyFormat: p.Keyed.KeyFormat(), Watermark: p.Watermark, Expiry: *p.Expiry,
		Keyed: func(groups keygroup.Range, to snapshot.Loader) error {
			for _, s := range all {
				if groups.Contains(s.group) {
					if err := to.RestoreSection(s.group, s.st, s.count, s.data); err != nil {
						return err
					}
				}
			}
			return nil
		}}
}

func (r *windowRig[Acc]) close() {
	for _, op := range r.ops {
		if err := op.Close(); err != nil {
			r.t.Fatal(err)
		}
	}
}

func TestWindowsMatchTheirModel(t *testing.T) {
	for seed := range uint64(150) {
		size, slide := int64(1+seed%23), int64(1+seed*7%13)
		w := window.Sliding(time.Duration(size)*time.Millisecond, time.Duration(slide)*time.Millisecond,
			window.Offset(time.Duration(int64(seed)%(2*slide-1)-slide+1)*time.Millisecond))
		runWindows(t, seed, w, agg.Count[int64]())
		runWindows(t, seed, w, agg.Distinct(func(v int64) int64 { return v }))
	}
}

// Without a lateness, most tumbling windows have a table.
func TestTumblingWindowsMatchTheirModel(t *testing.T) {
	for seed := range uint64(60) {
		w := window.Tumbling(time.Duration(1+seed%12) * time.Millisecond)
		runWindows(t, seed, w, agg.Count[int64]())
		m := &windowModel{w: w, wm: math.MinInt64, slices: map[int64]map[int64]int64{}}
		runInterruptedWindows(t, rand.New(rand.NewPCG(seed, 6)), m, 0, agg.Count[int64]())
	}
}

// Windows of many slices are merged from partial aggregates.
func TestLongWindowsMatchTheirModel(t *testing.T) {
	for seed := range uint64(40) {
		slide := 1 + seed%3
		w := window.Sliding(time.Duration(40*slide+seed)*time.Millisecond, time.Duration(slide)*time.Millisecond)
		runWindows(t, seed, w, agg.Count[int64]())
		runWindows(t, seed, w, agg.Distinct(func(v int64) int64 { return v }))
		rng := rand.New(rand.NewPCG(seed, 5))
		m := &windowModel{w: w, lateness: rng.Int64N(20), wm: math.MinInt64, slices: map[int64]map[int64]int64{}}
		runInterruptedWindows(t, rng, m, time.Duration(m.lateness)*time.Millisecond, agg.Count[int64]())
	}
}

// receive routes random records to the subtasks and returns what the model emits for them.
func (r *windowRig[Acc]) receive(m *windowModel, rng *rand.Rand, base int64, value *int64) (want []string) {
	h, err := keygroup.NewHasher[int64]()
	if err != nil {
		r.t.Fatal(err)
	}
	vals, times := make([][]int64, len(r.ops)), make([][]int64, len(r.ops))
	for range rng.IntN(20) {
		key, ts := rng.Int64N(windowKeys), base+rng.Int64N(40)-20
		*value++
		sub := keygroup.Subtask(keygroup.Group(h.Hash(key), windowGroups), len(r.ops), windowGroups)
		vals[sub], times[sub] = append(vals[sub], *value*windowKeys+key), append(times[sub], ts)
		want = append(want, m.record(key, ts)...)
	}
	for i, op := range r.ops {
		if err := op.Input(false).Receive(batchtest.Keyed(vals[i], times[i], keyOf)); err != nil {
			r.t.Fatal(err)
		}
	}
	return want
}

// Records, further watermarks and restores arrive while windows are overdue.
func TestInterruptedWindowsMatchTheirModel(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 4))
		w := window.Sliding(time.Duration(1+seed%23)*time.Millisecond, time.Duration(1+seed*7%13)*time.Millisecond)
		lateness := time.Duration(rng.Int64N(3)*rng.Int64N(12)) * time.Millisecond
		m := &windowModel{w: w, lateness: lateness.Milliseconds(), wm: math.MinInt64, slices: map[int64]map[int64]int64{}}
		runInterruptedWindows(t, rng, m, lateness, agg.Count[int64]())
	}
}

func runInterruptedWindows[Acc any](t *testing.T, rng *rand.Rand, m *windowModel, lateness time.Duration, a agg.Aggregator[int64, Acc, int64]) {
	r := &windowRig[Acc]{t: t, pool: memory.NewPool(0), late: &stage.Metrics{}}
	defer r.pool.Close()
	r.open(a, m.w, lateness, 1+rng.IntN(3), nil)
	var got, want []string
	var base, value, target int64
	for range 80 {
		base += rng.Int64N(8)
		switch wm := base - rng.Int64N(30); rng.IntN(6) {
		case 0, 1:
			if wm > m.wm {
				want = append(want, m.advance(wm)...)
				for _, op := range r.ops {
					op.Announce(wm)
				}
			}
		case 2:
			target = min(target, m.wm)
			if rng.IntN(2) == 0 {
				target = m.wm
			}
			for _, op := range r.ops {
				if _, err := op.Advance(target, 1+rng.IntN(3)); err != nil {
					t.Fatal(err)
				}
			}
		case 3:
			from := r.snapshot()
			r.close()
			r.open(a, m.w, lateness, 1+rng.IntN(3), from)
		default:
			want = append(want, r.receive(m, rng, base, &value)...)
		}
		got = append(got, r.taken()...)
	}
	r.advance(math.MaxInt64, 3)
	got, want = append(got, r.taken()...), append(want, m.advance(math.MaxInt64)...)
	r.close()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("%v, lateness %v:\n got %v\nwant %v", m.w, lateness, got, want)
	}
}

func runWindows[Acc any](t *testing.T, seed uint64, w window.Assigner, a agg.Aggregator[int64, Acc, int64]) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 3))
	lateness := rng.Int64N(3) * rng.Int64N(12)
	m := &windowModel{w: w, lateness: lateness, wm: math.MinInt64, slices: map[int64]map[int64]int64{}}
	r := &windowRig[Acc]{t: t, pool: memory.NewPool(0), late: &stage.Metrics{}}
	defer r.pool.Close()
	r.open(a, w, time.Duration(lateness)*time.Millisecond, 1+rng.IntN(3), nil)
	check := func(what string, want []string) {
		t.Helper()
		slices.Sort(want)
		if got := r.taken(); !slices.Equal(got, want) {
			t.Fatalf("seed %d, %v, lateness %d, watermark %d, %s:\n got %v\nwant %v", seed, w, m.lateness, m.wm, what, got, want)
		}
	}
	var pending []stage.Part
	var asOfThen []windowSection
	checkPending := func() {
		t.Helper()
		if pending == nil {
			return
		}
		if got := r.encode(pending); !reflect.DeepEqual(got, asOfThen) {
			t.Fatalf("seed %d: the snapshot differs when it is encoded later", seed)
		}
		pending = nil
	}
	base, value := rng.Int64N(200)-100, int64(0)
	for range 60 {
		base += rng.Int64N(8)
		if pending == nil && rng.IntN(6) == 0 {
			asOfThen, pending = r.encode(r.freeze()), r.freeze()
		} else if rng.IntN(6) == 0 {
			checkPending()
		}
		switch rng.IntN(5) {
		case 0:
			wm := base - rng.Int64N(30)
			if rng.IntN(10) == 0 {
				wm = base + 1000
				base = wm
			}
			r.advance(wm, 1+rng.IntN(4))
			var want []string
			if wm > m.wm {
				want = m.advance(wm)
			}
			check(fmt.Sprint("advance to ", wm), want)
		case 1:
			checkPending()
			from := r.snapshot()
			r.close()
			if m.wm > math.MinInt64 {
				m.closed = new(m.wm - m.effectiveLateness())
			}
			m.lateness = rng.Int64N(3) * rng.Int64N(12)
			m.expire()
			r.open(a, w, time.Duration(m.lateness)*time.Millisecond, 1+rng.IntN(3), from)
		default:
			check("records", r.receive(m, rng, base, &value))
		}
	}
	checkPending()
	r.advance(math.MaxInt64, 3)
	check("end", m.advance(math.MaxInt64))
	if got := r.late.Late.Load(); got != int64(m.late) {
		t.Fatalf("seed %d: %d late, want %d", seed, got, m.late)
	}
	for _, op := range r.ops {
		if n := op.Len(); n != 0 {
			t.Fatalf("seed %d: %d keys are left at the end", seed, n)
		}
	}
	r.close()
	if n := r.pool.InUse(); n != 0 {
		t.Fatalf("seed %d: %d bytes in use after Close", seed, n)
	}
}
