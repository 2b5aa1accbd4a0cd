package matcher

import "cmp"

// The members of a group are a priority queue by first record. While they are added in that order, the
// queue is a sorted array, and each operation takes constant time. Otherwise it is a binary heap. A
// sorted array is a valid heap, so the change costs nothing.

func (g *Group) slot(i int64) Slot { return Slot{g.ID, g.Head + i} }

func (a *Member) before(b *Member) bool {
	return cmp.Or(a.First.compare(b.First), cmp.Compare(a.Seq, b.Seq)) < 0
}

// push adds a member after all members that do not begin later.
func (m *Matcher) push(g *Group, v Member) {
	i := g.Len
	v.Seq = g.Added
	g.Len = g.Len + 1
	g.Added = g.Added + 1
	g.Count = max(g.Count, v.Count)
	if !g.Heap && i > 0 && !m.sortsByLast(&g.Phase) { // joinByLast adds members only in order.
		g.Heap = !m.host.Member(g.slot(i - 1)).First.before(v.First)
	}
	for ; g.Heap && i > 0; i = (i - 1) / 2 {
		parent := m.host.Member(g.slot((i - 1) / 2))
		if parent.before(&v) {
			break
		}
		m.host.SetMember(g.slot(i), parent)
	}
	m.host.SetMember(g.slot(i), v)
	if i == 0 {
		g.First = v.First
	}
}

// pop removes the first member of a group that is not empty.
func (m *Matcher) pop(g *Group) Member {
	first := m.host.Member(g.slot(0))
	g.Len--
	if g.Heap && g.Len > 0 {
		m.siftDown(g, m.takeMember(g.slot(g.Len)))
	} else {
		m.host.RemoveMember(g.slot(0))
		g.Head++
	}
	if g.Len > 0 {
		g.First = m.host.Member(g.slot(0)).First
	}
	return first
}

// siftDown replaces the root of a heap with v.
func (m *Matcher) siftDown(g *Group, v Member) {
	var i int64
	for at := int64(1); at < g.Len; at = 2*i + 1 {
		child := m.host.Member(g.slot(at))
		if at+1 < g.Len {
			if right := m.host.Member(g.slot(at + 1)); right.before(&child) {
				child, at = right, at+1
			}
		}
		if v.before(&child) {
			break
		}
		m.host.SetMember(g.slot(i), child)
		i = at
	}
	m.host.SetMember(g.slot(i), v)
}

func (m *Matcher) takeMember(s Slot) Member {
	v := m.host.Member(s)
	m.host.RemoveMember(s)
	return v
}
