//go:build long

package pane

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/window"
)

func configOf[Acc, Out any](a agg.Aggregator[int64, Acc, Out]) typedConfig[Acc] {
	return typedConfig[Acc]{Name: "w", Kind: a.Kind(), Init: a.Init, Merge: a.Merge}
}

// affine is the function x -> Mul*x + Add. Composition is associative but not commutative.
type affine struct{ Mul, Add int64 }

var affineConfig = typedConfig[affine]{
	Name: "w", Kind: "affine",
	// Init is not neutral, so an additional empty accumulator would change the result.
	Init: func(a *affine) { *a = affine{3, 1} },
	Merge: func(a, o *affine) error {
		*a = affine{a.Mul * o.Mul, a.Add*o.Mul + o.Add}
		return nil
	},
}

func TestPartialsMatchThePlainMerge(t *testing.T) {
	t.Parallel()
	appendByte := func(a *[]byte, v int64) {
		if v%3 != 0 { // some slices stay empty
			*a = append(*a, byte(v))
		}
	}
	adopting := logConfig
	adopting.Merge = func(acc, other *[]byte) error {
		if len(*acc) == 0 {
			*acc = *other
		} else {
			*acc = append(*acc, *other...)
		}
		return nil
	}
	sketch := agg.Quantile(0.99, func(v int64) float64 { return float64(v%1000 - 100) })
	distinct := agg.Distinct(func(v int64) int64 { return v })
	for seed := range uint64(60) {
		comparePlain(t, seed, affineConfig, func(a *affine, v int64) { a.Add = a.Add*5 + v }, func(a *affine) any { return *a })
		text := func(a *[]byte) any { return string(*a) }
		switch seed % 4 {
		case 0:
			comparePlain(t, seed, logConfig, appendByte, text)
		case 1:
			comparePlain(t, seed, adopting, appendByte, text)
		case 2:
			comparePlain(t, seed, configOf(sketch), func(a *[]byte, v int64) { _ = sketch.Add(a, v) }, text)
		case 3:
			comparePlain(t, seed, configOf(distinct), func(a *[]byte, v int64) { _ = distinct.Add(a, v) },
				func(a *[]byte) any { n, _ := distinct.Result(a); return n })
		}
	}
}

