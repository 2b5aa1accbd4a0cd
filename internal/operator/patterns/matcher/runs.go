package matcher

// In a burst of n records, n partial matches repeat the same loop (loops.go) with the same records. A capture for
// each record of each would take n*n/2 entries. Instead the records are linked once, in a run, and each
// partial match has one span: a capture that stands for a part of the run.
//
// A span refers to the entry of the record before its first, and an entry refers to the next entry.
// A run is therefore removed from its front, and a span keeps all later records of its run. To bound
// those records, a run ends when it is twice as long as the repetitions that would extend it.

// link makes the current record the successor of last, which a step has captured, in the run of its loop, for a repetition of count
// records. It returns false if either record is linked to another, or if the run ends. After true, a
// span must refer to the entry of last or to an entry before it.
func (m *Matcher) link(step int, last RecordID, count int32) bool {
	from, to := RunID{last, int64(step)}, RunID{m.record, int64(m.program.loops[step].next)}
	e, _ := m.host.LookupRun(from)
	if e.HasNext {
		return e.Next == m.record
	}
	if _, taken := m.host.LookupRun(to); taken || e.Position > 2*int64(count) {
		return false
	}
	e.Next, e.HasNext = m.record, true
	m.host.SetRun(from, e)
	m.host.SetRun(to, RunEntry{Previous: last, Position: e.Position + 1, References: 1})
	m.uses++
	return true
}

// addSpan stores the span p.Last, which extends the chain of last by the next n records of the run. If last is a
// span, the new span includes its records and does not refer to it.
func (m *Matcher) addSpan(p *Partial, last CaptureID, n int32, references int64) {
	c := m.host.Capture(last)
	if !last.isSpan() {
		c.Previous = last
	}
	c.Position += n
	c.Step, c.References = int32(p.Step), references
	m.storeSpan(p.Last, c)
}

func (m *Matcher) storeSpan(id CaptureID, span Capture) {
	m.host.SetCapture(id, span)
	m.addReferences(span.Previous, 1)
	m.addRunReferences(m.runBefore(span), 1)
}

// runBefore returns the entry to which a span refers.
func (m *Matcher) runBefore(span Capture) RunID { return m.runOf(span.Previous, int(span.Step)) }

// runOf returns the entry of the last record of a capture in the loop of a step.
func (m *Matcher) runOf(id CaptureID, step int) RunID {
	if m.program.loops[step].isSequence() {
		step = int(m.host.Capture(id).Step)
	}
	return RunID{id.Record(), int64(step)}
}

// addRunReferences changes the reference count of an entry, and removes what is then unused.
func (m *Matcher) addRunReferences(id RunID, n int64) {
	for {
		e := m.host.Run(id)
		e.References += n
		if e.References > 0 {
			m.host.SetRun(id, e)
			return
		}
		m.host.RemoveRun(id)
		if e.Position > 0 {
			m.host.ReleaseRecord(id.Record)
		}
		if !e.HasNext {
			return
		}
		id, n = RunID{e.Next, int64(m.program.loops[id.Step].next)}, -1
	}
}

// recordsBehind returns how many records a running group has captured after the last capture of a member.
func (m *Matcher) recordsBehind(g *Group, last CaptureID) int32 {
	from, to := m.runOf(last, int(g.Step)), RunID{g.Tail, int64(g.Step)}
	return int32(m.host.Run(to).Position - m.host.Run(from).Position)
}

// catchUp extends a partial match that leaves a running group by the records that the group has
// captured for it.
func (m *Matcher) catchUp(g *Group, p *Partial) {
	if !g.Running || p.Last.Record() == g.Tail {
		return
	}
	last := p.Last
	n := max(m.recordsBehind(g, last), 1)
	p.Last = CaptureID{g.Tail.Time, int32(g.Tail.Index), ^g.NextNumber}
	g.NextNumber++
	p.Count += n
	m.addSpan(p, last, n, 1)
	m.addReferences(last, -1)
}
