package matcher

// In a burst of n records, n partial matches repeat the same step with the same records. A capture for
// each record of each would take n*n/2 entries. Instead the records are linked once, in a run, and each
// partial match has one span: a capture that stands for a part of the run.
//
// A span refers to the entry of the record before its first, and an entry refers to the next entry.
// A run is therefore removed from its front, and a span keeps all later records of its run. To bound
// those records, a run ends when it is twice as long as the repetitions that would extend it.

// link makes the current record the successor of last in the run of a step, for a repetition of count
// records. It returns false if either record is linked to another, or if the run ends. After true, a
// span must refer to the entry of last or to an entry before it.
func (m *Matcher) link(step int, last RecordID, count int32) bool {
	from, to := RunID{last, int64(step)}, RunID{m.record, int64(step)}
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

// addSpan stores a span that extends the chain of last by the next n records of the run. If last is a
// span, the new span includes its records and does not refer to it.
func (m *Matcher) addSpan(id, last CaptureID, n int32, references int64) {
	c := m.host.Capture(last)
	if !last.isSpan() {
		c.Previous = last
	}
	c.Position, c.References = c.Position+n, references
	m.host.SetCapture(id, c)
	m.addReferences(c.Previous, 1)
	m.addRunReferences(c.runAt(c.Previous.Record()), 1)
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
		id.Record, n = e.Next, -1
	}
}

// catchUp extends a partial match that leaves a running group by the records that the group has
// captured for it.
func (m *Matcher) catchUp(g *Group, p *Partial) {
	from, to := RunID{p.Last.Record(), int64(p.Step)}, RunID{g.Tail, int64(p.Step)}
	if !g.Running || from == to {
		return
	}
	n := int32(max(m.host.Run(to).Position-m.host.Run(from).Position, 1))
	id := CaptureID{g.Tail.Time, int32(g.Tail.Index), ^g.NextNumber}
	g.NextNumber++
	m.addSpan(id, p.Last, n, 1)
	m.addReferences(p.Last, -1)
	p.Last, p.Count = id, p.Count+n
}
