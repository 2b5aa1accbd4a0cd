package matcher

import (
	"math"
	"slices"
	"time"
)

// stepLimit is how long a partial match waits for a step, or for endBit, after its last record.
type stepLimit struct {
	bit    uint64
	millis int64
}

// addLimit does nothing for the duration 0.
func (s *successors) addLimit(bit uint64, d time.Duration) {
	if d > 0 {
		s.limits = append(s.limits, stepLimit{bit, d.Milliseconds()})
		s.limited |= bit
	}
}

// shorterLimit returns the shorter of two limits, of which 0 is no limit.
func shorterLimit[D ~int64](a, b D) D {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// deadlineAfter adds a limit to a time, without an overflow.
func deadlineAfter(at, limit int64) int64 { return min(at, math.MaxInt64-limit) + limit }

// Deadline returns the earliest time at which a time limit of a partial match passes.
func (m *Matcher) Deadline() (at int64, ok bool) {
	first, ok := m.Oldest()
	at, ok = deadlineAfter(first.Time, m.program.Within), ok && m.program.Within > 0
	if m.program.limitsSteps {
		return m.stepDeadline(at, ok)
	}
	return at, ok
}

// stepDeadline returns the earliest of the deadlines of steps and of another deadline, which exists if exists is true.
func (m *Matcher) stepDeadline(other int64, exists bool) (at int64, ok bool) {
	at, ok = other, exists
	consider := func(p Partial) {
		for _, l := range m.program.after[p.Step].limits {
			deadline := deadlineAfter(p.Last.Time, l.millis)
			if p.Waiting&l.bit != 0 && (!ok || deadline < at) {
				at, ok = deadline, true
			}
		}
	}
	for _, p := range m.Partials {
		consider(p)
	}
	for i := range m.Groups {
		if g := &m.Groups[i]; g.Step != heldStep {
			consider(m.firstDue(g))
		}
	}
	return at, ok
}

// firstDue returns the member of a group whose limits pass first, with only the fields on which they depend.
func (m *Matcher) firstDue(g *Group) Partial {
	if m.sortsByLast(&g.Phase) {
		return g.partial(m.host.Member(g.slot(0)))
	}
	// Either no step that the group waits for has a limit, or Tail is the last record of all members.
	return g.partial(Member{First: g.First, Last: CaptureID{Time: g.Tail.Time}})
}

// overdue returns the part of p.Waiting for which a limit has passed.
func (m *Matcher) overdue(p Partial, now int64) uint64 {
	if within := m.program.Within; within > 0 && deadlineAfter(p.First.Time, within) <= now {
		return p.Waiting
	}
	return m.overdueSteps(p, now)
}

// overdueSteps is overdue without the limit of the whole pattern.
func (m *Matcher) overdueSteps(p Partial, now int64) (steps uint64) {
	for _, l := range m.program.after[p.Step].limits {
		if deadlineAfter(p.Last.Time, l.millis) <= now {
			steps |= l.bit
		}
	}
	return steps & p.Waiting
}

// ExpiresSilently reports whether Expire never passes a result to the host.
func (m *Matcher) ExpiresSilently() bool {
	p := m.program
	if p.ShortestLimit == 0 {
		return true
	}
	completes := slices.ContainsFunc(p.after, func(s successors) bool { return s.endsByTimeout })
	return !m.timeouts && p.skip == NoSkip && !completes
}

// Expire applies the time limits that pass at or before now. The caller calls it at each Deadline, before it
// passes the records of that time to Accept. It returns the number of partial matches that have ended
// without a match.
func (m *Matcher) Expire(now int64) (timedOut int64) {
	if at, ok := m.Deadline(); !ok || at > now {
		return 0
	}
	due := m.takeDue(now)
	if m.timeouts {
		slices.SortFunc(due, func(a, b Partial) int {
			return m.compareMatches(Held{a.First, a.Last}, Held{b.First, b.Last})
		})
	}
	listed := len(m.Partials)
	for _, p := range due {
		if m.expire(p, now) {
			timedOut++
		}
	}
	m.spare = due
	m.sortPartials(listed)
	m.emitHeld()
	m.endPass()
	return timedOut
}

// takeDue removes the partial matches for which a limit has passed, and returns them in m.spare.
func (m *Matcher) takeDue(now int64) []Partial {
	listed := len(m.Partials)
	for i := range m.Groups {
		if g := &m.Groups[i]; g.Step != heldStep {
			m.listDue(g, now)
		}
	}
	m.sortPartials(listed)
	due, rest := m.spare[:0], m.Partials[:0]
	for _, p := range m.Partials {
		if m.overdue(p, now) != 0 {
			due = append(due, p)
		} else {
			rest = append(rest, p)
		}
	}
	m.Partials = rest
	return due
}

// listDue lists the members of a group for which a limit has passed.
func (m *Matcher) listDue(g *Group, now int64) {
	if g.Running {
		// A slow repetition can outlast the limit of the next step after each record, which must not cost time for
		// each member. The members stay together unless the repetition ends or they are complete.
		if passed := m.overdueSteps(m.firstDue(g), now); passed&(m.program.loops[g.Step].onward|endBit) == 0 {
			g.Waiting &^= passed
		}
	}
	for g.Len > 0 && m.overdue(m.firstDue(g), now) != 0 {
		m.list(g, m.pop(g))
	}
}

// expire makes a partial match stop waiting for its overdue steps, and appends it to m.Partials if others are left.
// It reports whether the partial match has ended without a match.
func (m *Matcher) expire(p Partial, now int64) (failed bool) {
	after := &m.program.after[p.Step]
	passed := m.overdue(p, now)
	steps := p.Waiting &^ (after.marks | m.flagsOf(&p))
	complete := passed&endBit != 0 && after.endsByTimeout && !m.checksNext(&p) && m.isWithin(p)
	remains := steps&^passed != 0
	// A match that could still have grown is also a partial match that times out.
	onlyCompletes := complete && steps == endBit
	if m.timeouts && !remains && !onlyCompletes {
		m.host.TimedOut(m.chain(p.Last))
		if p.Waiting&m.program.carry != 0 {
			m.timeOutVariants(&p)
		}
	}
	if m.foldOf(&p) != 0 && !remains {
		m.keepShorter(&p, now)
	}
	references := int64(-1)
	if complete {
		m.hold(Held{p.First, p.Last})
		references++
	}
	if remains {
		p.Waiting &^= passed
		m.Partials = append(m.Partials, p)
		references++
	}
	m.addReferences(p.Last, references)
	return !complete && !remains
}

// isWithin reports whether the captures of p fit the limit of the pattern, which a restore may have shortened.
func (m *Matcher) isWithin(p Partial) bool {
	within := m.program.Within
	return within == 0 || p.Last.Time < deadlineAfter(p.First.Time, within) || p.Last.Time == math.MaxInt64
}
