//go:build long

package patterns_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type captures = pattern.Captures[event]

// flaps has the step a in a repeated sequence, and the kinds c and x for its records.
var flaps = pattern.BeginSequence(pattern.Begin("a", isC).FollowedBy("up", isX)).AtLeast(3)

func lastBelow(id int) func(event, captures) bool {
	return func(_ event, earlier captures) bool { return earlier.Last("a").ID < id }
}

func TestShorterRepetitionsTakeLinearWork(t *testing.T) {
	always, none := lastBelow(math.MaxInt), lastBelow(0)
	firstFails := func(_ event, earlier captures) bool { return earlier.First("a").ID < 0 }
	many := func(_ event, earlier captures) bool { return earlier.Count("a") > 5 }
	onlyA := func(e event, earlier captures) bool { return isA(e) && many(e, earlier) }
	onlyX := func(e event, earlier captures) bool { return isX(e) && many(e, earlier) }
	endsLongRun := func(e event, earlier captures) bool { return !isA(e) && none(e, earlier) }
	flapped := flaps.FollowedBy("b", isB)
	expectLinear(t, []growthCase{
		{guessed, "a*", false},
		{guessed.Where(always).SkipPastLast(), "a* b", false},
		{guessed.Where(always).SkipToLast("a"), "ax* b", false},
		{guessed.Where(many).SkipPastLast(), "a* b", false},
		{guessed.Where(lastBelow(50)).SkipPastLast(), "a* b", false},
		{guessed.Where(none), "a* b a* b", false},
		{guessed.Where(firstFails).SkipPastLast(), "a* b a* b", false},
		{guessed.Where(firstFails).FollowedBy("c", isC), "a* b c", false},
		{failures.FollowedByAny("b", isB).Where(none), "a* b", false},
		{failures.NotNext("c", isC).FollowedBy("b", isB).SkipPastLast(), "a* c b", false},
		{failures.NotFollowedBy("c", isC).FollowedBy("b", isB), "a* c a*", false},
		{failures.Consecutive().FollowedBy("b", isB).Where(always).SkipPastLast(), "a* x a* b", false},
		{failures.Until(isX).FollowedBy("b", isB).Where(always).SkipPastLast(), "a* x a* b", false},
		{guessed.FollowedBy("c", isC), "a* b x*", false},
		{guessed.FollowedBy("c", isC).Where(always).SkipPastLast(), "a* b x* c", false},
		{guessed.FollowedBy("c", isC).Where(firstFails), "a* b c", false},
		{guessed.Times(2).Next("c", isC).Where(many).SkipPastLast(), "a* bb c", false},
		{failures.UntilWhere(onlyX).FollowedBy("b", isB).SkipPastLast(), "a* x b", false},
		{failures.UntilWhere(endsLongRun).FollowedBy("b", isB).Where(always).SkipPastLast(), "a* b", false},
		{aThenB.Where(onlyX), "ab*", false},
		{flapped.FollowedBy("end", isA).Where(always).SkipPastLast(), "cx* b a", false},
		{flaps.UntilWhere(onlyA).FollowedBy("b", isB).SkipPastLast(), "cx* b", false},
		{flapped, "cx*", false},
		{flapped.SkipPastLast(), "cx* b", false},
		{flapped.SkipPastLast(), "cax* c b", false},
		{flapped.Where(always).SkipPastLast(), "cx* b", false},
		{flapped.Where(many).SkipPastLast(), "cx* b", false},
		{flapped.Where(firstFails), "cx* b cx* b", false},
		{flapped.FollowedBy("end", isA).SkipPastLast(), "cx* b a", false},
		{flaps.Until(isA).FollowedBy("b", isB).SkipPastLast(), "cx* c a b", false},
		{flaps.Consecutive().Next("b", isB).SkipPastLast(), "cx* b", false},
		{pattern.BeginSequence(pattern.Begin("a", isA)).OneOrMore().FollowedBy("b", isB).SkipPastLast(), "a* b", false},
		{pattern.BeginSequence(guessed).OneOrMore().FollowedBy("c", isC).SkipPastLast(), "a* b c", false},
	})
}

