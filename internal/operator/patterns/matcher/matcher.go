package matcher

import (
	"math"
	"math/bits"
)

// Host connects a Matcher to the records and the storage of the current key. A host that fails keeps
// its error and returns zero values from then on, with which the matcher's loops still end.
type Host interface {
	// Is evaluates that condition of a step for the current record, and Until the given Step.Until.
	Is(step int) bool
	Until(condition any) bool
	// Where and UntilWhere evaluate the conditions that also see the earlier captures.
	Where(step int, earlier Chain) bool
	UntilWhere(condition any, earlier Chain) bool

	Capture(id CaptureID) Capture
	HasCapture(id CaptureID) bool
	SetCapture(id CaptureID, c Capture)
	RemoveCapture(id CaptureID)
	// Run is LookupRun for an entry that must exist.
	Run(id RunID) RunEntry
	LookupRun(id RunID) (e RunEntry, found bool)
	SetRun(id RunID, e RunEntry)
	RemoveRun(id RunID)
	Member(s Slot) Member
	SetMember(s Slot, v Member)
	RemoveMember(s Slot)
	// KeepRecord stores the current record, which has a positive number of uses. UseRecord adds a use to an
	// earlier record. ReleaseRecord is called when a use is removed, and removes the record with the last.
	KeepRecord(id RecordID, uses int32)
	UseRecord(id RecordID)
	ReleaseRecord(id RecordID)
	// Records returns the reader of the stored records, which package pattern defines.
	Records() any
	// Clear removes all captures, runs and records.
	Clear()

	// Matched and TimedOut receive the results. The chain is valid only during the call.
	Matched(c Chain)
	TimedOut(c Chain)
}

// Matcher applies a program to the progress of one key at a time. It is not safe for concurrent use.
type Matcher struct {
	// Progress is that of the current key. The caller loads and stores it.
	Progress
	Tuning Tuning
	// Limit is the number of partial and held matches that a key may have; see IsOverLimit.
	Limit   int
	program *Program
	host    Host

	// timeouts is true if the host receives the partial matches that time out.
	timeouts bool
	prunes   pruning
	// folds holds the steps whose loops begin folded spans.
	folds uint64

	// record is the current record. numbers counts its capture numbers so far, and uses its uses.
	record        RecordID
	numbers, uses int32
	// is, until and stops cache the conditions that depend only on the current record.
	is, until, stops results
	// undecided is true only during decideForAll.
	undecided bool
	// spare is the buffer for the next value of Partials.
	spare []Partial
	// completed holds the matches of the current record or timeout.
	completed []Held
	// ended holds the last captures of partial matches that the current record has ended.
	ended []CaptureID

	// unstored is a span that only the conditions see: at the end of a chain, or instead of the span replaced. reads is
	// what they have read.
	unstored node
	replaced CaptureID
	reads    reads
	// unaffected holds parts of runs, each from its newest entry to its oldest. The current record affects no shorter
	// repetition that ends in them.
	unaffected map[RunID]RunID
	// unfolded counts the shorter repetitions that the current record has stored.
	unfolded   int
	lateNumber int32
}

// Tuning selects between representations that give the same results. It may change at any time.
type Tuning struct {
	// Lists of more than ShortList matches move into groups after Passes passes. A move costs as much as
	// several passes, and is wasted if one of the next records concerns every member.
	ShortList int
	Passes    int32
	// A repetition uses a span for the records after the first ShortRun, which is at least 1.
	ShortRun int32
}

// NewMatcher returns a matcher without progress. It calls Host.TimedOut only if timeouts is true.
func NewMatcher(p *Program, h Host, timeouts bool) *Matcher {
	m := &Matcher{program: p, host: h, timeouts: timeouts, Tuning: Tuning{ShortList: 24, Passes: 8, ShortRun: 8}}
	m.Limit = math.MaxInt
	m.unaffected = map[RunID]RunID{}
	if !timeouts {
		m.prunes = pruningOf(p)
		m.folds = foldingOf(p, m.prunes)
	}
	return m
}

