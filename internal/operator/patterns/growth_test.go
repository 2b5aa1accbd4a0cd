//go:build long

package patterns_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	failures = pattern.Begin("a", isA).AtLeast(3)
	guessed  = failures.FollowedBy("b", isB)
)

func isX(e event) bool { return e.Kind == 3 }

// growthCase is a pattern with an input. A word of the input that ends with * is repeated n times.
type growthCase struct {
	pattern  pattern.Pattern[event]
	input    string
	timeouts bool
}

func (c growthCase) run(t *testing.T, n, within int) *host {
	h, id := newHost(t, c.pattern.Within(time.Duration(within)*time.Millisecond), c.timeouts), 0
	for word := range strings.FieldsSeq(c.input) {
		if kinds, repeated := strings.CutSuffix(word, "*"); repeated {
			word = strings.Repeat(kinds, n)
		}
		for _, kind := range word {
			id++
			h.push(timed{event{ID: id, Kind: strings.IndexRune(patterntest.Letters, kind)}, int64(id)})
		}
	}
	h.end(t)
	return h
}

// expectLinear compares work and state at n and 10 n, with timeouts during the input and after it.
// The bound on the work leaves room for sorting results.
func expectLinear(t *testing.T, cases []growthCase) {
	const n = 160
	for _, c := range cases {
		for _, within := range []int{n / 2, 10 * n} {
			expectTenfold(t, c, within, c.run(t, n, within), c.run(t, 10*n, 10*within))
		}
	}
}

func expectTenfold(t *testing.T, c growthCase, within int, small, large *host) {
	t.Helper()
	if large.work() > 25*small.work() || large.peak > 16*small.peak {
		t.Errorf("%v on %q within %d: ten times the records raise the work from %d to %d and the entries from %d to %d",
			c.pattern, c.input, within, small.work(), large.work(), small.peak, large.peak)
	}
}

func TestPatternWithManyOpenStartsOnOneKey(t *testing.T) {
	a := pattern.Begin("a", isA)
	notFirst := func(_ event, earlier pattern.Captures[event]) bool { return earlier.First("a").ID > 1 }
	expectLinear(t, []growthCase{
		{aThenB, "a*", false},
		{aThenB, "ax* b", true},
		{aThenB.Where(notFirst), "a* x* b", true},
		{aThenB.Where(notFirst).SkipPastLast(), "a ab* x*", true},
		{aThenB.FollowedBy("c", isC), "ab* c", true},
		{aThenB.Optional().FollowedBy("c", isC), "a* b* c", true},
		{a.FollowedByAny("b", isB).FollowedBy("c", isC), "a b* x* c", true},
		{a.NotFollowedBy("b", isB), "ax*", true},
		{a.NotNext("c", isC).FollowedBy("b", isB), "axac* b", true},
		{a.Times(12).FollowedBy("b", isB), "a* b", true},
	})
}

func TestBurstsOnOneKeyTakeLinearWork(t *testing.T) {
	a := pattern.Begin("a", isA)
	many := func(_ event, earlier pattern.Captures[event]) bool { return earlier.Count("a") > 5 }
	expectLinear(t, []growthCase{
		{guessed.SkipPastLast(), "a* b", false},
		{guessed.SkipPastLast(), "ax* b", false},
		{guessed.SkipToNext(), "a*", false},
		{guessed.SkipToFirst("b"), "a* b", false},
		{guessed.SkipToLast("a"), "a* b", false},
		{guessed.FollowedBy("c", isC).SkipPastLast(), "a* b* c", false},
		{guessed.OneOrMore().FollowedBy("c", isC).SkipPastLast(), "a* b* c", false},
		{a.OneOrMore().FollowedBy("b", isB).SkipToLast("a"), "a* b", false},
		{a.Between(3, 100_000).FollowedBy("b", isB).SkipPastLast(), "a* b", false},
		{a.FollowedByAny("b", isB).FollowedBy("c", isC).SkipToNext(), "ab* c", false},
		{failures.Combinations().FollowedBy("b", isB).SkipPastLast(), "a* b", false},
		{failures.Consecutive().FollowedBy("b", isB).SkipPastLast(), "a* x a* b", false},
		{failures.Until(isX).FollowedBy("b", isB).SkipPastLast(), "a* x a* b", false},
		{failures.NotFollowedBy("b", isB).SkipPastLast(), "a*", false},
		{failures.Greedy().FollowedBy("b", isB).Where(many).SkipPastLast(), "a* b", false},
		{failures.Greedy().FollowedBy("b", isB), "ax*", false},
		{failures.Consecutive().Next("b", isB), "a* x", false},
		{failures.Next("b", isB), "ax*", false},
	})
}

func TestLimitsOfStepsOnOneKeyTakeLinearWork(t *testing.T) {
	a := pattern.Begin("a", isA)
	cases := func(n int) []growthCase {
		long, short := time.Duration(n/2)*time.Millisecond, 2*time.Millisecond
		return []growthCase{
			{aThenB.StepWithin(long), "a*", true},
			{aThenB.FollowedBy("c", isC).StepWithin(long), "ab* x* c", true},
			{aThenB.FollowedBy("c", isC).StepWithin(long).SkipPastLast(), "a* b x* c", false},
			{aThenB.Optional().StepWithin(long/2).FollowedBy("c", isC).StepWithin(long), "ax*", true},
			{a.Next("b", isB).Optional().FollowedBy("c", isC).StepWithin(long), "ax*", true},
			{a.FollowedByAny("b", isB).FollowedBy("c", isC).StepWithin(long), "aaa b* x*", true},
			{a.NotFollowedBy("b", isB).StepWithin(long), "ax*", true},
			{failures.Greedy().FollowedBy("b", isB).StepWithin(short), "axx*", false},
			{failures.Greedy().StepWithin(long).
				NotFollowedBy("end", never).StepWithin(long).SkipPastLast(), "a* x*", false},
		}
	}
	const n = 400 // A shorter list would hardly move into groups.
	for i, c := range cases(n) {
		for _, within := range []int{n, 10 * n} {
			expectTenfold(t, c, within, c.run(t, n, within), cases(10 * n)[i].run(t, 10*n, 10*within))
		}
	}
}

