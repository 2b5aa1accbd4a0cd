package matcher

import (
	"fmt"
	"slices"
	"strings"
)

// This file finds the steps on which Greedy has no effect.

// endsMatch reports whether each record of a final step completes a match at once, so that Greedy cannot make the
// match longer. An optional step is different after a negated one: the match without it waits for the next record,
// which Greedy can reserve.
func (b Builder) endsMatch(final Step) bool { return !final.Optional || !hasNegated(b.steps) }

func hasNegated(steps []Step) bool {
	return slices.ContainsFunc(steps, func(s Step) bool { return s.Link.negated() || hasNegated(s.Sequence) })
}

// finalStep returns the step that no other can follow. ok is false if the pattern ends with a repeated sequence.
func (b Builder) finalStep() (s Step, ok bool) {
	end := endOf(b.steps[len(b.steps)-1])
	isRepeatedSequence := func(s Step) bool { return s.Sequence != nil && s.Max != 1 }
	return end[len(end)-1], !slices.ContainsFunc(end, isRepeatedSequence)
}

// ignoresGreedy reports whether a step has the same matches and stored partial matches with and without Greedy.
func (b Builder) ignoresGreedy(s Step) bool {
	if s.Sequence != nil {
		return false
	}
	final, ok := b.finalStep()
	return s.Min == s.Max || ok && s.Name == final.Name && b.endsMatch(final)
}

// greedyMistakes names a final step that asks in vain for a whole run. A step with a fixed number of records gets
// what it asks for.
func (b Builder) greedyMistakes() []string {
	final, _ := b.finalStep()
	if !final.reserves() || !b.ignoresGreedy(final) {
		return nil
	}
	return []string{fmt.Sprintf("Greedy has no effect on the last step %q, because a match is emitted as soon as it is "+
		"complete; remove it, or add a step for the record that ends the run, or wait for a time limit with a final "+
		"NotFollowedBy whose condition is always false", final.Name)}
}

// optionalGreedy stands for a call of Greedy that may be missing. Names are quoted, so they cannot contain it.
const optionalGreedy = "\x00"

// Template is like String for a valid pattern, but leaves open each Greedy that would have no effect; see [Fits].
func (b Builder) Template() string { return b.describe(b.ignoresGreedy) }

// Fits reports whether a result of Builder.String fits a result of Builder.Template.
func Fits(description, template string) bool {
	for i, part := range strings.Split(template, "."+optionalGreedy) {
		if i > 0 {
			description = strings.TrimPrefix(description, ".Greedy()")
		}
		var ok bool
		if description, ok = strings.CutPrefix(description, part); !ok {
			return false
		}
	}
	return description == ""
}
