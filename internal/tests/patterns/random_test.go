//go:build long

package patterns

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var seeds = flag.Uint64("seeds", 500, "number of random patterns")

func TestRandomPatternsAgreeWithTheModel(t *testing.T) {
	for seed := range *seeds {
		if !t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { compareWithModel(t, seed) }) {
			return
		}
	}
}

func compareWithModel(t *testing.T, seed uint64) {
	const keys = 2
	r := rand.New(rand.NewPCG(seed, 0))
	p, records := patterntest.Random(r), 36
	if slices.ContainsFunc(p.Steps, func(s patterntest.Step) bool { return s.Inner == "Combinations" }) {
		records = 14
	}
	backend := func() streamtest.SharedOption {
		if seed%25 == 0 && r.IntN(3) > 0 {
			return streamtest.Backend(stream.LSM)
		}
		return streamtest.Backend(stream.Heap)
	}
	timeouts := p.Within > 0 && seed%3 > 0 // Partial matches are pruned only without TimedOutTo.
	h := newHarness(t, p.Build(), timeouts, streamtest.Parallelism(1+r.IntN(3)), streamtest.MaxParallelism(4), backend())
	var onTime [keys][]timed
	var matches, timedOut [keys][]string
	var late []int
	keyOf, watermark := map[string]int{}, int64(math.MinInt64)
	take := func() {
		for _, result := range h.TakeRecords() {
			if result.Time.UnixMilli() <= watermark {
				t.Errorf("%q at %d is behind the watermark %d", result.Value, result.Time.UnixMilli(), watermark)
			}
			k := keyOf[firstID(result.Value)]
			matches[k] = append(matches[k], withTime(result.Value, result.Time))
		}
		for _, text := range h.takeTimedOut() {
			timedOut[keyOf[firstID(text)]] = append(timedOut[keyOf[firstID(text)]], text)
		}
	}
	now, disorder := int64(20), 1+r.Int64N(14)
	for id := range records {
		now += r.Int64N(3)
		e := timed{event{Key: r.IntN(keys), ID: id, Kind: r.IntN(patterntest.Kinds), Value: r.IntN(8)}, now - r.Int64N(disorder)}
		keyOf[strconv.Itoa(id)] = e.Key
		h.PushAt(at(e.at), e.event)
		if e.at > watermark {
			onTime[e.Key] = append(onTime[e.Key], e)
		} else {
			late = append(late, id)
		}
		if wm := now - disorder + r.Int64N(3); r.IntN(4) == 0 && wm > watermark {
			h.Watermark(at(wm))
			take()
			watermark = wm
		}
		if r.IntN(20) == 0 {
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), backend())
		}
	}
	h.End()
	take()

	for k := range keys {
		wantMatches, wantTimedOut := expected(p, onTime[k], watermark)
		slices.Sort(wantTimedOut)
		slices.Sort(timedOut[k])
		what := fmt.Sprintf("%+v\nrecords %v\n", p, onTime[k])
		equal(t, what+"matches", matches[k], wantMatches...)
		if timeouts {
			equal(t, what+"timed out", timedOut[k], wantTimedOut...)
		}
	}
	if got := h.takeLate(); !slices.Equal(got, late) {
		t.Errorf("late records %v, want %v", got, late)
	}
	if p.Within > 0 {
		h.expectNoState()
	}
}

// One watermark makes many records of each key due, so timers match ahead of their time. The first seed has
// enough keys for the store to prefetch.
func TestOneWatermarkKeepsTheResultsOfAllKeysInTimeOrder(t *testing.T) {
	for seed := range uint64(150) {
		r, keys := rand.New(rand.NewPCG(seed, 1)), 6
		p, perKey := patterntest.Random(r), 7
		if seed == 0 {
			keys, perKey = 12_000, 3
		}
		h := newHarness(t, p.Build(), p.Within > 0 && seed%2 == 0, streamtest.Parallelism(1), streamtest.Backend(stream.Heap))
		const watermark = 1000
		var want []string
		for k := range keys {
			var records []timed
			for i := range perKey {
				e := timed{event{Key: k, ID: k*perKey + i, Kind: r.IntN(patterntest.Kinds), Value: r.IntN(8)}, r.Int64N(16)}
				h.PushAt(at(e.at), e.event)
				records = append(records, e)
			}
			matches, _ := expected(p, records, watermark)
			want = append(want, matches...)
		}
		h.Watermark(at(watermark))
		h.End()
		got := h.takeMatches()
		for _, texts := range [][]string{got, h.takeTimedOut()} {
			if !slices.IsSortedFunc(texts, func(a, b string) int { return timeOf(a) - timeOf(b) }) {
				t.Fatalf("seed %d: the results are not in time order: %q", seed, texts)
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		equal(t, fmt.Sprintf("seed %d", seed), got, want...)
	}
}

// timeOf returns the time in a result of withTime.
func timeOf(text string) int {
	n, _ := strconv.Atoi(text[strings.LastIndex(text, "@")+1:])
	return n
}
