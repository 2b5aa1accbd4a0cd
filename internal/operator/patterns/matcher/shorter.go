package matcher

import "math"

const (
	// unstoredNumber is the capture number of a span that only Matcher.unstored holds.
	unstoredNumber = math.MinInt32
	// A capture that is stored after its last record was matched has one of the lateNumbers numbers from firstLateNumber.
	firstLateNumber = 1 << 30
	lateNumbers     = 1 << 29
)

// shorter is one of the repetitions for which a folded partial match stands. Neither it nor its span is stored.
type shorter struct {
	Partial
	span Capture
}

func (s *shorter) run() RunID { return s.span.runAt(s.Last.Record()) }

// longestShorter returns the first of the repetitions for which p stands.
func (m *Matcher) longestShorter(p *Partial) (s shorter, ok bool) {
	return m.shorten(shorter{*p, m.host.Capture(p.Last)})
}

// shorten returns the next shorter repetition after which the loop can be left. It ignores the time limits.
func (m *Matcher) shorten(s shorter) (next shorter, ok bool) {
	for {
		s = m.moveBack(s, m.host.Run(s.run()).Previous, 1)
		if s.Last.Record() == s.span.Previous.Record() || int(s.Count) < m.program.Steps[s.Step].Min {
			return s, false
		}
		if s.Waiting != 0 {
			return s, true
		}
	}
}

// moveBack removes the last n records of s, so that it ends with the record last.
func (m *Matcher) moveBack(s shorter, last RecordID, n int32) shorter {
	s.span.Position -= n
	s.span.Step = m.program.stepBefore(s.span.Step, n)
	s.Partial = Partial{
		First: s.First, Last: CaptureID{last.Time, int32(last.Index), unstoredNumber},
		Waiting: m.program.loops[s.span.Step].exits, Count: s.Count - n, Step: int16(s.span.Step), Ended: true,
	}
	return s
}

// chainOfShorter returns the captures of s. They are valid until the next call.
func (m *Matcher) chainOfShorter(s shorter) Chain {
	m.unstored, m.reads = node{s.Last, s.span}, 0
	return m.chain(s.Last)
}

// storeShorter stores the span of s, and returns the partial match that refers to it.
func (m *Matcher) storeShorter(s shorter) Partial {
	s.Last = m.unusedID(s.Last)
	s.span.References = 1
	m.storeSpan(s.Last, s.span)
	return s.Partial
}

// unusedID returns a new id for a capture of the same record as id, which is a span if id is.
func (m *Matcher) unusedID(id CaptureID) CaptureID {
	isSpan := id.isSpan()
	for taken := true; taken; taken = m.host.HasCapture(id) {
		m.lateNumber = (m.lateNumber + 1) % lateNumbers
		id.Number = firstLateNumber + m.lateNumber
		if isSpan {
			id.Number = ^id.Number
		}
	}
	return id
}

// reads is what the conditions have read of a chain. Conditions are deterministic, so they give the same results for
// all chains that agree in it.
type reads uint8

const (
	// readsEnd is anything that changes with the length of Matcher.unstored.
	readsEnd reads = 1 << iota
	// readsStart is anything but the last record of a chain that ends with Matcher.unstored.
	readsStart
)

// noteRead notes that a condition reads some records of a step: the last one, or else all.
func (c Chain) noteRead(step int, onlyLast bool) {
	m := c.matcher
	copies := m.program.Steps[step].copies
	if copies&m.program.loops[m.unstored.Step].steps != 0 {
		m.reads |= readsEnd
	}
	isLastOfChain := onlyLast && c.last.Number == unstoredNumber && copies&(1<<m.unstored.Step) != 0
	if !isLastOfChain {
		m.reads |= readsStart
	}
}
