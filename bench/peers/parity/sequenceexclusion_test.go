package parity

import (
	"slices"

	"github.com/weirstream/weir/internal/testutil/patterntest"
)

func isRepeatedSequence(s patterntest.Step) bool { return s.Sequence != nil && s.Min > 0 }

// isFlexible reports whether a step, or the end of a sequence, can capture different numbers of records.
func isFlexible(s patterntest.Step) bool {
	return s.Optional || s.Varies() || (s.Sequence != nil && isFlexible(s.Sequence[len(s.Sequence)-1]))
}

// inlined replaces each sequence with its steps, twice if it is repeated, so that all neighbors meet.
func inlined(steps []patterntest.Step) (flat []patterntest.Step) {
	for _, s := range steps {
		if s.Sequence == nil {
			flat = append(flat, s)
			continue
		}
		inner := inlined(s.Sequence)
		inner[0].Link = s.Link
		flat = append(flat, inner...)
		if s.Min > 0 {
			inner[0].Link = "FollowedBy"
			flat = append(flat, inner...)
		}
	}
	return flat
}

func excludedSequences(p patterntest.Pattern) string {
	isTarget := func(s patterntest.Step) bool { return s.Sequence == nil && s.Name == p.SkipTo }
	if p.SkipTo != "" && !slices.ContainsFunc(p.Steps, isTarget) {
		return "Flink refuses to skip to a step of a group"
	}
	return excludedAmong(p.Steps, true)
}

// excludedAmong is exclusion for the sequences among some steps. final is true if no step can follow these.
func excludedAmong(steps []patterntest.Step, final bool) string {
	for i, s := range steps {
		if s.Sequence == nil {
			continue
		}
		isLast := final && i == len(steps)-1
		if why := excludedSequence(s, steps[:i], steps[i+1:], isLast); why != "" {
			return why
		}
		if why := excludedAmong(s.Sequence, isLast && s.Min == 0); why != "" {
			return why
		}
	}
	return ""
}

func excludedSequence(s patterntest.Step, before, after []patterntest.Step, isLast bool) string {
	inside := patterntest.Pattern{Steps: s.Sequence}
	head, tail := s.Sequence[0], s.Sequence[len(s.Sequence)-1]
	relaxedRepeats := s.Min > 0 && s.Inner != "Consecutive"
	relaxedHead := relaxedRepeats || (s.Link != "Begin" && s.Link != "Next")
	switch {
	case s.Until != 0 && s.Max != 0:
		return "Flink refuses Until on a bounded repetition"
	case s.Varies() && relaxedRepeats && !isLast:
		return "after each ignored record, Flink starts the step after a group again"
	case head.Sequence != nil && relaxedHead:
		return "a group at the beginning of a group ignores no record in Flink"
	case head.Min > 0 && head.Inner != s.Inner:
		return "Flink repeats the first step of a group with the contiguity of the group"
	case isNegatedAtEdge(s, previousOf(before), after) || isGreedyAtEdge(s, previousOf(before)):
		return "Flink loses or moves negated and greedy steps at the edges of a group"
	case s.Until != 0 && inside.Has(func(s patterntest.Step) bool { return s.Sequence != nil }):
		return "Until does not reach an inner group in Flink"
	case s.Until != 0 && isFlexible(tail):
		return "Until loses the match in Flink while the last step of a group could still capture"
	}
	return ""
}

// previousOf returns the last of some steps that is required or greedy, or the zero Step.
func previousOf(steps []patterntest.Step) patterntest.Step {
	for _, s := range slices.Backward(steps) {
		if !s.Optional || s.Greedy {
			return s
		}
	}
	return patterntest.Step{}
}

// isNegatedAtEdge reports whether a negated step concerns a point at which a sequence can be left out, end or repeat.
func isNegatedAtEdge(s, previous patterntest.Step, after []patterntest.Step) bool {
	head, tail := s.Sequence[0], s.Sequence[len(s.Sequence)-1]
	atStart := previous.Negated() && (s.Optional || head.Optional)
	afterHead := s.Optional && head.Min > 0 && len(s.Sequence) > 1 && s.Sequence[1].Negated()
	atEnd := tail.Negated() || (s.Min > 0 && previousOf(s.Sequence).Negated())
	repeatsAtEnd := s.Min > 0 || isFlexible(tail) || tail.Sequence != nil
	afterEnd := len(after) > 0 && after[0].Negated() && repeatsAtEnd
	return atStart || afterHead || atEnd || afterEnd
}

func isGreedyAtEdge(s, previous patterntest.Step) bool {
	head, tail := s.Sequence[0], s.Sequence[len(s.Sequence)-1]
	return head.Greedy || tail.Greedy || (previous.Greedy && (s.Optional || head.Optional))
}

func excludedLimits(p patterntest.Pattern) string {
	if p.Within > 0 && p.Has(func(s patterntest.Step) bool { return s.Within > p.Within }) {
		return "Flink refuses a limit of a step above that of the pattern"
	}
	return excludedLimitsAmong(p.Steps, false, false)
}

// excludedLimitsAmong is exclusion for the limits of some steps. Flink applies the limit of the state that the last
// record has led to, so a step must be the only one that a partial match waits for. shared is true if that is not so
// for the first step, and limited if a sequence around the steps has a limit.
func excludedLimitsAmong(steps []patterntest.Step, shared, limited bool) string {
	for _, s := range steps {
		hasLimit := limited || s.Within > 0
		switch {
		case s.Sequence != nil:
			sharesHead := shared || s.Optional || (s.Min > 0 && isFlexible(s))
			if why := excludedLimitsAmong(s.Sequence, sharesHead, hasLimit); why != "" {
				return why
			}
		case hasLimit && s.Min > 0:
			return "Flink does not limit every record of a repetition"
		case hasLimit && s.Optional:
			return "an ignored record ends the limit of an optional step in Flink"
		case hasLimit && shared:
			return "after NotNext or a flexible step, a limit holds in Flink only once a record has been ignored"
		}
		if s.Link != "NotFollowedBy" {
			shared = isFlexible(s) || s.Link == "NotNext"
		}
	}
	return ""
}
