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

func (m *Matcher) node(id CaptureID) node {
	if id.isSpan() && (id.Number == unstoredNumber || id == m.replaced) {
		return m.unstored
	}
	return node{id, m.host.Capture(id)}
}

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
	// The chains are equal up to this position and its record.
	position, equal := a.Position, a.id.Record()
	for len(as) > 0 && len(bs) > 0 {
		a, b = as[len(as)-1], bs[len(bs)-1]
		nextA, nextB := m.entryAfter(a, position, equal), m.entryAfter(b, position, equal)
		if order := cmp.Or(nextA.Record.compare(nextB.Record), m.rank(nextA.Step)-m.rank(nextB.Step)); order != 0 {
			return order
		}
		// Two spans that agree in one entry follow the same run, until the shorter ends.
		switch {
		case nextA != nextB:
			position, equal = position+1, nextA.Record
		case a.Position <= b.Position:
			position, equal = a.Position, a.id.Record()
		default:
			position, equal = b.Position, b.id.Record()
		}
		if a.Position <= position {
			as = as[:len(as)-1]
		}
		if b.Position <= position {
			bs = bs[:len(bs)-1]
		}
	}
	return len(bs) - len(as)
}

// rank orders steps as the pattern declares them. All copies of a step have the same rank.
func (m *Matcher) rank(step int64) int { return bits.TrailingZeros64(m.program.Steps[step].copies) }

// entryAfter returns the record of n, with its step, that directly follows the record id at a position of its chain.
func (m *Matcher) entryAfter(n node, position int32, id RecordID) RunID {
	if !n.id.isSpan() {
		return n.runAt(n.id.Record())
	}
	step := m.program.stepBefore(n.Step, n.Position-position)
	return RunID{m.host.Run(RunID{id, int64(step)}).Next, int64(m.program.loops[step].next)}
}
