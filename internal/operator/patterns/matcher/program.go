package matcher

import (
	"fmt"
	"slices"
)

// MaxSteps is the largest number of steps. A set of steps, with the end of the pattern, is 64 bits.
const MaxSteps = 63

// endBit stands for the end of the pattern in a set of steps.
const endBit = uint64(1) << MaxSteps

// Program is a valid pattern with the tables that a Matcher needs. It is immutable.
type Program struct {
	// Steps has a copy of the steps of a sequence for each of its repetitions.
	Steps []Step
	// Within is the time limit in milliseconds, or 0 if there is none.
	Within int64
	// ShortestLimit is the least of Within and the limits of the steps, or 0 if there is none.
	ShortestLimit int64
	// Compare is nil, or the function by which the caller of Accept orders records with equal times.
	Compare any
	// Mistakes names the steps that do not match as they are written, and Warnings the time limits that have no
	// effect, each with a remedy. The program runs nevertheless.
	Mistakes, Warnings []string

	skip   SkipKind
	skipTo int
	// first has the steps that can capture the first record of a match.
	first successors
	// after is indexed by step. It is zero for a negated step.
	after []successors
	// loops is indexed by step.
	loops []loop
	// greedy is the set of the greedy steps that have a choice of how many records to capture.
	greedy uint64
	// final holds endBit and the steps whose capture can complete a match.
	final uint64
	// completing holds the steps whose first record completes a match.
	completing uint64
	// carry is carryBit if partial matches can have that bit, and otherwise 0.
	carry uint64
	// limitsSteps is true if any step has a time limit.
	limitsSteps bool
	// hasSequences is true if the pattern had any sequence before it was unrolled.
	hasSequences bool
}

// successors describes what may follow a step that has captured enough records.
type successors struct {
	// steps holds the following optional steps, and the first required step or else endBit. After a repetition of a
	// sequence, it holds those of the next repetition too.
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
	u, fits := unroll(b.steps)
	if !fits {
		return nil, []error{fmt.Errorf("it has more than %d steps if those of a sequence count once for each "+
			"repetition; lower the counts, or repeat the sequence with OneOrMore and let a Where of the step "+
			"after it count its records", MaxSteps)}
	}
	p := &Program{Steps: u.steps, Within: b.within.Milliseconds(), skip: b.skip}
	p.after = make([]successors, len(u.steps))
	p.hasSequences = slices.ContainsFunc(b.steps, func(s Step) bool { return s.Sequence != nil })
	p.ShortestLimit = p.Within
	p.Compare = b.compare
	p.Mistakes = b.greedyMistakes()
	p.Warnings = unreachableLimits(b.steps, b.within)
	p.skipTo = p.StepNamed(b.skipTo)
	p.first = u.successorsFrom(0)
	p.final = endBit
	for i, s := range p.Steps {
		if !s.Link.negated() {
			p.after[i] = u.successorsFrom(u.positions[i] + 1)
			p.after[i].addLimit(1<<i, s.Within)
		}
		if !p.after[i].assignMarks(p.Steps, i) {
			p.Mistakes = append(p.Mistakes, fmt.Sprintf("too many optional steps follow the step %q, so Until does "+
				"not end the reservations of the last ones, and matches can be lost; together they may count %d, "+
				"and each with both Greedy and Until counts twice; make one of them required", s.Name, MaxSteps-1))
		}
		if p.after[i].endsAtOnce() {
			p.final |= 1 << i
			if s.Min == 1 {
				p.completing |= 1 << i
			}
		}
		if s.reserves() {
			p.greedy |= 1 << i
		}
		if s.Within > 0 {
			p.limitsSteps = true
			p.ShortestLimit = shorterLimit(p.ShortestLimit, s.Within.Milliseconds())
		}
	}
	p.findLoops()
	p.carry = carryBitOf(p)
	return p, nil
}

// HasOneBeginning reports whether only step 0 can capture the first record of a match.
func (p *Program) HasOneBeginning() bool { return p.first.steps == 1 }

// StepNamed returns the index of the first copy of a step, or -1 if the pattern has no such step.
func (p *Program) StepNamed(name string) int { return stepNamed(p.Steps, name) }

func stepNamed(steps []Step, name string) int {
	for i := range steps {
		if steps[i].Name == name {
			return i
		}
	}
	return -1
}
