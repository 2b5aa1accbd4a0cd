package matcher

import (
	"errors"
	"fmt"
	"slices"
)

// MaxSteps is the largest number of steps. A set of steps, with the end of the pattern, is 64 bits.
const MaxSteps = 63

// endBit stands for the end of the pattern in a set of steps.
const endBit = uint64(1) << MaxSteps

// Program is a valid pattern with the tables that a Matcher needs. It is immutable.
type Program struct {
	Steps []Step
	// Within is the time limit in milliseconds, or 0 if there is none.
	Within int64
	// ShortestLimit is the least of Within and the limits of the steps, or 0 if there is none.
	ShortestLimit int64
	// Compare is nil, or the function by which the caller of Accept orders records with equal times.
	Compare any

	skip   SkipKind
	skipTo int
	// first has the steps that can capture the first record of a match.
	first successors
	// after is indexed by step. It is zero for a negated step.
	after []successors
	// greedy is the set of the greedy steps that have a choice of how many records to capture.
	greedy uint64
	// final holds endBit and the steps whose capture can complete a match.
	final uint64
	// limitsSteps is true if any step has a time limit.
	limitsSteps bool
}

// successors describes what may follow a step that has captured enough records.
type successors struct {
	// steps holds the following optional steps, and the first required step or else endBit.
	steps uint64
	// notNext and notFollowedBy hold the negated steps that follow the step directly.
	notNext, notFollowedBy uint64
	// endsByTimeout is true if the pattern ends with these negated steps, and the last of them is a
	// NotFollowedBy. The match is then complete when its time limit has passed.
	endsByTimeout bool
	// reservations has an element for each optional greedy step of steps, in the order in which a match passes them.
	reservations []reservation
	// marks holds the marks of the reservations.
	marks uint64
	// limits has the time limits of steps and of the step's own repetition. limited is the union of their steps.
	limits  []stepLimit
	limited uint64
}

// endsAtOnce reports whether the captures so far are a match, whatever follows.
func (s *successors) endsAtOnce() bool {
	return s.steps&endBit != 0 && s.notNext == 0 && !s.endsByTimeout
}

// Compile checks a pattern and returns its program, or all its mistakes.
func Compile(b Builder) (*Program, []error) {
	if errs := append(slices.Clip(b.errs), b.check()...); len(errs) > 0 {
		return nil, errs
	}
	p := &Program{Steps: b.steps, Within: b.within.Milliseconds(), skip: b.skip, after: make([]successors, len(b.steps))}
	p.ShortestLimit = p.Within
	p.Compare = b.compare
	p.skipTo = p.StepNamed(b.skipTo)
	p.first = successorsOf(b.steps, -1)
	p.final = endBit
	for i, s := range b.steps {
		if !s.Link.negated() {
			p.after[i] = successorsOf(b.steps, i)
			p.after[i].addLimit(1<<i, s.Within)
		}
		if !p.after[i].assignMarks(p.Steps, i) {
			return nil, []error{fmt.Errorf("too many optional steps follow the step %q: together they may count %d, and "+
				"each with both Greedy and Until counts twice; make one of them required", s.Name, MaxSteps-1)}
		}
		if p.after[i].endsAtOnce() {
			p.final |= 1 << i
		}
		if s.reserves() {
			p.greedy |= 1 << i
		}
		if s.Within > 0 {
			p.limitsSteps = true
			p.ShortestLimit = shorterLimit(p.ShortestLimit, s.Within.Milliseconds())
		}
	}
	return p, nil
}

// StepNamed returns the index of a step, or -1 if the pattern has no such step.
func (p *Program) StepNamed(name string) int { return stepNamed(p.Steps, name) }

func stepNamed(steps []Step, name string) int {
	for i := range steps {
		if steps[i].Name == name {
			return i
		}
	}
	return -1
}

