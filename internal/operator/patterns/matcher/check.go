package matcher

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// checker collects the mistakes that concern more than one call of the builder.
type checker struct {
	errs []error
	// named has the steps so far, without the sequences around them.
	named []Step
}

func (c *checker) failf(format string, args ...any) {
	c.errs = append(c.errs, fmt.Errorf(format, args...))
}

func (b Builder) check() []error {
	if len(b.steps) == 0 {
		return []error{errors.New("it has no steps; create it with pattern.Begin")}
	}
	var c checker
	c.checkSteps(b.steps)
	if len(c.named) > MaxSteps {
		c.failf("it has %d steps; at most %d are possible", len(c.named), MaxSteps)
	}
	if requiredSteps(b.steps) == 0 {
		c.failf("all its steps are optional, so it matches without any record; make one step required")
	}
	c.checkLimits(b)
	if b.skip == SkipToFirst || b.skip == SkipToLast {
		if i := stepNamed(c.named, b.skipTo); i < 0 || c.named[i].Link.negated() {
			c.failf("%v(%q): no step of that name captures records", b.skip, b.skipTo)
		}
	}
	return c.errs
}

func (c *checker) checkSteps(steps []Step) {
	for i, s := range steps {
		if s.Sequence != nil {
			c.checkSteps(s.Sequence)
			if requiredSteps(s.Sequence) == 0 {
				c.failf("%s: all its steps are optional; "+
					"make one of them required, and the sequence optional", s.label())
			}
			continue
		}
		if s.Name == "" {
			c.failf("step %d has no name", len(c.named)+1)
		} else if stepNamed(c.named, s.Name) >= 0 {
			c.failf("two steps have the name %q", s.Name)
		}
		c.named = append(c.named, s)
		if s.Greedy && s.Inner == FollowedByAny {
			c.failf("step %q: Greedy leaves out no record, so it cannot be used with Combinations", s.Name)
		}
		if i > 0 && s.Link.negated() {
			c.checkNegated(s, steps[i-1])
		}
	}
}

func (c *checker) checkNegated(s, before Step) {
	for _, last := range endOf(before) {
		if last.Optional {
			c.failf("step %q: %v cannot follow the optional %s; "+
				"use one pattern with that step and one without it", s.Name, s.Link, last.label())
			return
		}
		if last.Link == NotFollowedBy && s.Link == NotNext {
			c.failf("step %q: NotNext cannot follow the NotFollowedBy step %q; put NotNext first", s.Name, last.Name)
		}
	}
}

// endOf returns s and, if it is a sequence, the end of its last step.
func endOf(s Step) []Step {
	if s.Sequence == nil {
		return []Step{s}
	}
	return append([]Step{s}, endOf(s.Sequence[len(s.Sequence)-1])...)
}

// checkLimits follows checkSteps.
func (c *checker) checkLimits(b Builder) {
	first := b.steps[0]
	for first.Max == 1 && first.Sequence != nil {
		first = first.Sequence[0]
	}
	if first.Max == 1 && first.Within > 0 {
		c.failf("step %q: StepWithin has no previous record to measure from; give it to the next step", first.Name)
	}
	last := len(c.named) - 1
	for _, s := range c.named[:last] {
		if s.Link.negated() && s.Within > 0 {
			c.failf("step %q: a negated step can have StepWithin only at the end of the pattern; "+
				"give it to the next step", s.Name)
		}
	}
	end := endOf(b.steps[len(b.steps)-1])
	limited := b.within > 0 || slices.ContainsFunc(end, func(s Step) bool { return s.Within > 0 })
	if s := c.named[last]; s.Link == NotFollowedBy && !limited {
		c.failf("it ends with the NotFollowedBy step %q and has no time limit, so it can never match; "+
			"add Within or StepWithin", s.Name)
	}
}

// unreachableLimits names the steps whose StepWithin can never pass before the limit of the pattern, which is 0 if
// there is none.
func unreachableLimits(steps []Step, within time.Duration) (warnings []string) {
	for _, s := range steps {
		// The previous record of a match is never before its first.
		if within > 0 && s.Within >= within {
			warnings = append(warnings, fmt.Sprintf("StepWithin(%v) has no effect on the %s, because Within(%v) "+
				"ends each partial match no later; raise or remove Within", s.Within, s.label(), within))
		}
		warnings = append(warnings, unreachableLimits(s.Sequence, within)...)
	}
	return warnings
}
