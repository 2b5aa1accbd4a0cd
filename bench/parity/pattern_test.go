package parity

import (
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

func patternCase(r *rand.Rand, _ int) testCase {
	p := patterntest.Random(r)
	for exclusion(p) != "" || slices.ContainsFunc(p.Steps, func(s patterntest.Step) bool { return s.Within > 0 || s.Sequence != nil }) {
		p = patterntest.Random(r)
	}
	records := 30
	if slices.ContainsFunc(p.Steps, func(s patterntest.Step) bool { return s.Inner == "Combinations" }) {
		records = 14
	}
	actions := randomActions(r, records, 2, 1, 2)
	// Flink handles a timeout at the next record or watermark, and gives that time to the matches that
	// the timeout completes or releases. Weir handles a timeout at its own time.
	timeoutsEmit := p.Within > 0 && (p.Skip != "" || p.Steps[len(p.Steps)-1].Link == "NotFollowedBy")
	return testCase{
		Operator: "pattern", Spec: p, Actions: actions, EachMillisecond: timeoutsEmit,
		compare: func(t *testing.T, flink []output) (_, _ []output) {
			weir := runPattern(t, p, actions)
			flink = withoutRepeatedTimeouts(flink)
			if p.Skip == "" {
				return weir, flink
			}
			undefined := afterTie(t, p, actions, weir)
			return slices.DeleteFunc(weir, undefined), slices.DeleteFunc(flink, undefined)
		},
	}
}

var timedOutTag = stream.NewTag[pattern.Match[event]]("timed out")

func runPattern(t *testing.T, p patterntest.Pattern, actions []action) (outputs []output) {
	opts := []stream.Option{stream.LateTo(lateTag), stream.MaxPartialMatches(math.MaxInt)}
	if p.Within > 0 {
		opts = append(opts, stream.TimedOutTo(timedOutTag))
	}
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return stream.Match(stream.KeyBy(in, keyOf), "pattern", p.Build(),
			func(_ int, m pattern.Match[event]) string { return patterntest.Text(m) }, opts...)
	})
	late := streamtest.Side(h, lateTag)
	var timedOut *streamtest.Output[pattern.Match[event]]
	if p.Within > 0 {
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