func TestShorterRepetitionsWithLimitsTakeLinearWork(t *testing.T) {
	cases := func(n int) []growthCase {
		long, always := time.Duration(n/2)*time.Millisecond, lastBelow(math.MaxInt)
		return []growthCase{
			{guessed.StepWithin(long), "a* x*", false},
			{guessed.StepWithin(long).SkipPastLast(), "a* b", false},
			{guessed.StepWithin(long).Where(always).SkipPastLast(), "a* b", false},
			{guessed.StepWithin(2 * time.Millisecond).Where(always).SkipPastLast(), "axx* a b", false},
			{failures.StepWithin(long).FollowedBy("b", isB).SkipPastLast(), "a* b", false},
			{flaps.StepWithin(long).FollowedBy("b", isB).StepWithin(long).SkipPastLast(), "cx* b", false},
		}
	}
	const n = 400
	for i, c := range cases(n) {
		for _, within := range []int{n, 10 * n} {
			expectTenfold(t, c, within, c.run(t, n, within), cases(10 * n)[i].run(t, 10*n, 10*within))
		}
	}
}

// randomWhere returns a condition that reads one of some steps in one of the ways that the matcher distinguishes.
func randomWhere(r *rand.Rand, steps []string) func(event, captures) bool {
	step, other := steps[r.IntN(len(steps))], steps[r.IntN(len(steps))]
	reads := []func(captures) int{
		func(c captures) int { return c.Last(step).Value },
		func(c captures) int { return c.Last(step).ID / 8 },
		func(c captures) int { return c.First(step).Value },
		func(c captures) int { return c.Count(step) },
		func(c captures) int { return len(c.All(step)) + c.All(step)[0].Value },
		func(c captures) int { return c.First(other).Value + c.Last(step).Value },
		func(c captures) int {
			if c.First(other).Value < 4 {
				return 1
			}
			return c.Last(step).Value
		},
	}
	read, modulus, holds := reads[r.IntN(len(reads))], 2+r.IntN(7), r.IntN(3) > 0
	return func(e event, earlier captures) bool { return ((e.Value+read(earlier))%modulus == 0) == holds }
}

// lastOfOwnStep is a condition of the step b that reads only its last record, if it has one.
func lastOfOwnStep(e event, earlier captures) bool {
	id, found := matcher.Chain(earlier).Last(1)
	return !found || (int(id.Time)+e.Value)%5 != 0
}

// randomLoop returns a pattern with a repeated step or sequence and later steps. Its loop mostly takes the kinds a and b.
func randomLoop(r *rand.Rand) pattern.Pattern[event] {
	kinds := func(kind int) func(event) bool {
		return (patterntest.KindSet(1)<<kind | patterntest.KindSet(1)<<r.IntN(24)).Has
	}
	millis := func(most int) time.Duration { return time.Duration(1+r.IntN(most)) * time.Millisecond }
	p, names := pattern.Begin("a", kinds(0)), []string{"a"}
	maybe := func(oneIn int, changed pattern.Pattern[event]) {
		if r.IntN(oneIn) == 0 {
			p = changed
		}
	}
	switch r.IntN(6) {
	case 0:
		p = pattern.BeginSequence(p)
	case 1, 2:
		maybe(6, p.NotFollowedBy("gap", kinds(3)))
		p, names = pattern.BeginSequence(p.FollowedBy("b", kinds(1))), append(names, "b")
	case 3:
		p, names = p.FollowedBy("b", kinds(0)), append(names, "b")
		maybe(4, p.Where(randomWhere(r, names[:1])))
		maybe(3, p.Where(lastOfOwnStep))
	}
	p = p.AtLeast(1 + r.IntN(4))
	maybe(8, p.Consecutive())
	maybe(8, p.Until(kinds(3)))
	ends, where := kinds(3), randomWhere(r, names[:1])
	maybe(8, p.UntilWhere(func(e event, earlier captures) bool { return ends(e) && earlier.Count("a") > 0 && where(e, earlier) }))
	maybe(6, p.StepWithin(millis(8)))
	for i := range 1 + r.IntN(3) {
		name := fmt.Sprint("later", i)
		links := []func(string, func(event) bool) pattern.Pattern[event]{
			p.FollowedBy, p.FollowedBy, p.FollowedBy, p.FollowedBy, p.FollowedByAny, p.Next, p.NotNext, p.NotFollowedBy,
		}
		p = links[r.IntN(len(links))](name, kinds(2+r.IntN(2)))
		maybe(2, p.Where(randomWhere(r, names)))
		maybe(4, p.StepWithin(millis(20)))
		maybe(8, p.Optional())
		maybe(6, p.Between(1+r.IntN(2), 2+r.IntN(4)))
	}
	maybe(2, p.Within(millis(60)))
	skips := []pattern.Pattern[event]{p, p.SkipToNext(), p.SkipPastLast(), p.SkipToLast("a"), p.SkipToFirst("later0")}
	return skips[r.IntN(len(skips))]
}

