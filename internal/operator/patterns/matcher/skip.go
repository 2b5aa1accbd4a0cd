package matcher

import "slices"

// hold adds a match that the current record or timeout completes.
func (m *Matcher) hold(h Held) { m.completed = append(m.completed, h) }

// listCompleted moves each completed match to m.Held, after all matches that do not begin later.
func (m *Matcher) listCompleted() {
	slices.SortFunc(m.completed, m.compareMatches)
	old := len(m.Held)
	m.Held = append(m.Held, m.completed...)
	for i, h := range slices.Backward(m.completed) {
		for ; old > 0 && h.First.before(m.Held[old-1].First); old-- {
			m.Held[old+i] = m.Held[old-1]
		}
		m.Held[old+i] = h
	}
	m.completed = m.completed[:0]
}

// emitHeld emits the held matches that no earlier partial match can discard any more, and applies
// the skip strategy after each.
func (m *Matcher) emitHeld() {
	if len(m.completed) > 0 {
		m.listCompleted()
	} else if len(m.Held)+len(m.Groups) == 0 {
		return
	}
	held, partials := m.Held, m.Partials
	for h, ok := m.takeHeld(); ok; h, ok = m.takeHeld() {
		m.host.Matched(m.chain(h.Last))
		if resume, discards := m.resumeAt(h); discards {
			m.discardBefore(resume)
		}
		m.addReferences(h.Last, -1)
	}
	m.Held = slices.Delete(held, 0, len(held)-len(m.Held))
	m.Partials = slices.Delete(partials, 0, len(partials)-len(m.Partials))
}

// takeHeld removes the first held match, unless it must wait.
func (m *Matcher) takeHeld() (h Held, ok bool) {
	oldest, has := m.Oldest()
	waits := func(first RecordID) bool { return has && m.program.skip != NoSkip && oldest.before(first) }
	// The members of the group were complete before the listed matches.
	if g := m.findGroup(Phase{Step: heldStep}); g != nil && !waits(g.First) && (len(m.Held) == 0 || !m.Held[0].First.before(g.First)) {
		v := m.pop(g)
		return Held{v.First, v.Last}, true
	}
	if len(m.Held) == 0 || waits(m.Held[0].First) {
		return h, false
	}
	h, m.Held = m.Held[0], m.Held[1:]
	return h, true
}

// discardBefore removes the partial and held matches that begin before a record.
func (m *Matcher) discardBefore(id RecordID) {
	for ; len(m.Held) > 0 && m.Held[0].First.before(id); m.Held = m.Held[1:] {
		m.addReferences(m.Held[0].Last, -1)
	}
	for ; len(m.Partials) > 0 && m.Partials[0].First.before(id); m.Partials = m.Partials[1:] {
		m.addReferences(m.Partials[0].Last, -1)
	}
	for i := range m.Groups {
		for g := &m.Groups[i]; g.Len > 0 && g.First.before(id); {
			m.addReferences(m.pop(g).Last, -1)
		}
	}
}

// resumeAt returns the earliest record with which a match after h may begin. ok is false if h
// discards nothing.
func (m *Matcher) resumeAt(h Held) (id RecordID, ok bool) {
	switch m.program.skip {
	case SkipToNext:
		return RecordID{h.First.Time, h.First.Index + 1}, true
	case SkipPastLast:
		return RecordID{h.Last.Time, int64(h.Last.Index) + 1}, true
	case SkipToFirst:
		return m.chain(h.Last).First(m.program.skipTo)
	case SkipToLast:
		return m.chain(h.Last).Last(m.program.skipTo)
	}
	return id, false
}
