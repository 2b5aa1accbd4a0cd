package parity

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/patterntest"
)

// exclusion returns why a pattern is not compared, or "" if it is: either Flink refuses the pattern,
// or Flink's output contradicts the pattern. docs/internals/flink.md has an example of each reason. The model
// in internal/tests/operators checks these patterns too.
func exclusion(p patterntest.Pattern) string {
	return cmp.Or(excludedSteps(inlined(p.Steps)), excludedSequences(p), excludedLimits(p))
}

// excludedSteps is exclusion for steps without sequences.
func excludedSteps(steps []patterntest.Step) string {
	for i, s := range steps {
		if s.Negated() {
			continue
		}
		negated := steps[i+1:]
		if n := slices.IndexFunc(negated, func(s patterntest.Step) bool { return !s.Negated() }); n >= 0 {
			negated = negated[:n]
		}
		if why := excludedStep(s, negated, steps[i+1+len(negated):]); why != "" {
			return why
		}
	}
	return ""
}

// excludedStep is exclusion for a step, the negated steps that follow it, and the steps after those.
func excludedStep(s patterntest.Step, negated, rest []patterntest.Step) string {
	notNext, notFollowedBy := 0, 0
	for _, n := range negated {
		if n.Link == "NotNext" {
			notNext++
		} else {
			notFollowedBy++
		}
	}
	optional := 0
	for optional < len(rest) && rest[optional].Optional {
		optional++
	}
	reachable := rest[:min(optional+1, len(rest))]
	greedy := s.Greedy && s.Varies()
	switch {
	case s.Until != 0 && s.Max != 0:
		return "Flink refuses Until on a bounded repetition"
	case s.Greedy && len(negated) == 0 && optional > 0:
		return "Flink refuses an optional step after a greedy step"
	case notNext > 0 && len(rest) > 0 && optional == len(rest):
		return "before optional steps only, Flink applies NotNext to the captured record instead of the next"
	case notFollowedBy > 0 && len(rest) == 0 && s.Varies():
		return "a match that ends with NotFollowedBy times out in Flink unless some record follows the repetition"
	case notFollowedBy > 0 && len(negated) > 1 && s.Min > 0, notFollowedBy > 1 && len(rest) == 0:
		return "Flink ignores some of several negated steps"
	case notFollowedBy > 0 && (isRelaxedRange(s) || slices.ContainsFunc(reachable, isRelaxedRange) || optional > 1):
		return "an ignored record changes where NotFollowedBy applies in Flink"
	case greedy && len(rest) > 0 && (notNext > 0 || optional > 0):
		return "an ignored record ends the effect of Greedy in Flink, or the match is lost"
	case notFollowedBy > 0 && optional > 0 && rest[0].Greedy && rest[0].Varies():
		return "after NotFollowedBy, Greedy has no effect in Flink while the optional step is empty"
	case greedy && s.Until != 0 && len(rest) > 0 && rest[0].Link != "Next":
		return "after an ignored record, Until does not end the effect of Greedy in Flink"
	}
	return ""
}

func isRelaxedRange(s patterntest.Step) bool { return s.Min < s.Max && s.Inner != "Consecutive" }

// step returns a step that accepts the records of one letter.
func step(link, letter string, refine patterntest.Step) patterntest.Step {
	refine.Link, refine.Name, refine.Is = link, letter, kindOf(letter)
	return refine
}

// sequence returns a step that is a sequence.
func sequence(link string, refine patterntest.Step, steps ...patterntest.Step) patterntest.Step {
	refine.Link = link
	refine.Name = steps[0].Name
	refine.Sequence = steps
	return refine
}

func kindOf(letter string) patterntest.KindSet { return 1 << strings.Index(letters, letter) }

// actionsOf returns a record for each letter, whose time and id count from 1, and a watermark after all time limits.
func actionsOf(input string) (actions []action) {
	for i, letter := range input {
		e := &event{ID: i + 1, Kind: strings.IndexRune(letters, letter)}
		actions = append(actions, action{Time: int64(e.ID), Record: e})
	}
	return append(actions, action{Time: 100})
}

const letters = "abcx"