// CanEmit reports whether Expire(now), followed by Accept for one record, may pass a result to the host.
func (m *Matcher) CanEmit(now int64) bool {
	waiting := m.program.first.steps
	for i := range m.Partials {
		p := &m.Partials[i]
		waiting |= p.Waiting
		if m.foldOf(p) != 0 {
			waiting |= m.program.loops[m.program.loops[p.Step].leaving].exits
		}
	}
	if waiting&m.program.final != 0 || len(m.Held)+len(m.Groups) > 0 {
		return true
	}
	if !m.timeouts {
		return false
	}
	at, ok := m.Deadline()
	return ok && at <= now
}

// IsOverLimit reports whether the key has more matches than Limit after Accept. The caller must then call Shed or
// abandon the progress, because Accept may have stopped unfolding.
func (m *Matcher) IsOverLimit() bool {
	partial, held := m.Len()
	return partial+held > m.Limit || m.overflows()
}

// CanBegin reports whether a step may capture the host's current record as the first of a match. Otherwise Accept
// would do nothing for a key without progress. CanBegin evaluates only conditions that Accept would evaluate.
func (m *Matcher) CanBegin() bool {
	for steps := m.program.first.steps &^ endBit; steps != 0; steps &= steps - 1 {
		if m.host.Is(bits.TrailingZeros64(steps)) {
			return true
		}
	}
	return false
}

// Finish discards the partial matches and emits the matches that waited for them.
func (m *Matcher) Finish() {
	for i := range m.Groups {
		for g := &m.Groups[i]; g.Step != heldStep && g.Len > 0; g.Len-- {
			m.addReferences(m.takeMember(g.slot(g.Len-1)).Last, -1)
		}
	}
	for i := range m.Partials {
		m.addReferences(m.Partials[i].Last, -1)
	}
	m.Partials = m.Partials[:0]
	m.emitHeld()
	m.endPass()
}

// Accept matches the next record of the key. The index of its id must fit an int32.
func (m *Matcher) Accept(id RecordID) {
	m.record = id
	m.numbers = 0
	m.uses = 0
	m.is = results{}
	m.until = results{}
	m.stops = results{}
	m.unfolded = 0
	if len(m.Groups) > 0 {
		m.offerToGroups()
	}
	old := m.Partials
	m.Partials = m.spare[:0]
	for i := range old {
		m.advance(&old[i])
	}
	m.spare = old
	start := Partial{First: id, Waiting: m.program.first.steps, Step: -1}
	for _, steps := m.offer(&start, &m.program.first, Chain{matcher: m}); steps != 0; steps &= steps - 1 {
		m.capture(&start, bits.TrailingZeros64(steps), effect{survives: true})
	}
	if m.uses > 0 {
		m.host.KeepRecord(id, m.uses)
	}
	if len(m.unaffected) > 0 {
		m.unaffected = map[RunID]RunID{}
	}
	if m.overflows() {
		m.listCompleted()
	} else {
		m.emitHeld()
	}
	if len(m.ended) > 0 {
		m.releaseEnded()
	}
	m.endPass()
}

// releaseEnded releases m.ended. A record often ends all partial matches of its key, and then no
// reference needs to be counted.
func (m *Matcher) releaseEnded() {
	if _, remain := m.Oldest(); remain || m.overflows() {
		for _, id := range m.ended {
			m.addReferences(id, -1)
		}
	} else {
		m.host.Clear()
	}
	m.ended = m.ended[:0]
}

// advance applies the current record to a partial match.
func (m *Matcher) advance(p *Partial) {
	switch {
	case p.Waiting&m.program.carry != 0:
		m.advanceCarrier(p)
	case p.Last.isSpan() && m.program.loops[p.Step].fold != 0:
		m.advanceSpan(p)
	default:
		m.apply(p, m.decide(p, m.chain(p.Last)))
	}
}

