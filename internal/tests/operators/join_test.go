package operators

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/jointest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The joins use Ref as the key. It is not the first field and its type is not that of the first field, so a join that takes
// a record for its key, or the key for a record, gives other results.
type (
	joinInputs  = stream.Connected[stream.Keyed[int64, rec], stream.Keyed[int64, rec]]
	joinHarness = streamtest.ConnectedHarness[rec, rec, string]
)

var (
	lateFirst  = stream.NewTag[rec]("late-first")
	lateSecond = stream.NewTag[rec]("late-second")
)

func joinRec(key int64, text string, at int64) rec { return rec{Ref: key, Text: text, At: at} }

// deleted reports whether a record of the second input is a deletion.
func (r rec) deleted() bool { return strings.HasPrefix(r.Text, "del") }

func connect(a, b recs) joinInputs {
	return stream.Connect(stream.KeyBy(a, rec.ref), stream.KeyBy(b, rec.ref))
}

// pairText is the result of a join, as in "a1+b2", or "a1+-" without a partner.
func pairText(a, b *rec) string {
	text := func(r *rec) string {
		if r == nil {
			return "-"
		}
		return r.Text
	}
	return text(a) + "+" + text(b)
}

func innerText(a, b rec) string      { return pairText(&a, &b) }
func leftText(a rec, b *rec) string  { return pairText(&a, b) }
func rightText(a *rec, b rec) string { return pairText(a, &b) }

func startJoin(t *testing.T, join func(joinInputs) texts, opts ...streamtest.Option) *joinHarness {
	t.Helper()
	return streamtest.NewConnected(t, func(a, b recs) texts { return join(connect(a, b)) }, append(opts, streamtest.Timestamps(rec.time))...)
}

// expectKeys compares the keys that have a value in any of the states.
func expectKeys(t *testing.T, h *joinHarness, states []string, want ...int64) {
	t.Helper()
	var got []int64
	for _, name := range states {
		got = append(got, streamtest.Keys[int64](h, name)...)
	}
	slices.Sort(got)
	equal(t, fmt.Sprint("the keys with state in ", states), slices.Compact(got), want...)
}

// joinModel is a model with its operator.
type joinModel interface {
	jointest.Model
	// join adds the operator that the model describes.
	join(c joinInputs, opts ...stream.Option) texts
}

func pushToModel(m joinModel, input int, v rec, wm int64) (results []string, late bool) {
	pairs, late := m.Push(input, jointest.Record{Key: v.Ref, At: v.At, Text: v.Text, Deleted: v.deleted()}, wm)
	return joinTexts(pairs), late
}

func joinTexts(pairs []jointest.Result) (results []string) {
	for _, p := range pairs {
		results = append(results, timed(p.Text(), p.At))
	}
	return results
}

// compareWithJoinModel sends the same random steps to a join and to its model, with restores at other
// parallelisms and on both backends.
func compareWithJoinModel(t *testing.T, rng *rand.Rand, m joinModel, states ...string) {
	join := func(c joinInputs) texts {
		return m.join(c, stream.LateFirstTo(lateFirst), stream.LateSecondTo(lateSecond))
	}
	h := startJoin(t, join, streamtest.Parallelism(1+rng.IntN(3)), streamtest.MaxParallelism(8))
	lates := [2]*streamtest.Output[rec]{streamtest.Side(h.Harness, lateFirst), streamtest.Side(h.Harness, lateSecond)}
	keys := 1 + rng.Int64N(6)
	now := int64(-40)
	wm := int64(math.MinInt64)
	const steps = 300
	for step := range steps + 1 {
		var want []string
		switch k := rng.IntN(100); {
		case step == steps:
			h.End()
			want, wm = joinTexts(m.Advance(wm, math.MaxInt64)), math.MaxInt64
		case k < 86:
			now += rng.Int64N(2)
			input, v := k%2, joinRec(rng.Int64N(keys), fmt.Sprint([]string{"v", "v", "v", "del"}[rng.IntN(4)], step), now-rng.Int64N(12))
			[]func(...rec){h.Push, h.PushSecond}[input](v)
			var late bool
			if want, late = pushToModel(m, input, v, wm); late {
				lates[input].Expect(v)
			}
			lates[input].Expect()
		case k < 99:
			if to := now - rng.Int64N(10); to > wm {
				h.Watermark(at(to))
				want, wm = joinTexts(m.Advance(wm, to)), to
			}
		default:
			restoreJoin(h, rng)
		}
		got := takeTimed(h.Output)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("step %d at the watermark %d: got %q, want %q", step, wm, got, want)
		}
		if step%50 == 0 {
			expectKeys(t, h, states, slices.Compact(slices.Sorted(slices.Values(m.Keys(wm))))...)
		}
	}
}

// restoreJoin restores a new snapshot with a random parallelism and backend.
func restoreJoin(h *joinHarness, rng *rand.Rand) {
	backend := []stream.StateBackend{stream.Heap, stream.Heap, stream.LSM}[rng.IntN(3)]
	h.Restore(h.Snapshot(), streamtest.Parallelism(1+rng.IntN(3)), streamtest.Backend(backend))
}
