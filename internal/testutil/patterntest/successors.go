package patterntest

import "slices"

// The model walks the nested steps of a Pattern and counts repetitions, whereas the operator unrolls them.

// place is a step of a pattern or of a sequence.
type place struct {
	steps []Step
	index int
	// outer is the sequence around the steps, or nil. repetition counts its repetitions from 1.
	outer      *place
	repetition int
}

func (p *place) step() Step { return p.steps[p.index] }

// limit returns the shortest time limit of the step and the sequences around it, or 0.
func (p *place) limit() (limit int64) {
	for ; p != nil; p = p.outer {
		if within := p.step().Within; within > 0 && (limit == 0 || within < limit) {
			limit = within
		}
	}
	return limit
}

// target is a step that can capture next, or the end of the pattern if its place is nil.
type target struct {
	*place
	link string
	// passed has the optional steps that a match leaves out to get here.
	passed []*place
	// negated is the step directly before the end of the pattern, if that step is negated.
	negated *place
	// repeats is true for a further record of the last step.
	repeats bool
}

func (t target) isEnd() bool { return t.place == nil }

func (t target) byTimeout() bool { return t.negated != nil && t.negated.step().Link == "NotFollowedBy" }

// successors lists what can follow a step.
type successors struct {
	negated []*place
	targets []target
}

// innerLink returns the link between the repetitions of a step or sequence.
func innerLink(s Step) string {
	return map[string]string{"": "FollowedBy", "Consecutive": "Next", "Combinations": "FollowedByAny"}[s.Inner]
}

func (s Step) canRepeat(count int) bool { return s.Min > 0 && (s.Max == 0 || count < s.Max) }

// enter adds the step at a place, and what follows it unless it must capture a record.
func (s *successors) enter(p *place, link string, passed []*place) {
	step := p.step()
	switch {
	case step.Negated():
		s.negated = append(s.negated, p)
		s.leave(p, passed, p)
	case step.Sequence != nil:
		s.enter(&place{steps: step.Sequence, outer: p, repetition: 1}, link, passed)
	default:
		s.targets = append(s.targets, target{place: p, link: link, passed: passed})
	}
	if step.Optional {
		s.leave(p, append(slices.Clip(passed), p), nil)
	}
}

// leave adds what follows the step at a place.
func (s *successors) leave(p *place, passed []*place, negated *place) {
	switch {
	case p.index+1 < len(p.steps):
		next := *p
		next.index++
		s.enter(&next, next.step().Link, passed)
	case p.outer == nil:
		s.targets = append(s.targets, target{passed: passed, negated: negated})
	default:
		sequence := p.outer.step()
		if sequence.canRepeat(p.repetition) {
			s.enter(&place{steps: p.steps, outer: p.outer, repetition: p.repetition + 1}, innerLink(sequence), passed)
		}
		if p.repetition >= sequence.Min {
			s.leave(p.outer, passed, negated)
		}
	}
}
