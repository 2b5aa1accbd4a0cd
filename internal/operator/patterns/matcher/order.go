package matcher

import (
	"cmp"
	"math/bits"
)

// node is a capture with its id. The node before the first capture of a chain has the position -1.
type node struct {
	id CaptureID
	Capture
}

func (m *Matcher) node(id CaptureID) node { return node{id, m.host.Capture(id)} }

func (m *Matcher) nodeBefore(n node) node {
	if n.Position <= 0 {
		return node{Capture: Capture{Position: -1}}
	}
	return m.node(n.Previous)
}

// compareMatches orders results that arise at the same moment.
func (m *Matcher) compareMatches(a, b Held) int {
	if a.First != b.First {
		return a.First.compare(b.First)
	}
	return m.compareChains(a.Last, b.Last)
}

// compareChains orders two chains by the first capture in which they differ: the earlier record comes
// first, and then the earlier step. A chain comes after its extensions.
func (m *Matcher) compareChains(lastA, lastB CaptureID) int {
	// as and bs are stacks of the captures that the chains do not share, with the oldest on top.
	as, bs := make([]node, 0, 8), make([]node, 0, 8)
	a, b := m.node(lastA), m.node(lastB)
	for a != b {
		if a.Position >= b.Position {
			as, a = append(as, a), m.nodeBefore(a)
		} else {
			bs, b = append(bs, b), m.nodeBefore(b)
		}
	}
	// The chains are equal up to this record.
	equal := a.id.Record()
	for len(as) > 0 && len(bs) > 0 {
		a, b = as[len(as)-1], bs[len(bs)-1]
		byRecord := m.recordAfter(a, equal).compare(m.recordAfter(b, equal))
		if order := cmp.Or(byRecord, cmp.Compare(m.rank(a), m.rank(b))); order != 0 {
			return order
		}
		// Two spans that agree in one record follow the same run, until the shorter ends.
		if a.Position <= b.Position {
			as, equal = as[:len(as)-1], a.id.Record()
		}
		if b.Position <= a.Position {
			bs, equal = bs[:len(bs)-1], b.id.Record()
		}
	}
	return len(bs) - len(as)
}

// rank orders the steps of captures as the pattern declares them. All copies of a step have the same rank.
func (m *Matcher) rank(n node) int { return bits.TrailingZeros64(m.program.Steps[n.Step].copies) }

// recordAfter returns the record of n that directly follows a record of its chain.
func (m *Matcher) recordAfter(n node, id RecordID) RecordID {
	if n.id.isSpan() {
		return m.host.Run(n.runAt(id)).Next
	}
	return n.id.Record()
}