// comparePlain drives a key with partial aggregates and a key without them as the operator does,
// with disorder, late records, pauses, restores and pending snapshots.
func comparePlain[Acc any](t *testing.T, seed uint64, c typedConfig[Acc], add func(*Acc, int64), result func(*Acc) any) {
	r := rand.New(rand.NewPCG(seed, 9))
	slide := 1 + r.Int64N(5)
	size, lateness := slide*(17+r.Int64N(70))+r.Int64N(slide), r.Int64N(3)*r.Int64N(40*slide)
	w := window.Sliding(time.Duration(size)*ms, time.Duration(slide)*ms, window.Offset(time.Duration(r.Int64N(2*slide-1)-slide+1)*ms))
	k, plain := newKey(t, c, w, time.Duration(lateness)*ms), newKey(t, c, w, time.Duration(lateness)*ms)
	plain.partials = nil
	fire := func(span window.Span) {
		got, ok, err := k.Window(span)
		want, wantOK, _ := plain.Window(span)
		if err != nil || ok != wantOK || ok && !reflect.DeepEqual(result(got), result(want)) {
			t.Fatalf("seed %d, %s in %v, window %d: %v (%v), want %v", seed, c.Kind, w, span.Start, got, err, want)
		}
	}
	m := &modelRun[Acc]{t: t, r: r, k: k}
	rate := 4
	for end := w.Offset() + size - 200*slide; end < size+200*slide; end += slide {
		if r.IntN(50) == 0 {
			rate = []int{1, 2, 4, 8}[r.IntN(4)]
		}
		watermark := end - slide - 1
		for range r.IntN(rate) {
			ts := watermark + 1 + r.Int64N(3*slide)
			if r.IntN(6) == 0 {
				ts -= r.Int64N(1 + r.Int64N(size+lateness))
			}
			slice, _ := k.Locate(ts)
			start := slice.Start
			if windowkind.Assigner(w).Late(ts, watermark, lateness) {
				continue
			}
			v := r.Int64N(1 << 20)
			for _, k := range []*key[Acc]{k, plain} {
				add(k.At(start), v)
				k.Keep()
			}
			for span := range w.Windows(ts) {
				if span.MaxTimestamp() <= watermark && windowkind.Expiry(span.End, lateness) > watermark && r.IntN(4) == 0 {
					fire(span)
				}
			}
		}
		fire(windowkind.Assigner(w).Ending(end))
		k.Expire(end - 1)
		plain.Expire(end - 1)
		switch op := r.IntN(100); {
		case op < 3:
			m.freeze()
		case op < 8:
			m.thaw()
		case op < 9 && k.Len() > 0:
			b := k.encode(t, k.mem, k.cur.Arena.View())
			if !bytes.Equal(b, plain.encode(t, plain.mem, plain.cur.Arena.View())) {
				t.Fatalf("seed %d, %s: the cache changes the snapshot", seed, c.Kind)
			}
			if err := k.field.Load(b, false, k.cur.P, k.cur.Arena, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	for len(m.frozen) > 0 {
		m.thaw()
	}
	if k.partials.horizon == math.MinInt64 {
		t.Errorf("seed %d: no window used partial aggregates", seed)
	}
}

func TestMergesPerWindow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name        string
		size, slide int64
		// Each window is followed by a record this far before its end, which fires refires windows again.
		behind, refires int64
		most            float64
	}{
		{"60 slides", 60, 1, 0, 0, 7},
		{"3600 slides", 3600, 1, 0, 0, 7},
		{"two slices per slide", 7201, 2, 0, 0, 10},
		{"out of order", 3600, 1, 3, 0, 45},
		{"far out of order", 3600, 1, 1800, 0, 130},
		{"late", 3600, 1, 3, 3, 70},
	} {
		merges := 0
		config := sumConfig
		config.Merge = func(acc, other *int64) error { merges++; *acc += *other; return nil }
		w := window.Sliding(time.Duration(c.size)*ms, time.Duration(c.slide)*ms)
		k := newKey(t, config, w, time.Duration(c.refires)*ms)
		windows := 0
		for ts := range 3 * c.size {
			*k.At(ts)++
			end := ts + 1
			if (end-c.size)%c.slide != 0 {
				continue
			}
			k.Window(windowkind.Assigner(w).Ending(end))
			k.Expire(ts)
			windows++
			if c.behind > 0 {
				*k.At(end - c.behind)++
			}
			for i := range c.refires {
				k.Window(windowkind.Assigner(w).Ending(end - c.refires + 1 + i))
			}
			if windows%2000 == 0 {
				if err := k.field.Load(k.encode(t, k.mem, k.cur.Arena.View()), false, k.cur.P, k.cur.Arena, 0); err != nil {
					t.Fatal(err)
				}
			}
		}
		got := float64(merges) / float64(windows)
		t.Logf("%s: %.1f merges per slide", c.name, got)
		if got > c.most {
			t.Errorf("%s: want at most %v", c.name, c.most)
		}
	}
}

func TestOverflowOfPartialAggregates(t *testing.T) {
	t.Parallel()
	w := window.Sliding(25*ms, ms)
	for at := range int64(23) {
		// Only a group that starts at the second value overflows.
		k := newKey(t, configOf(agg.Sum(func(v int64) int64 { return v })), w, 0)
		for i := range int64(25) {
			k.At(i)
		}
		*k.At(at), *k.At(at + 1), *k.At(at + 2) = -10, math.MaxInt64, 5
		if acc, _, err := k.Window(windowkind.Assigner(w).Ending(25)); err != nil || *acc != math.MaxInt64-5 {
			t.Fatalf("values from %d: %v, %v", at, acc, err)
		}
		*k.At(at) = 0
		for range 2 {
			if _, _, err := k.Window(windowkind.Assigner(w).Ending(25)); !errors.Is(err, agg.ErrOverflow) {
				t.Fatalf("values from %d: error %v, want an overflow", at, err)
			}
		}
	}
}

func TestRoundingDoesNotDependOnTheCache(t *testing.T) {
	t.Parallel()
	c := typedConfig[float64]{Init: func(*float64) {}, Merge: func(a, o *float64) error { *a += *o; return nil }}
	w := window.Sliding(100*ms, ms)
	sums := func(restore bool) (all []float64) {
		k, r := newKey(t, c, w, 0), rand.New(rand.NewPCG(1, 2))
		for ts := range int64(400) {
			*k.At(ts) = math.Exp(20 * r.Float64())
			if restore {
				if err := k.field.Load(k.encode(t, k.mem, k.cur.Arena.View()), false, k.cur.P, k.cur.Arena, 0); err != nil {
					t.Fatal(err)
				}
			}
			acc, _, _ := k.Window(windowkind.Assigner(w).Ending(ts + 1))
			all = append(all, *acc)
			k.Expire(ts)
		}
		return all
	}
	if !slices.Equal(sums(false), sums(true)) {
		t.Error("a restore changes the sums")
	}
}

// An accumulator that grows with its records is the worst case for the size of the cache.
func TestCacheIsInProportionToTheSlices(t *testing.T) {
	t.Parallel()
	w := window.Sliding(400*ms, ms)
	k, plain := newKey(t, logConfig, w, 0), newKey(t, logConfig, w, 0)
	plain.partials = nil
	for ts := range int64(1395) {
		for _, k := range []*key[[]byte]{k, plain} {
			if ts < 1000 {
				*k.At(ts) = make([]byte, 100)
				k.Keep()
			}
			k.Window(windowkind.Assigner(w).Ending(ts + 1))
			k.Expire(ts)
		}
		got, without := k.cur.Arena.Live(), plain.cur.Arena.Live()
		if ts < 1000 && got > 3*without || (k.Len() <= fewSlices/2 || ts < fewSlices) && got != without {
			t.Fatalf("at %d: %d bytes for %d slices, and %d without the cache", ts, got, k.Len(), without)
		}
	}
}

func TestBurstIsNotCopiedIntoEverySuffix(t *testing.T) {
	t.Parallel()
	const burst = 1 << 20
	w := window.Sliding(400*ms, ms)
	k, plain := newKey(t, logConfig, w, 0), newKey(t, logConfig, w, 0)
	plain.partials = nil
	for ts := range int64(900) {
		var results [2][]byte
		for i, k := range []*key[[]byte]{k, plain} {
			*k.At(ts) = []byte{byte(ts)}
			if ts == 19 { // The last slide of a chunk.
				*k.At(ts) = make([]byte, burst)
			}
			k.Keep()
			if ts >= 399 {
				acc, _, err := k.Window(windowkind.Assigner(w).Ending(ts + 1))
				if err != nil {
					t.Fatal(err)
				}
				results[i] = *acc
			}
			k.Expire(ts)
		}
		live := k.cur.Arena.Live()
		if !bytes.Equal(results[0], results[1]) || live > 6*burst || ts == 899 && live > burst/4 {
			t.Fatalf("at %d: results of %d and %d bytes, and %d bytes in the arena", ts, len(results[0]), len(results[1]), live)
		}
	}
}

// BenchmarkSlide adds the records of one slide and fires one window, for many keys in turn.
func BenchmarkSlide(b *testing.B) {
	benchSlide(b, agg.Sum(func(v int64) int64 { return v }), 3600, 100, 2)
	benchSlide(b, agg.Quantile(0.99, func(v int64) float64 { return float64(v) }), 60, 100, 6)
}

func benchSlide[Acc, Out any](b *testing.B, a agg.Aggregator[int64, Acc, Out], slides int64, keys, records int) {
	for _, size := range []int64{1, slides} {
		b.Run(fmt.Sprintf("%s/%d slides", a.Kind(), size), func(b *testing.B) {
			w := window.Sliding(time.Duration(size)*ms, ms)
			k := newKey(b, configOf(a), w, 0)
			entries := make([][]uint64, keys)
			for i := range entries {
				entries[i] = slices.Clone(k.mem)
			}
			r, i := rand.New(rand.NewPCG(1, 2)), 0
			b.ReportAllocs()
			for b.Loop() {
				ts := int64(i / keys)
				copy(k.mem, entries[i%keys])
				for range records {
					_ = a.Add(k.At(ts), 1+r.Int64N(1000))
					k.Keep()
				}
				acc, _, _ := k.Window(windowkind.Assigner(w).Ending(ts + 1))
				a.Result(acc)
				k.Expire(ts)
				k.NextEnd(ts + 1)
				copy(entries[i%keys], k.mem)
				i++
			}
			for _, e := range entries {
				copy(k.mem, e)
				k.Expire(math.MaxInt64)
			}
		})
	}
}
