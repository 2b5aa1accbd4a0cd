package patterns_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
)

// TestExamples has the examples of docs/jobs/patterns.md. Records are numbered from 1.
func TestExamples(t *testing.T) {
	a, b := pattern.Begin("a", isA), pattern.Begin("b", isB)
	run, limit := b.OneOrMore().Consecutive().Next("c", isC), 10*time.Millisecond
	pairs := pattern.BeginSequence(a.FollowedBy("b", isB))
	const gap = 3 * time.Millisecond
	for _, c := range []struct {
		pattern     pattern.Pattern[event]
		input, want string
	}{
		{a.Next("b", isB), "axbb", ""},
		{a.FollowedBy("b", isB), "axbb", "a1 b3"},
		{a.FollowedByAny("b", isB), "axbb", "a1 b3, a1 b4"},
		{a.NotNext("c", isC).FollowedBy("b", isB), "acaxcb", "a3 b6"},
		{a.NotFollowedBy("c", isC).FollowedBy("b", isB), "axcab", "a4 b5"},
		{a.NotFollowedBy("b", isB).Within(limit), "aba", "a3"},
		{a.FollowedBy("b", isB).Optional().FollowedBy("c", isC), "abc", "a1 b2 c3, a1 c3"},
		{a.Times(2), "axaa", "a1 a3, a3 a4"},
		{a.Times(2).Consecutive(), "axaa", "a3 a4"},
		{a.Times(2).Combinations(), "axaa", "a1 a3, a1 a4, a3 a4"},
		{a.FollowedBy("b", isB).OneOrMore().FollowedBy("c", isC), "abbc", "a1 b2 b3 c4, a1 b2 c4"},
		{a.FollowedBy("b", isB).OneOrMore().Greedy().FollowedBy("c", isC), "abbc", "a1 b2 b3 c4"},
		{a.FollowedBy("b", isB).OneOrMore().Until(isC), "abbcb", "a1 b2, a1 b2 b3"},
		{a.FollowedBy("b", isB).Between(0, 1).Next("c", isC), "ac", "a1 c2"},
		{a.Next("any", pattern.Any), "ax", "a1 any2"},
		{run, "bbbc", "b1 b2 b3 c4, b2 b3 c4, b3 c4"},
		{run.SkipPastLast(), "bbbc", "b1 b2 b3 c4"},
		{run.SkipToFirst("c"), "bbbc", "b1 b2 b3 c4"},
		{run.SkipToLast("b"), "bbbc", "b1 b2 b3 c4, b3 c4"},
		{b.OneOrMore().FollowedBy("c", isC).SkipToNext(), "bbbc", "b1 b2 b3 c4, b2 b3 c4, b3 c4"},
		{a.FollowedBy("b", isB).StepWithin(gap), "axab", "a3 b4"},
		{a.Times(3).StepWithin(gap), "axxaaxa", "a4 a5 a7"},
		{a.FollowedBy("b", isB).NotFollowedBy("c", isC).StepWithin(gap), "abxcabxxc", "a5 b6"},
		{a.AtLeast(2).Greedy().StepWithin(gap).NotFollowedBy("end", never).StepWithin(gap).SkipPastLast(),
			"aaxaxxaxxaa", "a1 a2 a4, a10 a11"},
		{pairs.Times(2), "abxab", "a1 b2 a4 b5"},
		{pairs.Times(2).Consecutive(), "abxabab", "a4 b5 a6 b7"},
		{pairs.OneOrMore().Next("c", isC), "ababc", "a1 b2 a3 b4 c5, a3 b4 c5"},
		{pairs.AtLeast(2).Until(isC), "abacbabab", "a6 b7 a8 b9"},
		{a.FollowedBySequence(b.Next("c", isC)).Optional().FollowedBy("any", pattern.Any),
			"abcx", "a1 any2, a1 b2 c3 any4"},
		{pattern.BeginSequence(a.OneOrMore()).Between(1, 2).Next("b", isB).SkipToLast("a"), "aab", "a1 a2 b3, a2 b3"},

		// Flink gives other results for these.
		{a.NotNext("b", isB).FollowedBy("c", isC).Optional(), "abax", "a3"},
		{a.OneOrMore().NotFollowedBy("b", isB).Within(limit), "a", "a1"},
		{a.NotFollowedBy("b", isB).NotFollowedBy("c", isC).Within(limit), "ab", ""},
		{a.Between(1, 2).NotFollowedBy("b", isB).FollowedBy("c", isC), "axbac", "a4 c5"},
		{a.OneOrMore().Greedy().NotNext("b", isB).FollowedBy("c", isC), "axac", "a1 a3 c4, a3 c4"},
		{a.OneOrMore().Greedy().Until(isB).FollowedBy("c", isC), "axbac", "a1 c5, a4 c5"},
		{a.NotFollowedBy("b", isB).FollowedBy("c", isC).AtLeast(0).Greedy().Next("d", isC), "ac", ""},
	} {
		t.Run(c.pattern.String(), func(t *testing.T) {
			h := patterntest.NewHarness(t, c.pattern, false)
			h.PushKinds(1, c.input)
			h.End()
			if got := strings.Join(h.Take(), ", "); got != c.want {
				t.Errorf("%s gives %q, want %q", c.input, got, c.want)
			}
		})
	}
}