func successorsOf(steps []Step, i int) (s successors) {
	for j := i + 1; j < len(steps); j++ {
		switch steps[j].Link {
		case NotNext:
			s.notNext |= 1 << j
		case NotFollowedBy:
			s.notFollowedBy |= 1 << j
		default:
			s.add(1 << j)
			s.addLimit(1<<j, steps[j].Within)
			if !steps[j].Optional {
				return s
			}
			if steps[j].reserves() {
				s.reservations = append(s.reservations, reservation{step: j})
			}
		}
	}
	s.endsByTimeout = s.steps == 0 && s.notFollowedBy != 0
	s.add(endBit)
	if last := steps[len(steps)-1]; last.Link.negated() {
		s.addLimit(endBit, last.Within)
	}
	return s
}

// add adds a successor that is behind all reservations so far.
func (s *successors) add(bit uint64) {
	s.steps |= bit
	for i := range s.reservations {
		s.reservations[i].behind |= bit
	}
}

// check returns the mistakes that concern more than one call of the builder.
func (b Builder) check() (errs []error) {
	if len(b.steps) == 0 {
		return []error{errors.New("it has no steps; create it with pattern.Begin")}
	}
	failf := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if len(b.steps) > MaxSteps {
		failf("it has %d steps; at most %d are possible", len(b.steps), MaxSteps)
	}
	for i, s := range b.steps {
		if s.Name == "" {
			failf("step %d has no name", i+1)
		} else if stepNamed(b.steps, s.Name) < i {
			failf("two steps have the name %q", s.Name)
		}
		if s.Greedy && s.Inner == FollowedByAny {
			failf("step %q: Greedy leaves out no record, so it cannot be used with Combinations", s.Name)
		}
		if s.Within > 0 && i == 0 && s.Max == 1 {
			failf("step %q: StepWithin has no previous record to measure from; give it to the next step", s.Name)
		}
		if s.Within > 0 && s.Link.negated() && i < len(b.steps)-1 {
			failf("step %q: a negated step can have StepWithin only at the end of the pattern; give it to the next step", s.Name)
		}
		if i == 0 || !s.Link.negated() {
			continue
		}
		if before := b.steps[i-1]; before.Optional {
			failf("step %q: %v cannot follow the optional step %q; use one pattern with that step and one without it", s.Name, s.Link, before.Name)
		} else if before.Link == NotFollowedBy && s.Link == NotNext {
			failf("step %q: NotNext cannot follow the NotFollowedBy step %q; put NotNext first", s.Name, before.Name)
		}
	}
	if !slices.ContainsFunc(b.steps, func(s Step) bool { return !s.Optional && !s.Link.negated() }) {
		failf("all its steps are optional, so it matches without any record; make one step required")
	}
	if last := b.steps[len(b.steps)-1]; last.Link == NotFollowedBy && b.within == 0 && last.Within == 0 {
		failf("it ends with the NotFollowedBy step %q and has no time limit, so it can never match; add Within or StepWithin", last.Name)
	}
	if b.skip == SkipToFirst || b.skip == SkipToLast {
		if i := stepNamed(b.steps, b.skipTo); i < 0 || b.steps[i].Link.negated() {
			failf("%v(%q): no step of that name captures records", b.skip, b.skipTo)
		}
	}
	return errs
}

// Warnings names the steps on which Greedy has no effect, each with a remedy.
func (b Builder) Warnings() (warnings []string) {
	// Snapshots store the description of the steps, so even the removal of an unused Greedy is a change.
	const needsRebuild = "; a job that has state must then rebuild it, because a restore refuses a changed pattern"
	for i, s := range b.steps {
		switch {
		case !s.Greedy:
		case s.Min == s.Max:
			warnings = append(warnings, fmt.Sprintf("Greedy has no effect on the step %q, which captures a fixed "+
				"number of records; remove it, or repeat the step with Between or AtLeast"+needsRebuild, s.Name))
		case i == len(b.steps)-1:
			warnings = append(warnings, fmt.Sprintf("Greedy has no effect on the last step %q, because a match is "+
				"emitted as soon as it is complete; add a step for the record that ends the run, or wait for a time "+
				"limit with a final NotFollowedBy whose condition is always false"+needsRebuild, s.Name))
		}
	}
	return warnings
}
