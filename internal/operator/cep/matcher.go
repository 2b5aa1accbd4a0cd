package cep

import (
	"math"
	"math/bits"
	"slices"
)

// Host connects a Matcher to the records and the storage of the current key. A host that fails keeps
// its error and returns zero values from then on, with which the matcher's loops still end.
type Host interface {
	// Is and Until evaluate those conditions of a step for the current record.
	Is(step int) bool
	Until(step int) bool
	// Where and UntilWhere evaluate the conditions that also see the earlier captures.
	Where(step int, earlier Chain) bool
	UntilWhere(step int, earlier Chain) bool

	Capture(id CaptureID) Capture
	SetCapture(id CaptureID, c Capture)
	RemoveCapture(id CaptureID)
	// KeepRecord stores the current record, which has a positive number of captures. ReleaseRecord is
	// called when one of them is removed, and removes the record with the last.
	KeepRecord(id RecordID, captures int32)
	ReleaseRecord(id RecordID)

	// Matched and TimedOut receive the results. The chain is valid only during the call.
	Matched(c Chain)
	TimedOut(c Chain)
}

// Matcher applies a program to the progress of one key at a time. It is not safe for concurrent use.
type Matcher struct {
	// Progress is that of the current key. The caller loads and stores it.
	Progress
	program *Program
	host    Host

	// record is the current record, and captures is the number of its captures so far.
	record   RecordID
	captures int32
	// is and until cache the conditions that depend only on the current record.
	is, until results
	// spare is the buffer for the next value of Partials.
	spare []Partial
}

// results holds the results of one kind of condition, as sets of steps.
type results struct{ known, satisfied uint64 }

func (r *results) set(step int, satisfied bool) {
	if r.known |= 1 << step; satisfied {
		r.satisfied |= 1 << step
	}
}

// NewMatcher returns a matcher without progress.
func NewMatcher(p *Program, h Host) *Matcher { return &Matcher{program: p, host: h} }

// Deadline returns the earliest time at which a partial match times out.
func (m *Matcher) Deadline() (at int64, ok bool) {
	if len(m.Partials) == 0 || m.program.Within == 0 {
		return 0, false
	}
	return m.deadline(&m.Partials[0]), true
}

func (m *Matcher) deadline(p *Partial) int64 {
	return min(p.First.Time, math.MaxInt64-m.program.Within) + m.program.Within
}

// Expire ends the partial matches whose deadline is at or before now. The caller calls it at each
// Deadline, before it passes the records of that time to Accept.
func (m *Matcher) Expire(now int64) {
	if m.program.Within == 0 {
		return
	}
	n := 0
	for ; n < len(m.Partials) && m.deadline(&m.Partials[n]) <= now; n++ {
		p := &m.Partials[n]
		after := &m.program.after[p.Step]
		complete := p.Waiting&endBit != 0 && after.endsByTimeout && (!p.Adjacent || after.notNext == 0)
		if !complete || p.Waiting != endBit {
			m.host.TimedOut(m.chain(p.Last))
		}
		if complete {
			m.hold(Held{p.First, p.Last})
		} else {
			m.addReferences(p.Last, -1)
		}
	}
	if n > 0 {
		m.Partials = slices.Delete(m.Partials, 0, n)
		m.emitHeld()
	}
}

// Finish discards the partial matches and emits the matches that waited for them.
func (m *Matcher) Finish() {
	for i := range m.Partials {
		m.addReferences(m.Partials[i].Last, -1)
	}
	m.Partials = m.Partials[:0]
	m.emitHeld()
}

// Accept matches the next record of the key. The index of its id must fit an int32.
func (m *Matcher) Accept(id RecordID) {
	m.record, m.captures, m.is, m.until = id, 0, results{}, results{}
	old := m.Partials
	m.Partials = m.spare[:0]
	for i := range old {
		m.advance(&old[i])
	}
	m.spare = old
	start := Partial{First: id, Waiting: m.program.first, Step: -1}
	m.offer(&start, m.program.first, Chain{matcher: m}, true)
	if m.captures > 0 {
		m.host.KeepRecord(id, m.captures)
	}
	m.emitHeld()
}

