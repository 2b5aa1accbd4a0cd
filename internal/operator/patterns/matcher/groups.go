package matcher

import "slices"

// maxIdleBuffer is the largest capacity of a list that a matcher keeps while the list is short.
const maxIdleBuffer = 1 << 14

// fewGroups bounds the running groups of a step whose conditions can give each partial match another last record.
const fewGroups = 32

// phaseOf returns the phase of the group to which a partial match belongs.
func (m *Matcher) phaseOf(p *Partial) Phase {
	l := &m.program.loops[p.Step]
	phase := Phase{Waiting: p.Waiting, Step: p.Step, Ended: p.Ended, Adjacent: m.checksNext(p)}
	if !p.Last.isSpan() || p.Waiting&l.onward == 0 || int(p.Count) < m.program.Steps[p.Step].Min {
		return phase
	}
	// Under these conditions, the partial matches that wait for the step have few different last records.
	takesEach := m.program.linkInLoop(int(p.Step)) != FollowedByAny || m.prunes.combinations&l.onward != 0
	mayDiverge := m.program.Steps[l.next].readsCaptures()
	if takesEach && (!mayDiverge || len(m.Groups) < fewGroups) {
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
	p, l := g.partial(Member{}), &m.program.loops[g.Step]
	fold, flags := m.foldOf(&p), m.flagsOf(&p)
	p.Waiting &^= flags
	e, decided := m.decideForGroup(g, &p)
	switch {
	case !decided || e.completes || !e.survives || fold != 0 && m.concernsShorter(g.Step):
		return false
	case e.captures == 0 && e.waiting != 0 && (!g.Running || e.waiting&l.onward != 0):
		changesPhase := e.waiting|flags != g.Waiting || g.Adjacent || p.Ended != g.Ended
		if changesPhase && m.sortsByLast(&g.Phase) {
			return false // Such groups are never merged, so the members must join those of the new phase.
		}
		g.Waiting = e.waiting | flags
		g.Adjacent = false
		g.Ended = p.Ended
		return true
	case !g.Running || e.captures != l.onward:
		return false
	case fold != 0:
		p.Last.Time, p.Count = g.Tail.Time, g.Count
		return m.canFold(&p, e) && m.extendGroup(g)
	}
	return e.waiting == 0 && m.extendGroup(g)
}

// decideForGroup is decideForAll for the phase p of a group. Conditions that see the captures are evaluated for the
// first member, and decide for all if they read nothing, or only the record with which a running group ends.
func (m *Matcher) decideForGroup(g *Group, p *Partial) (e effect, decided bool) {
	phase := *p
	if e, decided = m.decideForAll(p); decided {
		return e, true
	}
	*p = phase
	last := m.host.Member(g.slot(0)).Last
	earlier := m.chain(last)
	if g.Running {
		s := shorter{Partial{Last: CaptureID{g.Tail.Time, int32(g.Tail.Index), unstoredNumber}}, m.host.Capture(last)}
		s.span.Position += m.recordsBehind(g, last)
		s.span.Step = int32(g.Step)
		earlier = m.chainOfShorter(s)
	}
	m.reads = 0
	e = m.decide(p, earlier)
	return e, m.reads&readsStart == 0
}

// extendGroup lets the next step of its loop capture the current record for all members of a running group. It returns
// false, and changes nothing, if that is impossible.
func (m *Matcher) extendGroup(g *Group) bool {
	l := &m.program.loops[g.Step]
	after := &m.program.after[l.next]
	limit, waiting := m.program.Steps[g.Step].Max, after.steps|l.onward
	if l.isSequence() {
		limit, waiting = Unbounded, after.steps
	}
	if after.endsAtOnce() || int(g.Count)+1 >= limit || !m.link(int(g.Step), g.Tail, g.Count) {
		return false
	}
	g.Waiting = waiting | g.Waiting&(l.fold|m.program.carry)
	g.Step = int16(l.next)
	g.Adjacent = after.notNext != 0
	g.Ended = false
	g.Tail = m.record
	g.Count = g.Count + 1
	g.NextNumber = m.numbers
	m.numbers += int32(g.Len)
	return true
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