func TestSequencesOnOneKeyTakeLinearWork(t *testing.T) {
	a, pair := pattern.Begin("a", isA), pattern.Begin("b", isB).FollowedBy("c", isC)
	expectLinear(t, []growthCase{
		{pattern.BeginSequence(pair).Times(3).FollowedBy("a", isA), "bc* a", true},
		{pattern.BeginSequence(pair).Between(1, 3).FollowedBy("a", isA).SkipPastLast(), "bc* x* a", false},
		{a.FollowedBySequence(pair).Optional().FollowedBy("x", isX), "a* bc* x", true},
		{a.FollowedBySequence(pair).OneOrMore().Until(isX).Next("end", never), "a bc* x bc*", false},
		{a.FollowedBySequence(pair).OneOrMore().FollowedBy("x", isX).SkipToNext(), "a bc*", false},
		{pattern.BeginSequence(failures.Greedy().FollowedBy("b", isB)).FollowedBy("c", isC), "a*", false},
	})
}

// Each b extends every partial match, so the work is not linear. The results of that work are pruned.
func TestDuplicatePartialMatchesArePruned(t *testing.T) {
	c := growthCase{guessed.FollowedBy("c", isC).SkipPastLast(), "ab* c", false}
	if small, large := c.run(t, 50, 1000), c.run(t, 200, 1000); large.peak > 6*small.peak {
		t.Errorf("four times the records raise the entries from %d to %d", small.peak, large.peak)
	}
}

func TestWaitingRepetitionKeepsFewLaterRecords(t *testing.T) {
	notFirst := func(_ event, earlier pattern.Captures[event]) bool { return earlier.First("a").ID > 0 }
	h := newHost(t, pattern.Begin("a", isA).Times(12).FollowedBy("b", isA).Where(notFirst), false)
	for id := range 500 {
		h.push(timed{event{ID: id}, int64(id)})
	}
	if n := len(h.records.entries); n > 60 {
		t.Errorf("%d records are stored for 13 partial matches", n)
	}
	h.end(t)
}

// run returns the text of the records from first to last in the step a.
func run(first, last int) string {
	var parts []string
	for id := first; id <= last; id++ {
		parts = append(parts, fmt.Sprint("a", id))
	}
	return strings.Join(parts, " ")
}

func TestBurstOfFailedLoginsDoesNotStopTheJob(t *testing.T) {
	for backend, n := range map[stream.StateBackend]int{stream.Heap: 1000, stream.LSM: 100} {
		h := patterntest.NewHarness(t, guessed.Within(time.Duration(4*n)*time.Millisecond).SkipPastLast(), false, streamtest.Backend(backend))
		h.PushKinds(1, strings.Repeat("a", 3*n))
		h.PushAt(at(50), event{Key: 1, ID: 1}, event{Key: 1, ID: 2}, event{Key: 1, ID: 3}, event{Key: 1, ID: 4, Kind: 1})
		h.Watermark(at(int64(3 * n)))
		equal(t, "the other account", h.TakeMatches(), "a1 a2 a3 b4 @50")
		groups := streamtest.List[matcher.Group](h.Harness, "groups", 0)
		members := streamtest.Map[matcher.Slot, matcher.Member](h.Harness, "group members", 0)
		if len(groups) > 5 || len(members) < 3*n-50 || len(members) > 3*n {
			t.Errorf("%d groups have %d members; want few groups with most of the %d partial matches", len(groups), len(members), 3*n)
		}
		h.Rescale(2)
		h.PushKinds(3*n+1, strings.Repeat("a", 2*n)+"b")
		h.Watermark(at(int64(5*n + 1)))
		equal(t, "the locked account", h.TakeMatches(), fmt.Sprintf("%s b%d @%[2]d", run(n+2, 5*n), 5*n+1))
		h.ExpectNoState()
	}
}

func TestDefaultLimitAllowsABurstWithoutASkipStrategy(t *testing.T) {
	h := patterntest.NewHarness(t, guessed.Within(time.Second), false)
	h.PushKinds(1, strings.Repeat("a", 200))
	h.PushKinds(2001, "aaab")
	h.End()
	h.Expect("a2001 a2002 a2003 b2004")
	h.ExpectNoState()
}

func TestGroupsFollowChangedConditions(t *testing.T) {
	h := patterntest.NewHarness(t, guessed.SkipPastLast(), false)
	h.PushKinds(1, strings.Repeat("a", 100))
	h.Watermark(at(100))
	h = patterntest.NewHarness(t, failures.Where(func(_ event, earlier pattern.Captures[event]) bool {
		return earlier.Count("a") < 102
	}).FollowedBy("b", isB).SkipPastLast(), false, streamtest.From(h.Snapshot()))
	h.PushKinds(101, "aaaab")
	h.End()
	h.Expect(run(1, 102) + " b105")
}