// apply appends what becomes of a partial match to m.Partials: first its extensions by the current
// record, and then the partial match itself if it can still use a later record.
func (m *Matcher) apply(p *Partial, e effect) {
	var references int64
	for steps := e.captures; steps != 0; steps &= steps - 1 {
		references += m.capture(p, bits.TrailingZeros64(steps), e)
	}
	if e.completes {
		m.hold(Held{p.First, p.Last})
		references++
	}
	if e.survives && e.waiting != 0 {
		p.Waiting, p.Adjacent = e.waiting, false
		m.Partials = append(m.Partials, *p)
		references++
	}
	if references == 0 && len(m.Partials) == 0 {
		m.ended = append(m.ended, p.Last)
	} else {
		m.addReferences(p.Last, references-1)
	}
}

// capture extends p by the current record, as a record of a step. Unless e.survives is true, it keeps
// the result only if it is a complete match. It returns the number of references that the caller must add
// to p.Last, 0 or 1.
func (m *Matcher) capture(p *Partial, step int, e effect) int64 {
	s, after := &m.program.Steps[step], &m.program.after[step]
	id := CaptureID{m.record.Time, int32(m.record.Index), m.numbers}
	next := Partial{First: p.First, Last: id, Count: 1, Step: int16(step), Adjacent: true}
	inLoop := p.Step >= 0 && m.program.loops[p.Step].onward == 1<<step
	if inLoop {
		next.Count = min(p.Count, Unbounded-2) + 1
	}
	if int(next.Count) < s.Max {
		next.Waiting = 1 << step
	}
	complete := false
	if int(next.Count) >= s.Min {
		next.Waiting |= after.steps
		if after.endsAtOnce() {
			next.Waiting, complete = next.Waiting&^endBit, true
		}
	}
	waits := e.survives && next.Waiting != 0
	if !complete && !waits {
		return 0
	}
	m.numbers++
	carries := e.carries&(1<<step) != 0
	if carries {
		next.Waiting |= carryBit
		if e.beginsCarry {
			next.Last.Number |= carryNumber
		}
	}
	wantsSpan := e.span == spanFolded || e.span == spanIfLong && next.Count > m.Tuning.ShortRun
	if inLoop && wantsSpan && m.link(int(p.Step), p.Last.Record(), p.Count) {
		next.Last.Number = ^next.Last.Number
		beginsFold := !p.Last.isSpan() && !carries && m.folds&(1<<step) != 0
		if beginsFold || e.span == spanFolded {
			next.Waiting |= foldBit
		}
	}
	c := Capture{Step: int32(step)}
	if complete {
		m.hold(Held{p.First, next.Last})
		c.References++
	}
	if waits {
		m.Partials = append(m.Partials, next)
		c.References++
	}
	if next.Last.isSpan() {
		m.addSpan(&next, p.Last, 1, c.References)
		return 0
	}
	if p.Step == 0 {
		c.Previous, c.Position = p.Last, p.Count
	} else if p.Step > 0 {
		c.Previous, c.Position = p.Last, m.host.Capture(p.Last).Position+1
	}
	m.host.SetCapture(next.Last, c)
	m.uses++
	return 1
}

// addReferences changes the reference count of a capture, and removes what is then unused.
func (m *Matcher) addReferences(id CaptureID, n int64) {
	for n != 0 {
		c := m.host.Capture(id)
		c.References += n
		if c.References > 0 {
			m.host.SetCapture(id, c)
			return
		}
		m.host.RemoveCapture(id)
		if id.isSpan() {
			m.addRunReferences(m.runBefore(c), -1)
		} else {
			m.host.ReleaseRecord(id.Record())
		}
		if c.Position == 0 {
			return
		}
		id, n = c.Previous, -1
	}
}
