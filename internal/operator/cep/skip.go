package cep

import "slices"

// hold adds a complete match after all held matches that do not begin later.
func (m *Matcher) hold(h Held) {
	i, _ := slices.BinarySearchFunc(m.Held, h.First, func(other Held, first RecordID) int {
		if first.before(other.First) {
			return 1
		}
		return -1
	})
	m.Held = slices.Insert(m.Held, i, h)
}

// emitHeld emits the held matches that no earlier partial match can discard any more, and applies
// the skip strategy after each.
func (m *Matcher) emitHeld() {
	held, partials := m.Held, m.Partials
	for len(held) > 0 {
		h := held[0]
		if m.program.skip != NoSkip && len(partials) > 0 && partials[0].First.before(h.First) {
			break
		}
		held = held[1:]
		m.host.Matched(m.chain(h.Last))
		if resume, ok := m.resumeAt(h); ok {
			for ; len(held) > 0 && held[0].First.before(resume); held = held[1:] {
				m.addReferences(held[0].Last, -1)
			}
			for ; len(partials) > 0 && partials[0].First.before(resume); partials = partials[1:] {
				m.addReferences(partials[0].Last, -1)
			}
		}
		m.addReferences(h.Last, -1)
	}
	m.Held = slices.Delete(m.Held, 0, len(m.Held)-len(held))
	m.Partials = slices.Delete(m.Partials, 0, len(m.Partials)-len(partials))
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