func TestConditionsSeeEarlierCaptures(t *testing.T) {
	var seen [][]int
	p := pattern.Begin("a", isA).Times(2).FollowedBy("b", isB).Where(func(_ event, earlier pattern.Captures[event]) bool {
		seen = append(seen, []int{earlier.First("a").ID, earlier.Last("a").ID, earlier.Count("a"), earlier.Count("b"), earlier.All("a")[0].ID})
		return true
	}).Where(func(e event, _ pattern.Captures[event]) bool { return e.ID > 4 })
	h := patterntest.NewHarness(t, p, false)
	h.PushKinds(1, "axabb")
	h.End()
	h.Expect("a1 a3 b5")
	if want := []int{1, 3, 2, 0, 1}; len(seen) == 0 || !slices.Equal(seen[0], want) {
		t.Errorf("the condition saw %v, want %v", seen, want)
	}
}

func TestConditionsSeeAllRepetitionsOfASequence(t *testing.T) {
	var seen []int
	calls := 0
	pair := pattern.Begin("a", isA).Next("b", func(e event) bool { calls++; return isB(e) })
	p := pattern.BeginSequence(pair).AtLeast(4).Next("c", isC)
	p = p.Where(func(_ event, earlier pattern.Captures[event]) bool {
		seen = []int{earlier.First("a").ID, earlier.Last("a").ID, earlier.Count("a"), earlier.All("b")[1].ID}
		return true
	})
	h := patterntest.NewHarness(t, p, false)
	h.PushKinds(1, "ababababc")
	h.End()
	h.Expect("a1 b2 a3 b4 a5 b6 a7 b8 c9")
	if want := []int{1, 7, 4, 4}; !slices.Equal(seen, want) || calls != 4 {
		t.Errorf("Where saw %v, want %v; the condition of b ran %d times for 4 records", seen, want, calls)
	}
}

func TestConditionThatNamesNoRecordFailsTheJob(t *testing.T) {
	for step, want := range map[string]string{"typo": `the pattern has no step "typo"`, "a": `no record is captured for step "a"`} {
		h := patterntest.NewHarness(t, pattern.Begin("a", isA).Where(func(_ event, earlier pattern.Captures[event]) bool {
			return earlier.Last(step).ID > 0
		}), false)
		h.PushKinds(1, "a")
		expect.Error(t, h.Try(h.End), want, `"match"`, "key 0")
	}
}

func TestAccessorsOfAMatch(t *testing.T) {
	m := match{Records: []pattern.Record[event]{{Step: "a", Value: event{ID: 1}}, {Step: "a", Value: event{ID: 2}}, {Step: "b"}}}
	if m.First("a").ID != 1 || m.Last("a").ID != 2 || m.Count("a") != 2 || len(m.All("b")) != 1 || m.All("c") != nil {
		t.Errorf("wrong records from %v", m)
	}
}

func TestPatternsAreImmutable(t *testing.T) {
	base := pattern.Begin("a", isA).Next("b", isB).Next("c", isC)
	one, two := base.Next("d", isA), base.Times(2).Next("e", isA).Within(time.Second)
	equal(t, "patterns", []string{base.String(), one.String(), two.String()},
		`Begin("a").Next("b").Next("c")`, `Begin("a").Next("b").Next("c").Next("d")`, `Begin("a").Next("b").Next("c").Times(2).Next("e").Within(1s)`)
}

// Snapshots store the description, so it must not change.
func TestDescription(t *testing.T) {
	p := pattern.Begin("a", isA).OneOrMore().Consecutive().Greedy().Until(isB).NotNext("b", isB).NotFollowedBy("c", isC).
		FollowedByAny("d", isA).Between(0, 3).Combinations().FollowedBy("e", isA).Within(time.Minute).SkipToLast("d")
	equal(t, "description", []string{p.String()}, `Begin("a").AtLeast(1).Consecutive().Greedy().Until().NotNext("b").NotFollowedBy("c").`+
		`FollowedByAny("d").Between(1, 3).Optional().Combinations().FollowedBy("e").Within(1m0s).SkipToLast("d")`)
	p = pattern.BeginSequence(pattern.Begin("a", isA).NextSequence(pattern.Begin("b", isB)).Optional()).Times(2).
		FollowedBy("c", isC).StepWithin(time.Second).BreakTies(patterntest.CompareEvents)
	equal(t, "description", []string{p.String()},
		`BeginSequence(Begin("a").NextSequence(Begin("b")).Optional()).Times(2).FollowedBy("c").StepWithin(1s)`)
}

// The step "errors" accepts the records b and x, and x ends it.
func TestUntilEndsTheReservationOfAnEmptyGreedyStep(t *testing.T) {
	a, isError := pattern.Begin("a", isA), func(e event) bool { return isB(e) || e.Kind == 3 }
	for _, c := range []struct {
		start pattern.Pattern[event]
		want  string
	}{
		{a.Next("errors", isError), "a1 c4"},
		{a.FollowedBy("errors", isError), "a1 c4"},
		{a.FollowedByAny("errors", isError), "a1 errors3 c4, a1 c4"},
	} {
		p := c.start.AtLeast(0).Greedy().Until(func(e event) bool { return e.Kind == 3 }).FollowedBy("c", isC)
		h := patterntest.NewHarness(t, p, false)
		h.PushKinds(1, "axbc")
		h.Watermark(at(2))
		h.Rescale(2).End()
		equal(t, p.String(), []string{strings.Join(h.Take(), ", ")}, c.want)
	}
}
