package matcher

// unfold applies the current record to the shorter repetitions of p. own is its effect on p, which unfold may make carry
// them. It returns false if p still stands for them all. Otherwise those that remain are in m.Partials.
func (m *Matcher) unfold(p *Partial, own *effect) (unfolded bool) {
	if m.settlesFirstRecord(p.Step, *own) {
		return true
	}
	top, ok := m.longestShorter(p)
	if ok && m.stillWaiting(top) == 0 {
		return true
	}
	// taken holds the steps whose capture by a longer repetition makes that by a shorter one redundant.
	taken := m.prunedAfter(*own)
	for ok && !m.overflows() {
		s, e, found := m.findAffected(top, taken)
		if !found {
			break
		}
		appliesToAll := m.reads&readsEnd == 0
		if !unfolded && appliesToAll && s.Count == top.Count && m.canCarry(p.Step, *own, e) {
			own.carries, own.beginsCarry = e.captures, true
			return e.waiting == 0
		}
		unfolded = true
		if m.settlesFirstRecord(p.Step, e) {
			e.waiting = 0
			m.applyToShorter(s, e)
			return true
		}
		for ; ok && top.Count > s.Count; top, ok = m.shorten(top) {
			top.Waiting = m.stillWaiting(top)
			m.applyToShorter(top, effect{waiting: top.Waiting, survives: true})
		}
		m.applyToShorter(s, e)
		taken |= m.prunedAfter(e)
		e.captures &^= taken
		if appliesToAll && e.leavesNothing() {
			return true
		}
		top, ok = m.shorten(s)
	}
	if unfolded && ok {
		m.keepFolded(top, m.record.Time)
	}
	return unfolded
}

// stillWaiting returns the steps for which s waits at the current record.
func (m *Matcher) stillWaiting(s shorter) uint64 {
	return s.Waiting &^ m.overdueSteps(s.Partial, m.record.Time)
}

// settlesFirstRecord reports whether an effect on a span in the loop of a step completes a match that will discard
// the later matches with its first record.
func (m *Matcher) settlesFirstRecord(step int16, e effect) bool {
	return m.prunes.settles&(1<<step) != 0 && e.captures&m.program.completing != 0
}

// prunedAfter returns the steps of an effect to which pruning.duplicates applies.
func (m *Matcher) prunedAfter(e effect) uint64 {
	if !e.survives {
		return 0
	}
	return e.captures & m.prunes.duplicates
}

func (m *Matcher) applyToShorter(s shorter, e effect) {
	if e.leavesNothing() {
		return
	}
	m.unfolded++
	p := m.storeShorter(s)
	m.apply(&p, e)
}

// overflows reports whether the current record has unfolded more partial matches than a key may have.
func (m *Matcher) overflows() bool { return m.unfolded > m.Limit }

// findAffected returns the longest repetition, from top on, that the current record affects other than by a capture
// of the taken steps. m.reads is then what its conditions have read.
func (m *Matcher) findAffected(top shorter, taken uint64) (s shorter, e effect, found bool) {
	s, ok := m.skipUnaffected(top)
	for holdsForRun := true; ok; s, ok = m.shorten(s) {
		s.Waiting = m.stillWaiting(s)
		if s.Waiting == 0 {
			break
		}
		e = m.decide(&s.Partial, m.chainOfShorter(s))
		holdsForRun = holdsForRun && m.reads&readsStart == 0 && !e.changes(s.Waiting)
		e.captures &^= taken
		if e.changes(s.Waiting) {
			return s, e, true
		}
		if m.reads&readsEnd == 0 {
			break
		}
		if holdsForRun {
			m.unaffected[top.run()] = s.run()
		}
	}
	return s, e, false
}

// skipUnaffected returns the longest repetition, from top on, that m.unaffected does not cover.
func (m *Matcher) skipUnaffected(top shorter) (s shorter, ok bool) {
	oldest, known := m.unaffected[top.run()]
	if !known {
		return top, true
	}
	if !top.span.Previous.Record().before(oldest.Record) {
		return top, false
	}
	n := m.host.Run(top.run()).Position - m.host.Run(oldest).Position
	return m.shorten(m.moveBack(top, oldest.Record, int32(n)))
}
