package parity

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// emphases has what the pattern of a case must have, in turn. The rarer features are excluded more often, so they would
// hardly be compared otherwise.
var emphases = []func(patterntest.Step) bool{
	func(patterntest.Step) bool { return true },
	func(s patterntest.Step) bool { return s.Sequence != nil && (s.Min > 0 || s.Optional) },
	func(patterntest.Step) bool { return true },
	func(s patterntest.Step) bool { return s.Within > 0 },
}

func patternCase(r *rand.Rand, i int) testCase {
	p := patterntest.Random(r)
	for !p.Has(emphases[i%len(emphases)]) || exclusion(p) != "" {
		p = patterntest.Random(r)
	}
	records := 30
	if p.Explodes() {
		records = 14
	}
	return comparePattern(p, randomActions(r, records, 2, 1, 2))
}

// untilCase has an optional greedy step with Until, which exclusion leaves out before a step that ignores records. Here
// no record is ignored before the only one that satisfies Until.
func untilCase(r *rand.Rand, _ int) testCase {
	links := []string{"Next", "FollowedBy", "FollowedByAny"}
	greedy := step(links[r.IntN(3)], "b", patterntest.Step{Min: 1 + r.IntN(2), Optional: true, Greedy: true})
	greedy.Until = kindOf("x")
	greedy.Inner = []string{"", "Consecutive"}[r.IntN(2)]
	last := step(links[r.IntN(3)], "c", patterntest.Step{})
	if r.IntN(2) == 0 {
		greedy.Is |= greedy.Until
	}
	if r.IntN(2) == 0 {
		last.Is |= kindOf("b")
	}
	input := "a" + strings.Repeat("b", r.IntN(2)*r.IntN(4)) + "x"
	for range 6 {
		input += string("abbc"[r.IntN(4)])
	}
	steps := []patterntest.Step{step("Begin", "a", patterntest.Step{}), greedy, last}
	return comparePattern(patterntest.Pattern{Steps: steps, Within: 10}, actionsOf(input))
}

func comparePattern(p patterntest.Pattern, actions []action) testCase {
	// Flink handles a timeout at the next record or watermark, and gives that time to the matches that
	// the timeout completes or releases. Weir handles a timeout at its own time.
	all := p.AllSteps()
	timeoutsEmit := p.TimesOut() && (p.Skip != "" || all[len(all)-1].Link == "NotFollowedBy")
	c := testCase{Operator: "pattern", Spec: p, Actions: actions, EachMillisecond: timeoutsEmit}
	if p.Has(func(s patterntest.Step) bool { return s.Within > 0 }) {
		c.EachMillisecond = true // If both kinds of limit have passed, Flink reports the time of the step's.
		c.TimersUntil = actions[len(actions)-1].Time
	}
	c.compare = func(t *testing.T, flink []output) (_, _ []output) {
		weir := withoutRepeatedTimeoutsOfSequences(p, runPattern(t, p, actions))
		flink = withoutRepeatedTimeouts(inRecordOrder(p, actions, flink))
		if p.Skip == "" {
			return weir, flink
		}
		undefined := afterTie(t, p, actions, weir)
		return slices.DeleteFunc(weir, undefined), slices.DeleteFunc(flink, undefined)
	}
	return c
}

// inRecordOrder sorts the records of each match as Weir does. Flink lists them by step.
func inRecordOrder(p patterntest.Pattern, actions []action, outputs []output) []output {
	records := map[string]patterntest.TimedEvent{}
	for _, a := range actions {
		if a.Record != nil {
			records[idOf(*a.Record)] = patterntest.TimedEvent{Event: *a.Record, At: a.Time}
		}
	}
	for i, o := range outputs {
		words := strings.Fields(o.Text)
		slices.SortFunc(words, func(a, b string) int {
			x, y := records[a[1:]], records[b[1:]]
			return cmp.Or(p.Compare(x, y), cmp.Compare(x.ID, y.ID))
		})
		outputs[i].Text = strings.Join(words, " ")
	}
	return outputs
}

// withoutRepeatedTimeoutsOfSequences is withoutRepeatedTimeouts for Weir, which repeats a partial match only if its
// records can be divided into the repetitions of a sequence in several ways.
func withoutRepeatedTimeoutsOfSequences(p patterntest.Pattern, outputs []output) []output {
	if p.Has(isRepeatedSequence) {
		return withoutRepeatedTimeouts(outputs)
	}
	return outputs
}

var timedOutTag = stream.NewTag[pattern.Match[event]]("timed out")

func runPattern(t *testing.T, p patterntest.Pattern, actions []action) (outputs []output) {
	opts := []stream.Option{stream.LateTo(lateTag), stream.MaxPartialMatches(math.MaxInt)}
	if p.TimesOut() {
		opts = append(opts, stream.TimedOutTo(timedOutTag))
	}
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return stream.Match(stream.KeyBy(in, keyOf), "pattern", p.Build(),
			func(_ int, m pattern.Match[event]) string { return patterntest.Text(m) }, opts...)
	})
	late := streamtest.Side(h, lateTag)
	var timedOut *streamtest.Output[pattern.Match[event]]
	if p.TimesOut() {
		timedOut = streamtest.Side(h, timedOutTag)
	}
	for i, a := range actions {
		apply(h, a)
		outputs = take(take(outputs, i, "main", h.Output, itself), i, "late", late, idOf)
		if timedOut != nil {
			outputs = take(outputs, i, "timed out", timedOut, patterntest.Text)
		}
	}
	return outputs
}

// withoutRepeatedTimeouts keeps one of equal timed-out matches. Flink reports a partial match once
// for each step that it waits for, and Weir reports it once.
func withoutRepeatedTimeouts(outputs []output) []output {
	seen := map[output]bool{}
	return slices.DeleteFunc(outputs, func(o output) bool {
		repeated := seen[o] && o.Channel == "timed out"
		seen[o] = true
		return repeated
	})
}

// afterTie returns a function that reports whether an output may depend on a tie. In a tie, several
// complete matches begin with the same record, and the first that is emitted discards others. Flink
// does not define which is first. Ties are found among the matches of the pattern without its skip
// strategy.
func afterTie(t *testing.T, p patterntest.Pattern, actions []action, weir []output) func(output) bool {
	keys := map[int]int{}
	for _, a := range actions {
		if a.Record != nil {
			keys[a.Record.ID] = a.Record.Key
		}
	}
	firstID := func(o output) int {
		first, _, _ := strings.Cut(o.Text, " ")
		id, _ := strconv.Atoi(first[1:])
		return id
	}
	p.Skip = ""
	completed := map[int][]int64{}
	for _, o := range runPattern(t, p, actions) {
		if o.Channel == "main" {
			completed[firstID(o)] = append(completed[firstID(o)], o.Time)
		}
	}
	tied := map[int]int64{}
	for _, o := range slices.Backward(weir) {
		if o.Channel != "main" {
			continue
		}
		if times := completed[firstID(o)]; len(times) > 1 && times[1] <= o.Time {
			tied[keys[firstID(o)]] = o.Time
		}
	}
	return func(o output) bool {
		if o.Channel == "late" {
			return false
		}
		since, ok := tied[keys[firstID(o)]]
		return ok && o.Time >= since
	}
}