func TestFoldingChangesNoResult(t *testing.T) {
	for seed := range *seeds {
		r := rand.New(rand.NewPCG(seed, 3))
		p := randomLoop(r)
		if _, errs := matcher.Compile(matcher.Builder(p)); len(errs) > 0 {
			continue
		}
		plain, tuned := newHost(t, p, true), newHost(t, p, false)
		plain.Tuning = matcher.Tuning{ShortList: math.MaxInt, ShortRun: math.MaxInt32}
		tuned.Tuning = matcher.Tuning{ShortList: r.IntN(3) * r.IntN(4), Passes: r.Int32N(4), ShortRun: 1 + r.Int32N(3)}
		rarity := 3 + r.IntN(8)
		for e := (timed{}); e.ID < 60 && plain.listed() < 300; e.ID++ {
			e.Kind, e.Value, e.at = r.IntN(2), r.IntN(8), e.at+r.Int64N(3)
			if r.IntN(rarity) == 0 {
				e.Kind += 2
			}
			plain.push(e)
			tuned.push(e)
		}
		if r.IntN(8) == 0 {
			tuned.Shed(func(matcher.Chain) {})
			plain.Shed(func(matcher.Chain) {})
		}
		plain.end(t)
		tuned.end(t)
		want := slices.DeleteFunc(plain.results, func(s string) bool { return strings.HasPrefix(s, "timed out") })
		equal(t, "results", tuned.results, want...)
		if t.Failed() {
			t.Fatalf("seed %d: %v with %+v", seed, p, tuned.Tuning)
		}
	}
}

// Without folding, each of these bursts would leave over a million partial matches.
func TestBurstWithOneMatchDoesNotStopTheJob(t *testing.T) {
	const n = 1500
	for _, c := range []struct {
		pattern pattern.Pattern[event]
		round   string
	}{
		{guessed.StepWithin(time.Minute), "a"},
		{guessed.Where(lastBelow(math.MaxInt)), "a"},
		{flaps.FollowedBy("b", isB), "cx"},
	} {
		h := patterntest.NewHarness(t, c.pattern.Within(time.Hour).SkipPastLast(), false)
		records := n * len(c.round)
		h.PushKinds(1, strings.Repeat(c.round, n))
		h.Watermark(at(int64(records)))
		h.Rescale(2)
		h.PushKinds(records+1, "b")
		h.End()
		if got := h.Take(); len(got) != 1 || len(strings.Fields(got[0])) != records+1 {
			t.Errorf("%v: got %d matches, want one with all records", c.pattern, len(got))
		}
		h.ExpectNoState()
	}
}

func TestLimitAppliesToWhatOneRecordUnfolds(t *testing.T) {
	limit := stream.MaxPartialMatches(1000)
	h := patterntest.NewHarnessWith(t, guessed, false, []stream.Option{limit})
	h.PushKinds(1, strings.Repeat("a", 100))
	h.Watermark(at(100))
	h.PushKinds(101, "b")
	expect.Error(t, h.Try(func() { h.Watermark(at(101)) }), "exceed the limit of 1000")

	h = patterntest.NewHarnessWith(t, guessed, false, []stream.Option{limit, stream.ShedTo(shedTag)})
	shed := streamtest.Side(h.Harness, shedTag)
	h.PushKinds(1, strings.Repeat("a", 100)+"baaab")
	h.Watermark(at(105))
	if got := shed.Take(); len(got) != 1 || patterntest.Text(got[0]) != run(1, 100)+" b101" {
		t.Errorf("%d matches were shed, want one with all records", len(got))
	}
	h.Expect("a102 a103 a104 b105")
}

func TestFoldedMatchesTimeOutAfterARestore(t *testing.T) {
	p := guessed.FollowedBy("c", isC).Within(time.Second)
	timedOut := func(readsFromTheStart bool) []string {
		h := patterntest.NewHarness(t, p, readsFromTheStart)
		h.PushKinds(1, strings.Repeat("a", 15)+"b"+strings.Repeat("a", 15))
		h.Watermark(at(31))
		h = patterntest.NewHarness(t, p, true, streamtest.From(h.Snapshot()))
		h.PushKinds(32, "aa")
		h.End()
		h.ExpectNoState()
		return slices.Sorted(slices.Values(h.TakeTimedOut()))
	}
	equal(t, "timed out", timedOut(false), timedOut(true)...)
}