// defects holds the examples of docs/internals/flink.md, with the matches of both engines. The ids of the
// records count from 1.
var defects = func() []defect {
	type s = patterntest.Step
	a := step("Begin", "a", s{})
	notB := step("NotFollowedBy", "b", s{})
	thenC := step("FollowedBy", "c", s{})
	headB, thenB := step("Begin", "b", s{}), step("FollowedBy", "b", s{})
	return []defect{
		{[]s{a, step("NotNext", "b", s{}), step("FollowedBy", "c", s{Optional: true})}, "abax", "a1, a3", "a3"},
		{[]s{step("Begin", "a", s{Min: 1}), notB}, "a", "", "a1"},
		{[]s{a, notB, step("NotFollowedBy", "c", s{})}, "ab", "a1", ""},
		{[]s{step("Begin", "a", s{Min: 1, Max: 2}), notB, thenC}, "axbac", "a1 a4 c5, a4 c5", "a4 c5"},
		{[]s{step("Begin", "a", s{Min: 1, Greedy: true}), step("NotNext", "b", s{}), thenC}, "axac", "a1 a3 c4, a1 c4, a3 c4", "a1 a3 c4, a3 c4"},
		{[]s{step("Begin", "a", s{Min: 1, Greedy: true, Until: notB.Is}), thenC}, "axbac", "a4 c5", "a1 c5, a4 c5"},
		{[]s{a, notB, step("FollowedBy", "c", s{Min: 1, Optional: true, Greedy: true}), {Link: "Next", Name: "d", Is: thenC.Is}}, "ac", "a1 d2", ""},

		{[]s{a, step("FollowedBy", "b", s{Min: 2, Max: 2, Within: 3})}, "abxxb", "a1 b2 b5", ""},
		{[]s{a, step("FollowedBy", "b", s{Optional: true, Within: 3}), thenC}, "axxbc", "a1 b4 c5, a1 c5", "a1 c5"},
		{[]s{a, step("NotNext", "x", s{}), step("FollowedBy", "b", s{Within: 1})}, "ab", "a1 b2", ""},

		{[]s{sequence("Begin", s{Min: 1}, a, thenB), step("Next", "c", s{})}, "abxc", "a1 b2 c4", ""},
		{[]s{a, sequence("FollowedBy", s{}, sequence("Begin", s{}, headB))}, "axb", "", "a1 b3"},
		{[]s{sequence("Begin", s{}, step("Begin", "a", s{Min: 2, Max: 2, Inner: "Consecutive"}))}, "axa", "a1 a3", ""},
		{[]s{sequence("Begin", s{}, a, notB), thenC}, "abc", "a1 c3", ""},
		{[]s{sequence("Begin", s{Min: 1, Until: kindOf("x")}, a,
			sequence("FollowedBy", s{}, headB))}, "axb", "a1 b3", ""},
		{[]s{sequence("Begin", s{Min: 1, Inner: "Consecutive", Until: kindOf("x")}, a,
			step("Next", "b", s{Optional: true})), thenC}, "axc", "", "a1 c3"},
	}
}()

type defect struct {
	steps              []patterntest.Step
	input, flink, weir string
}

// defectCase checks that the reasons for the exclusions still hold.
func defectCase(_ *rand.Rand, i int) testCase {
	d := defects[i%len(defects)]
	p := patterntest.Pattern{Steps: d.steps, Within: 10}
	actions := actionsOf(d.input)
	return testCase{Operator: "pattern", Spec: p, Actions: actions, compare: func(t *testing.T, flink []output) (_, _ []output) {
		if exclusion(p) == "" {
			t.Error("the pattern is not excluded")
		}
		flink = inRecordOrder(p, actions, flink)
		if weir, flink := mainTexts(runPattern(t, p, actions)), mainTexts(flink); weir != d.weir || flink != d.flink {
			t.Errorf("%v on %s: Weir gives %q and Flink %q, want %q and %q", p.Build(), d.input, weir, flink, d.weir, d.flink)
		}
		return nil, nil
	}}
}

func mainTexts(outputs []output) string {
	var texts []string
	for _, o := range outputs {
		if o.Channel == "main" {
			texts = append(texts, o.Text)
		}
	}
	slices.Sort(texts)
	return strings.Join(texts, ", ")
}
