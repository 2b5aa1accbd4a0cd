package operators

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// onTime fails for a record that is at or before the watermark, or has not its own event time.
type onTime struct{}

func (onTime) Process(ctx *stream.Ctx[stream.NoKey, rec], v rec) error {
	if ctx.Millis() != v.At || v.At <= ctx.Watermark() {
		return fmt.Errorf("%v arrives with the time %d at the watermark %d", v, ctx.Millis(), ctx.Watermark())
	}
	ctx.Emit(v)
	return nil
}

// chainLink is an interval join whose result stands for its first or only record.
type chainLink struct {
	lower, upper int64
	outer        [2]bool
}

func merged(a, b *rec) rec {
	if a == nil {
		return joinRec(b.Ref, pairText(a, b), b.At)
	}
	return joinRec(a.Ref, pairText(a, b), a.At)
}

func (l chainLink) join(id string, first, second stream.Stream[rec]) (out stream.Stream[rec]) {
	c, lower, upper, keep := connect(first, second), time.Duration(l.lower)*ms, time.Duration(l.upper)*ms, stream.KeepFirstTime()
	switch l.outer {
	case [2]bool{}:
		out = stream.IntervalJoin(c, id, lower, upper, func(a, b rec) rec { return merged(&a, &b) }, keep)
	case [2]bool{true, false}:
		out = stream.LeftIntervalJoin(c, id, lower, upper, func(a rec, b *rec) rec { return merged(&a, b) }, keep)
	case [2]bool{false, true}:
		out = stream.RightIntervalJoin(c, id, lower, upper, func(a *rec, b rec) rec { return merged(a, &b) }, keep)
	default:
		out = stream.FullIntervalJoin(c, id, lower, upper, merged, keep)
	}
	return stream.ProcessUnkeyed(out, id+"-on-time", func(*state.Registry) onTime { return onTime{} })
}

// nestedLoops joins two complete tables.
func (l chainLink) nestedLoops(first, second []rec) (out []rec) {
	matched := map[rec]bool{}
	for _, a := range first {
		before := len(out)
		for _, b := range second {
			if a.Ref == b.Ref && a.At+l.lower <= b.At && b.At <= a.At+l.upper {
				out, matched[b] = append(out, merged(&a, &b)), true
			}
		}
		if len(out) == before && l.outer[0] {
			out = append(out, merged(&a, nil))
		}
	}
	for _, b := range second {
		if !matched[b] && l.outer[1] {
			out = append(out, merged(nil, &b))
		}
	}
	return out
}

func TestChainedJoinsThatKeepTheFirstTimeAgainstModel(t *testing.T) {
	forSeedsAndBackends(t, 24, ifLong(4, 1), compareWithChainModel)
}

func compareWithChainModel(t *testing.T, seed uint64, backend stream.StateBackend) {
	rng := rand.New(rand.NewPCG(seed, 21))
	lower := rng.Int64N(20) - 14
	paid := chainLink{lower, lower + rng.Int64N(15), [2]bool{seed&1 == 0, seed&2 != 0}}
	shipped := chainLink{0, rng.Int64N(15), [2]bool{true, false}}
	h := streamtest.NewConnected(t, func(orders, events stream.Stream[rec]) stream.Stream[rec] {
		return shipped.join("shipped", paid.join("paid", orders, events), events)
	}, streamtest.Backend(backend))
	var tables [2][]rec
	var wm int64
	for step := range 150 {
		switch k := rng.IntN(50); {
		case k < 35:
			v := joinRec(rng.Int64N(4), fmt.Sprint(step), wm+1+rng.Int64N(8))
			tables[k%2] = append(tables[k%2], v)
			[]func(time.Time, ...rec){h.PushAt, h.PushSecondAt}[k%2](at(v.At), v)
		case k < 49:
			wm += 1 + rng.Int64N(5)
			h.Watermark(at(wm))
		default:
			h.Rescale(1 + rng.IntN(3))
		}
	}
	if seed < 12 {
		h.Watermark(at(wm + 60))
	} else {
		h.End()
	}
	if got, want := sortedTexts(h.Take()), sortedTexts(shipped.nestedLoops(paid.nestedLoops(tables[0], tables[1]), tables[1])); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