// advance appends what becomes of a partial match to m.Partials: first its extensions by the current
// record, and then the partial match itself if it can still use a later record.
func (m *Matcher) advance(p *Partial) {
	step, earlier := int(p.Step), m.chain(p.Last)
	s, after, own := &m.program.Steps[step], &m.program.after[step], uint64(1)<<step
	if !p.Ended && m.ends(step, earlier) {
		p.Ended, p.Waiting = true, p.Waiting&^own
	}
	repeats := !p.Ended && (p.Waiting|m.program.greedy)&own != 0 && m.satisfies(step, earlier)
	if repeats && m.program.greedy&own != 0 {
		p.Waiting &= own
	}
	// A forbidden record may still complete a match, but no partial match survives it.
	survives := !m.satisfiesAny(after.notFollowedBy, earlier)
	if p.Adjacent && p.Waiting&^own != 0 && m.satisfiesAny(after.notNext, earlier) {
		p.Waiting &= own
		survives = false
	}

	var waiting uint64
	var references int64
	if p.Waiting&own != 0 {
		if repeats {
			references += m.capture(p, step, survives)
		}
		if keepsWaiting(s.Inner, repeats) {
			waiting = own
		}
	}
	later, captures := m.offer(p, after.steps, earlier, survives)
	waiting, references = waiting|later, references+captures
	if waiting&endBit != 0 && !after.endsByTimeout { // The record has passed the NotNext steps.
		if waiting &^= endBit; survives {
			m.hold(Held{p.First, p.Last})
			references++
		}
	}
	if survives && waiting != 0 {
		p.Waiting, p.Adjacent = waiting, false
		m.Partials = append(m.Partials, *p)
		references++
	}
	m.addReferences(p.Last, references-1)
}

// offer offers the current record to those of steps for which p waits, as their first record. It
// returns the steps that keep waiting and the number of new captures.
func (m *Matcher) offer(p *Partial, steps uint64, earlier Chain, survives bool) (waiting uint64, captures int64) {
	for rest := steps &^ endBit; rest != 0 && rest&p.Waiting != 0; rest &= rest - 1 {
		step := bits.TrailingZeros64(rest)
		bit := uint64(1) << step
		if (p.Waiting|m.program.greedy)&bit == 0 {
			continue
		}
		satisfied := m.satisfies(step, earlier)
		takes := satisfied && !m.ends(step, earlier)
		if p.Waiting&bit != 0 {
			if takes {
				captures += m.capture(p, step, survives)
			}
			if keepsWaiting(m.program.Steps[step].Link, satisfied) {
				waiting |= bit
			}
		}
		if takes && m.program.greedy&bit != 0 {
			return waiting, captures // No later step may capture or skip the record.
		}
	}
	return waiting | p.Waiting&endBit, captures
}

// keepsWaiting reports whether a step with this link can capture a record after the current one.
func keepsWaiting(link Link, satisfied bool) bool {
	return link == FollowedByAny || link == FollowedBy && !satisfied
}

// capture extends p by the current record, as a record of a step. Unless survives is true, it keeps
// the result only if it is a complete match. It returns the number of new captures, 0 or 1.
func (m *Matcher) capture(p *Partial, step int, survives bool) int64 {
	s, after := &m.program.Steps[step], &m.program.after[step]
	id := CaptureID{m.record.Time, int32(m.record.Index), m.captures}
	next := Partial{First: p.First, Last: id, Count: 1, Step: int16(step), Adjacent: true}
	if next.Step == p.Step {
		next.Count = min(p.Count, Unbounded-2) + 1
	}
	if int(next.Count) < s.Max {
		next.Waiting = 1 << step
	}
	c := Capture{Step: int32(step)}
	if int(next.Count) >= s.Min {
		if next.Waiting |= after.steps; after.endsAtOnce() {
			next.Waiting &^= endBit
			m.hold(Held{p.First, id})
			c.References++
		}
	}
	if survives && next.Waiting != 0 {
		m.Partials = append(m.Partials, next)
		c.References++
	}
	if c.References == 0 {
		return 0
	}
	if p.Step >= 0 {
		c.Previous, c.Position = p.Last, m.host.Capture(p.Last).Position+1
	}
	m.host.SetCapture(id, c)
	m.captures++
	return 1
}

// addReferences changes the reference count of a capture, and removes what is then unused.
func (m *Matcher) addReferences(id CaptureID, n int64) {
	for n != 0 {
		c := m.host.Capture(id)
		if c.References += n; c.References > 0 {
			m.host.SetCapture(id, c)
			return
		}
		m.host.RemoveCapture(id)
		m.host.ReleaseRecord(id.Record())
		if c.Position == 0 {
			return
		}
		id, n = c.Previous, -1
	}
}

// satisfies reports whether the current record satisfies the conditions of a step.
func (m *Matcher) satisfies(step int, earlier Chain) bool {
	if m.is.known&(1<<step) == 0 {
		m.is.set(step, m.host.Is(step))
	}
	return m.is.satisfied&(1<<step) != 0 && (len(m.program.Steps[step].Where) == 0 || m.host.Where(step, earlier))
}

func (m *Matcher) satisfiesAny(steps uint64, earlier Chain) bool {
	for ; steps != 0; steps &= steps - 1 {
		if m.satisfies(bits.TrailingZeros64(steps), earlier) {
			return true
		}
	}
	return false
}

// ends reports whether the current record ends the repetition of a step.
func (m *Matcher) ends(step int, earlier Chain) bool {
	s := &m.program.Steps[step]
	if s.Until == nil {
		return s.UntilWhere != nil && m.host.UntilWhere(step, earlier)
	}
	if m.until.known&(1<<step) == 0 {
		m.until.set(step, m.host.Until(step))
	}
	return m.until.satisfied&(1<<step) != 0
}
