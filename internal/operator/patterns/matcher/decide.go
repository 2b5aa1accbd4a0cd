package matcher

import (
	"math/bits"
	"slices"
)

// effect is what the current record does to a partial match.
type effect struct {
	// captures holds the steps that capture the record, each in an extension of the partial match.
	// waiting holds the steps for which the partial match itself still waits.
	captures, waiting uint64
	// survives is false for a forbidden record. It may still complete a match, but no partial match
	// survives it.
	survives bool
	// completes is true if the partial match is a match, because the record has passed the NotNext steps.
	completes bool
	// span applies to the capture by the next step of the loop.
	span spanUse
	// carries holds the steps whose extensions carry shorter repetitions; see carry.go.
	carries uint64
	// beginsCarry is true if the partial match itself ends with the span of those repetitions.
	beginsCarry bool
}

// changes reports whether e does anything to a partial match that waits for these steps.
func (e effect) changes(waiting uint64) bool {
	return e.captures != 0 || e.completes || !e.survives || e.waiting != waiting
}

// leavesNothing reports whether e ends a partial match without an extension or a match.
func (e effect) leavesNothing() bool {
	return e.captures == 0 && !e.completes && (!e.survives || e.waiting == 0)
}

// decideForAll is decide for all partial matches in the phase of p. decided is false if the effect depends on their
// captures.
func (m *Matcher) decideForAll(p *Partial) (e effect, decided bool) {
	e = m.decide(p, Chain{})
	decided = !m.undecided
	m.undecided = false
	return e, decided
}

// decide evaluates the conditions for a partial match, and changes nothing but p. If earlier is the zero
// Chain, p stands for a group. A condition that reads captures then sets m.undecided, which makes the
// result invalid, and no further condition is evaluated.
func (m *Matcher) decide(p *Partial, earlier Chain) (e effect) {
	step := int(p.Step)
	s := &m.program.Steps[step]
	after := &m.program.after[step]
	own := uint64(1) << step
	if !p.Ended && m.ends(step, earlier) {
		p.Ended, p.Waiting = true, p.Waiting&^own
	}
	repeats := !p.Ended && (p.Waiting|m.program.greedy)&own != 0 && m.satisfies(step, earlier)
	if repeats && m.program.greedy&own != 0 {
		p.Waiting &= own
	}
	e.survives = !m.satisfiesAny(after.notFollowedBy, earlier)
	if p.Adjacent && p.Waiting&^own != 0 && m.satisfiesAny(after.notNext, earlier) {
		p.Waiting &= own
		e.survives = false
	}
	e.waiting, e.captures = m.offer(p, after, earlier)
	if e.waiting&endBit != 0 && !after.endsByTimeout {
		e.waiting, e.completes = e.waiting&^endBit, e.survives
	}
	e.waiting &^= e.captures & m.prunes.alternatives
	if e.waiting != 0 { // Marks alone keep no partial match alive.
		e.waiting |= p.Waiting & after.marks
	}
	if p.Waiting&own == 0 {
		return e
	}
	if keepsWaiting(s.Inner, repeats) {
		e.waiting |= own
	}
	if repeats {
		e.captures |= own
		if m.prunes.shorter&own != 0 {
			e.waiting &= own &^ m.prunes.combinations
		}
	}
	return e
}

// offer offers the current record to the successors for which p waits, as their first record. It
// returns the steps that keep waiting and those that capture the record.
func (m *Matcher) offer(p *Partial, to *successors, earlier Chain) (waiting, captures uint64) {
	if len(to.reservations) > 0 {
		p.Waiting = m.reserve(p.Waiting, to.reservations, earlier)
	}
	for rest := p.Waiting & to.steps &^ endBit; rest != 0; rest &= rest - 1 {
		step := bits.TrailingZeros64(rest)
		bit := uint64(1) << step
		s := &m.program.Steps[step]
		if s.canStop() && m.isStopped(step, earlier) {
			continue
		}
		satisfied := m.satisfies(step, earlier)
		if satisfied && !m.ends(step, earlier) {
			captures |= bit
		}
		if keepsWaiting(s.Link, satisfied) {
			waiting |= bit
		}
	}
	return waiting | p.Waiting&endBit, captures
}

// keepsWaiting reports whether a step with this link can capture a record after the current one.
func keepsWaiting(link Link, satisfied bool) bool {
	return link == FollowedByAny || link == FollowedBy && !satisfied
}

// results holds the results of one kind of condition, as sets of steps.
type results struct{ known, satisfied uint64 }

func (r *results) set(steps uint64, satisfied bool) {
	r.known |= steps
	if satisfied {
		r.satisfied |= steps
	}
}

// satisfies reports whether the current record satisfies the conditions of a step.
func (m *Matcher) satisfies(step int, earlier Chain) bool {
	if m.is.known&(1<<step) == 0 && !m.undecided {
		m.is.set(m.program.Steps[step].copies, m.host.Is(step))
	}
	return m.is.satisfied&(1<<step) != 0 && (len(m.program.Steps[step].Where) == 0 || m.canRead(earlier) && m.host.Where(step, earlier))
}

func (m *Matcher) satisfiesAny(steps uint64, earlier Chain) bool {
	for ; steps != 0; steps &= steps - 1 {
		if m.satisfies(bits.TrailingZeros64(steps), earlier) {
			return true
		}
	}
	return false
}

// ends reports whether the current record ends the repetition of a step, or a sequence around it.
func (m *Matcher) ends(step int, earlier Chain) bool {
	s := &m.program.Steps[step]
	if s.canStop() && m.isStopped(step, earlier) {
		return true
	}
	if s.Until == nil {
		return s.UntilWhere != nil && m.canRead(earlier) && m.host.UntilWhere(s.UntilWhere, earlier)
	}
	if m.until.known&(1<<step) == 0 && !m.undecided {
		m.until.set(s.copies, m.host.Until(s.Until))
	}
	return m.until.satisfied&(1<<step) != 0
}

// isStopped reports whether the current record ends a sequence around a step.
func (m *Matcher) isStopped(step int, earlier Chain) bool {
	s := &m.program.Steps[step]
	if m.stops.known&(1<<step) == 0 && !m.undecided {
		m.stops.set(s.copies, slices.ContainsFunc(s.stops, m.host.Until))
	}
	if m.stops.satisfied&(1<<step) != 0 {
		return true
	}
	return slices.ContainsFunc(s.stopsWhere, func(stop any) bool {
		return m.canRead(earlier) && m.host.UntilWhere(stop, earlier)
	})
}

// canRead reports whether a condition can read earlier. Otherwise it sets m.undecided.
func (m *Matcher) canRead(earlier Chain) bool {
	m.undecided = earlier.matcher == nil
	return !m.undecided
}
