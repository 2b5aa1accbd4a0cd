package matcher

import "slices"

// maxIdleBuffer is the largest capacity of a list that a matcher keeps while the list is short.
const maxIdleBuffer = 1 << 14

// phaseOf returns the phase of the group to which a partial match belongs.
func (m *Matcher) phaseOf(p *Partial) Phase {
	s := &m.program.Steps[p.Step]
	phase := Phase{Waiting: p.Waiting, Step: p.Step, Ended: p.Ended, Adjacent: m.checksNext(p)}
	// Under these conditions, all partial matches that wait for the step have the same last record.
	if own := uint64(1) << p.Step; p.Last.isSpan() && p.Waiting&own != 0 && int(p.Count) >= s.Min &&
		!s.readsCaptures() && (s.Inner != FollowedByAny || m.prunes.combinations&own != 0) {
		phase.Running, phase.Tail = true, p.Last.Record()
	}
	return phase
}

// checksNext reports whether a NotNext step applies to the next record.
func (m *Matcher) checksNext(p *Partial) bool {
	return p.Adjacent && m.program.after[p.Step].notNext != 0
}

func (g *Group) partial(v Member) Partial {
	return Partial{First: v.First, Last: v.Last, Waiting: g.Waiting, Count: v.Count, Step: g.Step, Adjacent: g.Adjacent, Ended: g.Ended}
}

func (p *Partial) member() Member { return Member{First: p.First, Last: p.Last, Count: p.Count} }

// offerToGroups applies the current record to each group as a whole, or else moves the members of the
// group to m.Partials.
func (m *Matcher) offerToGroups() {
	listed := len(m.Partials)
	for i := range m.Groups {
		if g := &m.Groups[i]; g.Step != heldStep && !m.advanceGroup(g) {
			m.dissolve(g)
		}
	}
	m.sortPartials(listed)
}

// advanceGroup applies the current record to a group without reading its members. It returns false,
// and changes nothing, if that is impossible.
func (m *Matcher) advanceGroup(g *Group) bool {
	p, step := g.partial(Member{}), int(g.Step)
	own, after := uint64(1)<<step, &m.program.after[step]
	e := m.decide(&p, Chain{})
	undecided := m.undecided
	m.undecided = false
	switch {
	case undecided || e.completes || !e.survives:
		return false
	case e.captures == 0 && e.waiting != 0 && (!g.Running || e.waiting&own != 0):
		changesPhase := e.waiting != g.Waiting || g.Adjacent || p.Ended != g.Ended
		if changesPhase && m.sortsByLast(&g.Phase) {
			return false // Such groups are never merged, so the members must join those of the new phase.
		}
		g.Waiting = e.waiting
		g.Adjacent = false
		g.Ended = p.Ended
		return true
	case e.captures == own && e.waiting == 0 && g.Running && !after.endsAtOnce() &&
		int(g.Count)+1 < m.program.Steps[step].Max && m.link(step, g.Tail, g.Count):
		g.Waiting, g.Adjacent = own|after.steps, after.notNext != 0
		g.Tail = m.record
		g.Count = g.Count + 1
		g.NextNumber = m.numbers
		m.numbers += int32(g.Len)
		return true
	}
	return false
}

// list appends a former member of a group to m.Partials. The caller then calls sortPartials.
func (m *Matcher) list(g *Group, v Member) {
	p := g.partial(v)
	m.catchUp(g, &p)
	m.Partials = append(m.Partials, p)
}

// dissolve lists all members of a group.
func (m *Matcher) dissolve(g *Group) {
	m.Partials = slices.Grow(m.Partials, int(g.Len))
	for i := range g.Len {
		m.list(g, m.takeMember(g.slot(i)))
	}
	g.Len = 0
}

// sortPartials restores the order of m.Partials, if it has more than its first sorted elements.
func (m *Matcher) sortPartials(sorted int) {
	if len(m.Partials) > sorted {
		slices.SortFunc(m.Partials, func(a, b Partial) int { return a.First.compare(b.First) })
	}
}

// findGroup returns a group of a phase that is not empty, or nil.
func (m *Matcher) findGroup(phase Phase) *Group {
	for i := range m.Groups {
		if g := &m.Groups[i]; g.Len > 0 && g.Phase == phase {
			return g
		}
	}
	return nil
}

// join adds a member to the group of a phase, which it creates if necessary.
func (m *Matcher) join(phase Phase, v Member) {
	g := m.findGroup(phase)
	if g == nil {
		g = m.newGroup(phase)
	}
	m.push(g, v)
}

// newGroup appends an empty group to m.Groups.
func (m *Matcher) newGroup(phase Phase) *Group {
	var id int64
	if n := len(m.Groups); n > 0 {
		id = m.Groups[n-1].ID + 1
	}
	m.Groups = append(m.Groups, Group{Phase: phase, ID: id})
	return &m.Groups[len(m.Groups)-1]
}

func (m *Matcher) removeEmptyGroups() {
	m.Groups = slices.DeleteFunc(m.Groups, func(g Group) bool { return g.Len == 0 })
}

// endPass follows each pass over the lists. It moves lists that have stayed long into groups.
func (m *Matcher) endPass() {
	if len(m.Partials)+len(m.Held) <= m.Tuning.ShortList {
		m.Passes = 0
		if max(cap(m.Partials), cap(m.spare), cap(m.Held)) > maxIdleBuffer {
			m.Partials, m.Held = append([]Partial(nil), m.Partials...), append([]Held(nil), m.Held...)
			m.spare, m.completed, m.ended = nil, nil, nil
		}
	} else {
		m.Passes++
		if m.Passes >= m.Tuning.Passes {
			m.Passes = 0
			m.groupLists()
		}
	}
	if len(m.Groups) > 0 {
		m.removeEmptyGroups()
	}
}

// groupLists moves all listed matches into groups. It also merges groups that have reached the same
// phase, the smaller into the larger, and prunes a group when it has doubled.
func (m *Matcher) groupLists() {
	listed := len(m.Partials)
	for i := range m.Groups {
		g := &m.Groups[i]
		if g.Len == 0 || g.Step == heldStep || m.sortsByLast(&g.Phase) {
			continue
		}
		switch twin := m.findGroup(g.Phase); {
		case g.Heap && g.Len > 2*g.InitialLen && m.prunes.duplicates&(1<<g.Step) != 0, twin.Len > g.Len:
			m.dissolve(g)
		case twin != g:
			m.dissolve(twin)
		}
	}
	m.sortPartials(listed)
	m.pruneDuplicates()
	existing := len(m.Groups)
	byLast := m.Partials[:0]
	for _, p := range m.Partials {
		if phase := m.phaseOf(&p); m.sortsByLast(&phase) {
			byLast = append(byLast, p)
		} else {
			m.join(phase, p.member())
		}
	}
	if len(byLast) > 0 {
		m.joinByLast(byLast)
	}
	for _, h := range m.Held {
		m.join(Phase{Step: heldStep}, Member{First: h.First, Last: h.Last})
	}
	for i := existing; i < len(m.Groups); i++ {
		m.Groups[i].InitialLen = m.Groups[i].Len
	}
	m.Partials, m.Held = m.Partials[:0], m.Held[:0]
}
