package matcher

// When a repetition goes on, the shorter repetition keeps waiting for the later steps. A burst of n records would thus
// leave n partial matches for each first record. Instead the longest is folded: it has foldBit, ends with a span, and
// also stands for each shorter span from the same capture after which the loop can be left. These wait for all exits
// of the loop whose time limit has not passed. They are stored only when a record affects them (unfold.go).

// spanUse is how the loop of a partial match stores the current record.
type spanUse uint8

const (
	// spanIfLong: in a span if the repetition is long.
	spanIfLong spanUse = iota
	// spanFolded: in a folded span, to which the record is linked already.
	spanFolded
	// spanNever: in a capture of its own, from which a folded span can begin.
	spanNever
)

// foldingOf returns the steps whose loops begin folded spans. Pruning leaves a repeated step nothing to fold.
func foldingOf(p *Program, rules pruning) (steps uint64) {
	for i := range p.loops {
		if l := &p.loops[i]; l.fold != 0 && (l.isSequence() || rules.shorter&l.steps == 0) {
			steps |= 1 << i
		}
	}
	return steps
}

// foldOf returns foldBit if p is folded, and otherwise 0.
func (m *Matcher) foldOf(p *Partial) uint64 { return p.Waiting & m.program.loops[p.Step].fold }

// flagsOf returns the bits of p.Waiting with which p stands for further partial matches.
func (m *Matcher) flagsOf(p *Partial) uint64 { return m.foldOf(p) | p.Waiting&m.program.carry }

// canFold reports whether the current record extends p in its loop, and leaves p as a folded span would assume.
func (m *Matcher) canFold(p *Partial, e effect) bool {
	l := &m.program.loops[p.Step]
	if m.folds&(1<<p.Step) == 0 || e.captures&l.onward == 0 || !e.survives {
		return false
	}
	if int(p.Count) < m.program.Steps[p.Step].Min {
		return true
	}
	waiting := Partial{Last: p.Last, Waiting: l.exits, Step: p.Step}
	return e.waiting == l.exits&^m.overdueSteps(waiting, m.record.Time)
}

// advanceSpan is advance for a partial match that ends with a span, in a loop that can fold.
func (m *Matcher) advanceSpan(p *Partial) {
	fold := m.foldOf(p)
	p.Waiting &^= fold
	e := m.decide(p, m.chain(p.Last))
	if fold != 0 && m.concernsShorter(p.Step) && m.unfold(p, &e) {
		fold = 0
	}
	canFold := m.canFold(p, e)
	switch {
	case fold != 0 && canFold && m.link(int(p.Step), p.Last.Record(), p.Count):
		e.span, e.waiting = spanFolded, 0
	case e.survives && e.waiting != 0:
		if canFold {
			e.span = spanNever
		}
		e.waiting |= fold
	case fold != 0:
		m.keepShorter(p, m.record.Time)
	}
	m.apply(p, e)
}

// concernsShorter reports whether the current record may affect the shorter repetitions in the loop of a step.
func (m *Matcher) concernsShorter(step int16) bool {
	leaving := m.program.loops[step].leaving
	exits := m.program.loops[leaving].exits
	e, decided := m.decideForAll(&Partial{Waiting: exits, Step: int16(leaving), Ended: true})
	return !decided || e.changes(exits)
}

// keepShorter precedes the end of a folded partial match. The longest of its shorter repetitions takes its place.
func (m *Matcher) keepShorter(p *Partial, now int64) {
	// Only a restore combines folded matches with timeouts.
	for s, ok := m.longestShorter(p); ok && !m.keepFolded(s, now) && m.timeouts; s, ok = m.shorten(s) {
		m.host.TimedOut(m.chainOfShorter(s))
	}
}

// keepFolded lists s as a folded partial match. It returns false instead if s has timed out.
func (m *Matcher) keepFolded(s shorter, now int64) bool {
	s.Waiting &^= m.overdue(s.Partial, now)
	if s.Waiting == 0 {
		return false
	}
	s.Waiting |= foldBit
	m.Partials = append(m.Partials, m.storeShorter(s))
	return true
}
