package matcher

import "slices"

// The step after a loop often captures its record for a folded partial match and for all its shorter repetitions. Only
// the longest is then extended, and carries the others: it has carryBit, and also stands for each variant of its chain
// with a shorter span before that capture. The variants are stored when a record treats them differently, or
// completes them.

const (
	carryBit = foldBit >> 1
	// carryNumber is set in the number of the capture that follows the span.
	carryNumber = lateNumbers
)

// carryBitOf returns carryBit, or 0 if a step or a mark may need that bit, or if a timeout can complete a match. The
// result does not depend on anything that a restore can change.
func carryBitOf(p *Program) uint64 {
	mayNeedMark := func(s Step) bool { return s.Optional && (s.hasUntil() || s.canStop()) }
	endsByTimeout := func(s successors) bool { return s.endsByTimeout }
	if len(p.Steps) > MaxSteps-2 || slices.ContainsFunc(p.Steps, mayNeedMark) || slices.ContainsFunc(p.after, endsByTimeout) {
		return 0
	}
	return carryBit
}

// canCarry reports whether the extension of a folded partial match, by the effect own, can carry the shorter
// repetitions in the loop of a step, on which the record has the effect shorter.
func (m *Matcher) canCarry(step int16, own, shorter effect) bool {
	exit := m.program.loops[step].exits
	isOneStep := exit&(exit-1) == 0 && exit&m.program.completing == 0
	allCapture := own.survives && shorter.survives && own.captures&shorter.captures&exit != 0
	return m.program.carry != 0 && !m.timeouts && isOneStep && allCapture
}

// variants describes the partial matches that another carries.
type variants struct {
	// later has the captures after the span, from the oldest to the newest.
	later []node
	// longest is the carrier's own repetition, and span the id of its span.
	longest shorter
	span    CaptureID
}

func (m *Matcher) variantsOf(p *Partial) (v variants) {
	n := m.node(p.Last)
	for found := false; !found && n.Position > 0; n = m.nodeBefore(n) {
		v.later = append(v.later, n)
		found = !n.id.isSpan() && n.id.Number&carryNumber != 0
	}
	slices.Reverse(v.later)
	before := n
	for before.Position >= 0 && m.program.loops[n.Step].steps&(1<<before.Step) != 0 {
		before = m.nodeBefore(before)
	}
	v.span = n.id
	v.longest = shorter{Partial{Last: n.id, Count: n.Position - before.Position}, n.Capture}
	return v
}

// eachVariant iterates over the shorter repetitions that still waited for the capture after the span.
func (m *Matcher) eachVariant(v variants) func(yield func(shorter) bool) {
	return func(yield func(shorter) bool) {
		for s, ok := m.shorten(v.longest); ok && m.overdueSteps(s.Partial, v.later[0].id.Time) == 0; s, ok = m.shorten(s) {
			if !yield(s) {
				return
			}
		}
	}
}

// decideVariant is decide for the variant of p with the repetition s.
func (m *Matcher) decideVariant(p *Partial, v variants, s shorter) effect {
	m.chainOfShorter(s)
	m.replaced = v.span
	e := m.decide(p, m.chain(p.Last))
	m.replaced = CaptureID{}
	return e
}

// storeVariant stores the chain of the variant with the repetition s, and returns its last capture.
func (m *Matcher) storeVariant(v variants, s shorter) CaptureID {
	last := m.storeShorter(s).Last
	for _, n := range v.later {
		n.Position -= v.longest.span.Position - s.span.Position
		n.Previous, n.References = last, 1
		last = m.unusedID(n.id)
		m.host.SetCapture(last, n.Capture)
		if last.isSpan() {
			m.addRunReferences(m.runBefore(n.Capture), 1)
		} else {
			m.host.UseRecord(last.Record())
		}
	}
	return last
}

// advanceCarrier is advance for a partial match that carries others.
func (m *Matcher) advanceCarrier(p *Partial) {
	p.Waiting &^= carryBit
	before := *p
	e, decided := m.decideForAll(p)
	if !decided {
		*p = before
		e = m.decide(p, m.chain(p.Last))
	}
	alike := decided && !m.completesMatch(p, e)
	if alike || m.advanceVariants(before, p, e) {
		e.carries = e.captures &^ m.prunes.duplicates
		if e.waiting != 0 {
			e.waiting |= carryBit
		}
	}
	m.apply(p, e)
}

// advanceVariants applies the current record to the variants of a carrier, which decide has changed from before to
// after, with the effect own. It does nothing and returns true if the carrier can still stand for them.
func (m *Matcher) advanceVariants(before Partial, after *Partial, own effect) (alike bool) {
	v := m.variantsOf(&before)
	settles, completes := m.prunes.settles&(1<<v.longest.span.Step) != 0, m.completesMatch(after, own)
	if settles && completes {
		return false
	}
	alike = !completes
	for s := range m.eachVariant(v) {
		p := before
		e := m.decideVariant(&p, v, s)
		if settles && m.completesMatch(&p, e) {
			m.applyToVariant(p, v, s, e)
			return false
		}
		alike = alike && e == own && p == *after
		if m.reads&readsEnd == 0 || !alike && !settles {
			break
		}
	}
	if alike {
		return true
	}
	for s := range m.eachVariant(v) {
		p := before
		e := m.decideVariant(&p, v, s)
		endsAll := m.reads&readsEnd == 0 && e.leavesNothing()
		m.applyToVariant(p, v, s, e)
		if endsAll || m.overflows() {
			break
		}
	}
	return false
}

func (m *Matcher) applyToVariant(p Partial, v variants, s shorter, e effect) {
	if e.leavesNothing() {
		return
	}
	m.unfolded++
	p.Last = m.storeVariant(v, s)
	m.apply(&p, e)
}

// completesMatch reports whether an effect on p gives a match.
func (m *Matcher) completesMatch(p *Partial, e effect) bool {
	completing := m.program.completing
	if own := uint64(1) << p.Step; int(p.Count)+1 >= m.program.Steps[p.Step].Min {
		completing |= own & m.program.final
	}
	return e.completes || e.captures&completing != 0
}

// timeOutVariants reports the variants of a carrier that times out. Only a restore combines carriers with timeouts.
func (m *Matcher) timeOutVariants(p *Partial) {
	v := m.variantsOf(p)
	for s := range m.eachVariant(v) {
		last := m.storeVariant(v, s)
		m.host.TimedOut(m.chain(last))
		m.addReferences(last, -1)
	}
}
