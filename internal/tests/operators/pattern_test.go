package operators

import (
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

type (
	event      = patterntest.Event
	timedEvent = patterntest.TimedEvent
)

func TestPatternsAgainstModel(t *testing.T) { forSeeds(t, ifLong(500, 100), compareWithPatternModel) }

func compareWithPatternModel(t *testing.T, seed uint64) {
	const keys = 2
	r := rand.New(rand.NewPCG(seed, 0))
	p, records := patterntest.Random(r), 36
	if p.Explodes() {
		records = 14
	}
	backend := func() streamtest.SharedOption {
		if seed%25 == 0 && r.IntN(3) > 0 {
			return streamtest.Backend(stream.LSM)
		}
		return streamtest.Backend(stream.Heap)
	}
	timeouts := p.TimesOut() && seed%3 > 0 // Partial matches are pruned only without TimedOutTo.
	var options []stream.Option
	if seed%2 == 1 {
		options = append(options, patterntest.Padded())
	}
	h := patterntest.NewHarnessWith(t, p.Build(), timeouts, options,
		streamtest.Parallelism(1+r.IntN(3)), streamtest.MaxParallelism(4), backend())
	var onTime [keys][]timedEvent
	var matches, timedOut [keys][]string
	var late []int
	keyOf, watermark := map[string]int{}, int64(math.MinInt64)
	take := func() {
		for _, result := range h.TakeRecords() {
			if result.Time.UnixMilli() <= watermark {
				t.Errorf("%q at %d is behind the watermark %d", result.Value, result.Time.UnixMilli(), watermark)
			}
			k := keyOf[firstID(result.Value)]
			matches[k] = append(matches[k], patterntest.WithTime(result.Value, result.Time))
		}
		for _, text := range h.TakeTimedOut() {
			timedOut[keyOf[firstID(text)]] = append(timedOut[keyOf[firstID(text)]], text)
		}
	}
	now, disorder := int64(20), 1+r.Int64N(14)
	for id := range records {
		now += r.Int64N(3)
		e := timedEvent{Event: event{Key: r.IntN(keys), ID: id, Kind: r.IntN(patterntest.Kinds), Value: r.IntN(8)},
			At: now - r.Int64N(disorder)}
		keyOf[strconv.Itoa(id)] = e.Key
		h.PushAt(at(e.At), e.Event)
		if e.At > watermark {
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
		wantMatches, wantTimedOut := patterntest.ExpectedMatches(p, onTime[k], watermark)
		slices.Sort(wantTimedOut)
		slices.Sort(timedOut[k])
		what := fmt.Sprintf("%+v\nrecords %v\n", p, onTime[k])
		equal(t, what+"matches", matches[k], wantMatches...)
		if timeouts {
			equal(t, what+"timed out", timedOut[k], wantTimedOut...)
		}
	}
	if got := h.TakeLate(); !slices.Equal(got, late) {
		t.Errorf("late records %v, want %v", got, late)
	}
	if p.Within > 0 {
		h.ExpectNoState()
	}
}

// One watermark makes many records of each key due, so timers match ahead of their time. The first seed has
// enough keys for the store to prefetch.
func TestPatternKeepsTheResultsOfOneWatermarkInTimeOrder(t *testing.T) {
	for seed := range ifLong(150, 30) {
		r, keys := rand.New(rand.NewPCG(seed, 1)), 6
		p, perKey := patterntest.Random(r), 7
		if seed == 0 {
			keys, perKey = 12_000, 3
		}
		h := patterntest.NewHarness(t, p.Build(), p.TimesOut() && seed%2 == 0,
			streamtest.Parallelism(1), streamtest.Backend(stream.Heap))
		const watermark = 1000
		var want []string
		for k := range keys {
			var records []timedEvent
			for i := range perKey {
				e := timedEvent{Event: event{Key: k, ID: k*perKey + i, Kind: r.IntN(patterntest.Kinds), Value: r.IntN(8)},
					At: r.Int64N(16)}
				h.PushAt(at(e.At), e.Event)
				records = append(records, e)
			}
			matches, _ := patterntest.ExpectedMatches(p, records, watermark)
			want = append(want, matches...)
		}
		h.Watermark(at(watermark))
		h.End()
		got := h.TakeMatches()
		for _, texts := range [][]string{got, h.TakeTimedOut()} {
			if !slices.IsSortedFunc(texts, func(a, b string) int { return timeOf(a) - timeOf(b) }) {
				t.Fatalf("seed %d: the results are not in time order: %q", seed, texts)
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		equal(t, fmt.Sprintf("seed %d", seed), got, want...)
	}
}

// timeOf returns the time in a result of patterntest.WithTime.
func timeOf(text string) int {
	n, _ := strconv.Atoi(text[strings.LastIndex(text, "@")+1:])
	return n
}

// firstID returns the id of the first record in the text of a match.
func firstID(text string) string { return strings.Fields(text)[0][1:] }

// The pattern has partial matches, and records that wait for the watermark, at each checkpoint.
func TestPatternSurvivesACrash(t *testing.T) {
	p := patterntest.Pattern{Within: 40, Skip: "SkipPastLast", Steps: []patterntest.Step{
		{Name: "a", Link: "Begin", Is: 0b0001, Min: 2, Max: 2},
		{Name: "c", Link: "NotFollowedBy", Is: 0b0100},
		{Name: "b", Link: "FollowedBy", Is: 0b0010},
	}}
	in := disorderedRecords(1, 600, 5)
	got := survives(t, func(j *stream.Job) texts { return matchRecords(scripted(j, in), p) }, streamtest.AtRecord(330).Then(3))
	equal(t, "matches", got, expectedMatchesOfRecords(p, in)...)
}

func (r rec) event() event { return event{Key: int(r.Ref), ID: int(r.N), Kind: int(r.At % 3)} }

// matchRecords matches the events of the records. One subtask converts them, so that equal times keep their order.
func matchRecords(in recs, p patterntest.Pattern) texts {
	return patterntest.Matched(stream.Map(in, rec.event, stream.Parallelism(1)), p.Build())
}

// expectedMatchesOfRecords returns the sorted results of matchRecords for an input without late records.
func expectedMatchesOfRecords(p patterntest.Pattern, in []rec) (all []string) {
	ofKey := map[int64][]timedEvent{}
	for _, v := range in {
		ofKey[v.Ref] = append(ofKey[v.Ref], timedEvent{Event: v.event(), At: v.At})
	}
	for _, events := range ofKey {
		matches, _ := patterntest.ExpectedMatches(p, events, 0)
		for _, match := range matches {
			text, _, _ := strings.Cut(match, " @")
			all = append(all, text)
		}
	}
	return sorted(all)
}
