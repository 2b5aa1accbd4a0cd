package matcher

import (
	"cmp"
	"slices"
	"sort"
)

// The limit of a step is measured from the last record of a partial match, whereas Within and the skip strategies need
// the order of the first records. A group that waits for a step with a limit is therefore sorted by both. A partial
// match that fits the end of no such group begins another, so a phase can have several groups. Usually matches that
// begin later also continue later, and one group is enough.

// sortsByLast reports whether the groups of a phase are also sorted by the time of the last record.
func (m *Matcher) sortsByLast(phase *Phase) bool {
	return phase.Step != heldStep && !phase.Running && phase.Waiting&m.program.after[phase.Step].limited != 0
}

// groupEnd is the last member of the group with an index in m.Groups.
type groupEnd struct {
	group int
	Member
}

// joinByLast moves partial matches into groups that are sorted by last record. It reorders the slice.
func (m *Matcher) joinByLast(partials []Partial) {
	// ends has the groups of each phase, sorted by the first record of their last member.
	ends := map[Phase][]groupEnd{}
	for i := range m.Groups {
		if g := &m.Groups[i]; g.Len > 0 && m.sortsByLast(&g.Phase) {
			ends[g.Phase] = append(ends[g.Phase], groupEnd{i, m.host.Member(g.slot(g.Len - 1))})
		}
	}
	for _, list := range ends {
		slices.SortFunc(list, func(a, b groupEnd) int { return a.First.compare(b.First) })
	}
	slices.SortFunc(partials, func(a, b Partial) int {
		return cmp.Or(cmp.Compare(a.Last.Time, b.Last.Time), a.First.compare(b.First))
	})
	for i := range partials {
		phase := m.phaseOf(&partials[i])
		ends[phase] = m.joinBestEnd(ends[phase], phase, partials[i].member())
	}
}

// joinBestEnd adds v to the group whose last member began latest, of those that v can follow. That leaves the other
// groups for members that began earlier, as in patience sorting. It returns the changed ends.
func (m *Matcher) joinBestEnd(ends []groupEnd, phase Phase, v Member) []groupEnd {
	later := sort.Search(len(ends), func(i int) bool { return v.First.before(ends[i].First) })
	best := later - 1
	for best >= 0 && ends[best].Last.Time > v.Last.Time {
		best--
	}
	if best < 0 {
		m.push(m.newGroup(phase), v)
		return slices.Insert(ends, later, groupEnd{len(m.Groups) - 1, v})
	}
	group := ends[best].group
	m.push(&m.Groups[group], v)
	copy(ends[best:], ends[best+1:later])
	ends[later-1] = groupEnd{group, v}
	return ends
}

// AdoptLimits prepares progress that was stored with other time limits, and reports whether it has changed it. A group
// that waited for steps without a limit is not sorted by last record.
func (m *Matcher) AdoptLimits() (changed bool) {
	listed := len(m.Partials)
	for i := range m.Groups {
		if g := &m.Groups[i]; m.sortsByLast(&g.Phase) {
			m.dissolve(g)
		}
	}
	m.sortPartials(listed)
	m.removeEmptyGroups()
	return len(m.Partials) > listed
}
