package matcher

import (
	"fmt"
	"regexp"
	"strings"
)

// String describes the pattern, except for its conditions and BreakTies, as the calls that build it.
// Snapshots store the text and compare it on restore, so the text of a pattern must never change.
func (b Builder) String() string { return b.describe(func(Step) bool { return false }) }

// describe writes optionalGreedy for the steps that satisfy isOpen.
func (b Builder) describe(isOpen func(Step) bool) string {
	var calls []string
	add := func(when bool, format string, args ...any) {
		if when {
			calls = append(calls, fmt.Sprintf(format, args...))
		}
	}
	for i, s := range b.steps {
		method := s.Link.String()
		if i == 0 {
			method = "Begin"
		}
		add(s.Sequence == nil, "%s(%q)", method, s.Name)
		add(s.Sequence != nil, "%sSequence(%s)", method, Builder{steps: s.Sequence}.describe(isOpen))
		add(s.Min == s.Max && s.Min > 1, "Times(%d)", s.Min)
		add(s.Min < s.Max && s.Max < Unbounded, "Between(%d, %d)", s.Min, s.Max)
		add(s.Min < s.Max && s.Max == Unbounded, "AtLeast(%d)", s.Min)
		add(s.Optional, "Optional()")
		add(s.Inner == Next, "Consecutive()")
		add(s.Inner == FollowedByAny, "Combinations()")
		add(s.Greedy && !isOpen(s), "Greedy()")
		add(isOpen(s), optionalGreedy)
		add(s.hasUntil(), "Until()")
		add(s.Within != 0, "StepWithin(%v)", s.Within)
	}
	add(b.within != 0, "Within(%v)", b.within)
	add(b.skip == SkipToNext || b.skip == SkipPastLast, "%v()", b.skip)
	add(b.skip == SkipToFirst || b.skip == SkipToLast, "%v(%q)", b.skip, b.skipTo)
	return strings.Join(calls, ".")
}

// quoted matches the name of a step in a description.
const quoted = `"(?:[^"\\]|\\.)*"`

// withinCall matches the call of Within at the end of a description, and not in the name of a step.
var withinCall = regexp.MustCompile(`\.Within\(([^)"]+)\)(\.Skip\w+\((?:` + quoted + `)?\))?$`)

// CutWithin splits a result of Builder.String into the time limit and all other calls.
func CutWithin(description string) (rest, limit string) {
	m := withinCall.FindStringSubmatch(description)
	if m == nil {
		return description, "no limit"
	}
	return strings.TrimSuffix(description, m[0]) + m[2], m[1]
}

// nameOrStepWithin also matches names, so that a search never begins inside one.
var nameOrStepWithin = regexp.MustCompile(quoted + `|\.StepWithin\([^)]*\)`)

// WithoutStepLimits removes the calls of StepWithin from a result of Builder.String.
func WithoutStepLimits(description string) string {
	return nameOrStepWithin.ReplaceAllStringFunc(description, func(found string) string {
		if strings.HasPrefix(found, `"`) {
			return found
		}
		return ""
	})
}
