package patterns_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
)

func buildError(build func(in stream.Stream[event]) stream.Stream[string]) error {
	job := stream.NewJob("job")
	stream.Print(build(jobtest.Script[event](job, "in")), "out")
	_, err := job.Build()
	return err
}

func TestInvalidPatternsAreBuildErrors(t *testing.T) {
	a, b := pattern.Begin("a", isA), pattern.Begin("b", isB)
	long := a
	for i := range 63 {
		long = long.Next(fmt.Sprint(i), isA)
	}
	var zero pattern.Pattern[event]
	for _, c := range []struct {
		pattern pattern.Pattern[event]
		want    string
	}{
		{zero, "it has no steps"},
		{zero.Next("a", isA), "starts with pattern.Begin"},
		{zero.Times(2), "starts with pattern.Begin"},
		{long, "it has 64 steps"},
		{a.Optional(), "all its steps are optional"},
		{a.Between(0, 2).Next("b", isB).Optional(), "all its steps are optional"},
		{a.Next("a", isB), `two steps have the name "a"`},
		{a.Next("", isB), "step 2 has no name"},
		{a.Next("b", nil), `step "b": the condition is nil`},
		{a.Where(nil), "Where: the condition is nil"},
		{a.OneOrMore().Until(nil), "Until: the condition is nil"},
		{a.OneOrMore().UntilWhere(nil), "UntilWhere: the condition is nil"},
		{a.OneOrMore().Until(isB).Until(isC), "already has a condition"},
		{a.Times(0), "Times(0): the count is out of range"},
		{a.AtLeast(-1), "AtLeast(-1): the count is out of range"},
		{a.Between(3, 2), "the lower bound is above"},
		{a.Times(2).OneOrMore(), "already repeated"},
		{a.Consecutive(), "Consecutive: the step is not repeated"},
		{a.Greedy(), "Greedy: the step is not repeated"},
		{a.Until(isB), "Until: the step is not repeated"},
		{a.Times(2).Consecutive().Combinations(), "both Consecutive and Combinations"},
		{a.OneOrMore().Greedy().Combinations(), "cannot be used with Combinations"},
		{a.NotNext("b", isB).Optional(), "a negated step"},
		{a.NotNext("b", isB).Times(2), "a negated step"},
		{a.NotFollowedBy("b", isB), "can never match; add Within"},
		{a.Next("b", isB).Optional().NotNext("c", isC), `cannot follow the optional step "b"`},
		{a.NotFollowedBy("b", isB).NotNext("c", isC), "put NotNext first"},
		{a.Within(0), "Within(0s)"},
		{a.Within(1500 * time.Microsecond), "whole milliseconds"},
		{a.Within(time.Second).Within(time.Minute), "already has Within(1s)"},
		{a.Next("b", isB).StepWithin(0), `step "b": StepWithin(0s): the duration must be a positive`},
		{a.Next("b", isB).StepWithin(time.Second).StepWithin(time.Minute), "already has StepWithin(1s)"},
		{a.StepWithin(time.Second).Next("b", isB), "no previous record"},
		{a.NotFollowedBy("b", isB).StepWithin(time.Second).Next("c", isC), "only at the end of the pattern"},
		{a.NextSequence(zero), "a sequence has no steps"},
		{zero.NextSequence(a), "starts with pattern.Begin"},
		{a.NextSequence(a), `two steps have the name "a"`},
		{a.NextSequence(b.Times(0)), `step "b": Times(0)`},
		{a.NextSequence(b.Optional()), `sequence that begins with "b": all its steps are optional`},
		{pattern.BeginSequence(a).Optional(), "so it matches without any record"},
		{a.NextSequence(b).OneOrMore().Greedy(), "a sequence cannot be greedy"},
		{a.NextSequence(b).Where(func(event, pattern.Captures[event]) bool { return true }), "no condition of its own"},
		{a.NextSequence(b.Within(time.Second)), "call them on the outermost one"},
		{a.NextSequence(b.SkipToNext()), "call them on the outermost one"},
		{a.NextSequence(b.BreakTies(patterntest.CompareEvents)), "call them on the outermost one"},
		{a.NextSequence(b).Times(63), "more than 63 steps"},
		{a.NextSequence(b).Between(1, 1<<30), "more than 63 steps"},
		{a.NextSequence(b).Optional().NotNext("c", isC), `cannot follow the optional sequence that begins with "b"`},
		{pattern.BeginSequence(a.Next("b", isB).Optional()).NotNext("c", isC), `cannot follow the optional step "b"`},
		{a.NextSequence(b.NotFollowedBy("c", isC)), "can never match"},
		{a.BreakTies(nil), "BreakTies: the function is nil"},
		{a.BreakTies(patterntest.CompareEvents).BreakTies(patterntest.CompareEvents), "already has such a function"},
		{a.SkipToFirst("b"), `SkipToFirst("b"): no step`},
		{a.NotNext("b", isB).SkipToLast("b"), `SkipToLast("b"): no step`},
		{a.SkipToNext().SkipPastLast(), "already has the skip strategy SkipToNext"},
	} {
		err := buildError(func(in stream.Stream[event]) stream.Stream[string] { return patterntest.Matched(in, c.pattern) })
		expect.Error(t, err, "harness.go:", `operator "match": invalid pattern: `, c.want)
	}
}

func TestInvalidOptionsAreBuildErrors(t *testing.T) {
	a := pattern.Begin("a", isA)
	for want, opts := range map[string][]stream.Option{
		"MaxPartialMatches(0): the limit must be positive": {stream.MaxPartialMatches(0)},
		"the tag of TimedOutTo has the type":               {stream.TimedOutTo(stream.NewTag[pattern.Match[int]]("t"))},
		"the tag of ShedTo has the type":                   {stream.ShedTo(stream.NewTag[pattern.Match[int]]("t"))},
		"TimedOutTo: a tag needs a name":                   {stream.TimedOutTo(stream.NewTag[match](""))},
		`tag "late" is used with two types`:                {stream.LateTo(patterntest.LateTag), stream.TimedOutTo(stream.NewTag[match]("late"))},
		"is an option of windows":                          {stream.AllowedLateness(time.Second)},
	} {
		expect.Error(t, buildError(func(in stream.Stream[event]) stream.Stream[string] {
			return patterntest.Matched(in, a.Within(time.Second), opts...)
		}), want)
	}
	for want, build := range map[string]func(stream.Stream[event]) stream.Stream[string]{
		"add Within to the pattern": func(in stream.Stream[event]) stream.Stream[string] {
			return patterntest.Matched(in, a, stream.TimedOutTo(patterntest.TimedOutTag))
		},
		"pass the tag to LateTo, TimedOutTo or ShedTo": func(in stream.Stream[event]) stream.Stream[string] {
			out := patterntest.Matched(in, a)
			stream.SideOutput(out, patterntest.TimedOutTag)
			return out
		},
		"emit is nil": func(in stream.Stream[event]) stream.Stream[string] {
			return stream.Match[int, event, string](stream.KeyBy(in, func(event) int { return 0 }), "match", a, nil)
		},
	} {
		expect.Error(t, buildError(build), want)
	}
}
