package matcher

import (
	"slices"
	"time"
)

// A partial match has no counters for sequences. Instead each repetition of a sequence has its own copy of the steps,
// and the last copy of an unbounded sequence leads back to itself. A Matcher sees only steps and their successors.

// unrolled is a pattern without sequences.
type unrolled struct {
	steps []Step
	// route has the steps in order, and the branches between them. positions has the index of each step in route.
	route     []waypoint
	positions []int
}

// waypoint is a step, or a branch from which a match continues both at the next waypoint and at target.
type waypoint struct {
	isBranch bool
	step     int
	target   int
	// leavesOut is true if target is reached by leaving out a whole optional sequence.
	leavesOut bool
}

// scope is what steps inherit from the sequences around them.
type scope struct {
	inSequence        bool
	floor             int
	within            time.Duration
	stops, stopsWhere []any
}

// unroll returns false if the result would have more than MaxSteps steps.
func unroll(steps []Step) (u *unrolled, fits bool) {
	u = &unrolled{}
	u.addSteps(steps, Next, scope{})
	if len(u.steps) > MaxSteps {
		return nil, false
	}
	for i := range u.steps {
		for j := range u.steps {
			if u.steps[i].Name == u.steps[j].Name {
				u.steps[i].copies |= 1 << j
			}
		}
	}
	return u, true
}

// addSteps adds steps, of which the first gets the given link.
func (u *unrolled) addSteps(steps []Step, link Link, outer scope) {
	for i, s := range steps {
		if i == 0 {
			s.Link = link
		}
		if !outer.inSequence {
			outer.floor = len(u.steps)
		}
		s.Within = shorterLimit(s.Within, outer.within)
		if s.Sequence != nil {
			u.addSequence(s, outer.inside(s))
			continue
		}
		s.floor = outer.floor
		s.stops, s.stopsWhere = outer.stops, outer.stopsWhere
		u.positions = append(u.positions, len(u.route))
		u.route = append(u.route, waypoint{step: len(u.steps)})
		u.steps = append(u.steps, s)
	}
}

// inside returns the scope of the steps of a sequence.
func (c scope) inside(sequence Step) scope {
	c.inSequence = true
	c.within = sequence.Within
	if sequence.Until != nil {
		c.stops = append(slices.Clip(c.stops), sequence.Until)
	}
	if sequence.UntilWhere != nil {
		c.stopsWhere = append(slices.Clip(c.stopsWhere), sequence.UntilWhere)
	}
	return c
}

func (u *unrolled) addSequence(s Step, inside scope) {
	// The loop never includes the first copy, whose first step has another link.
	copies, loopCopy := s.Max, max(s.Min-1, 1)
	if s.Max == Unbounded {
		copies = loopCopy + 1
		// A step must not follow itself, or a new repetition of the sequence would count as one of the step.
		if requiredSteps(s.Sequence) == 1 {
			copies++
		}
	}
	var exits []int
	var loopStart int
	link := s.Link
	for i := 0; i < copies && len(u.steps) <= MaxSteps; i++ {
		if leavesOut := i == 0 && s.Optional; leavesOut || i >= s.Min {
			exits = append(exits, len(u.route))
			u.route = append(u.route, waypoint{isBranch: true, leavesOut: leavesOut})
		}
		if i == loopCopy {
			loopStart = len(u.route)
		}
		u.addSteps(s.Sequence, link, inside)
		link = s.Inner
	}
	if s.Max == Unbounded {
		u.route = append(u.route, waypoint{isBranch: true, target: loopStart})
	}
	for _, exit := range exits {
		u.route[exit].target = len(u.route)
	}
}

// requiredSteps returns how many unrolled steps must capture a record: 0, 1, or 2 for more.
func requiredSteps(steps []Step) (n int) {
	for _, s := range steps {
		switch {
		case s.Optional || s.Link.negated():
		case s.Sequence == nil:
			n++
		default:
			n += min(s.Min, 2) * requiredSteps(s.Sequence)
		}
	}
	return min(n, 2)
}

// successorsFrom returns what a match can reach from an index of the route without capturing a record.
func (u *unrolled) successorsFrom(at int) (s successors) {
	u.follow(&s, at, 0, nil)
	return s
}

// follow adds the successors from an index of the route. passed holds the optional steps that were left out on the way.
// negated is the last negated step on the way, or nil if there is none or something was left out after it.
//
// Each sequence has a required step, so no way runs in a circle, and no two ways lead to the same step.
func (u *unrolled) follow(s *successors, at int, passed uint64, negated *Step) {
	for ; at < len(u.route); at++ {
		point := u.route[at]
		if point.isBranch {
			if point.leavesOut {
				negated = nil
			}
			u.follow(s, point.target, passed, negated)
			continue
		}
		step, bit := &u.steps[point.step], uint64(1)<<point.step
		switch step.Link {
		case NotNext:
			s.notNext |= bit
			negated = step
		case NotFollowedBy:
			s.notFollowedBy |= bit
			negated = step
		default:
			s.add(bit, passed)
			s.addLimit(bit, step.Within)
			if !step.Optional {
				return
			}
			if step.reserves() {
				s.reservations = append(s.reservations, reservation{step: point.step})
			}
			passed |= bit
			negated = nil
		}
	}
	s.add(endBit, passed)
	if negated != nil {
		s.endsByTimeout = negated.Link == NotFollowedBy
		s.addLimit(endBit, negated.Within)
	}
}

// add adds a successor that a match reaches by leaving out the passed steps.
func (s *successors) add(bit, passed uint64) {
	s.steps |= bit
	for i := range s.reservations {
		if r := &s.reservations[i]; passed&(1<<r.step) != 0 {
			r.behind |= bit
		}
	}
}
