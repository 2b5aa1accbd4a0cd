package matcher

import (
	"fmt"
	"iter"
)

// Chain is a view of the captures of a partial or complete match. The zero Chain is invalid.
type Chain struct {
	matcher *Matcher
	// last is the newest capture, if hasLast is true.
	last    CaptureID
	hasLast bool
}

func (m *Matcher) chain(last CaptureID) Chain { return Chain{m, last, true} }

// Host returns the host that stores the records.
func (c Chain) Host() Host { return c.matcher.host }

// Step returns the index of a step. It panics if the pattern has no step of that name.
func (c Chain) Step(name string) int {
	i := c.matcher.program.StepNamed(name)
	if i < 0 {
		panic(fmt.Sprintf("pattern: the pattern has no step %q", name))
	}
	return i
}

// nodes iterates over the stored captures from the newest to the oldest.
func (c Chain) nodes() iter.Seq[node] {
	return func(yield func(node) bool) {
		for id, more := c.last, c.hasLast; more; {
			n := c.matcher.node(id)
			if !yield(n) {
				return
			}
			id, more = n.Previous, n.Position > 0
		}
	}
}

// expand passes the records of a capture to yield, from the newest to the oldest. It returns false
// if yield does.
func (c Chain) expand(n node, yield func(RecordID, Capture) bool) bool {
	for id := n.id.Record(); yield(id, n.Capture); n.Position-- {
		if !n.id.isSpan() || n.Position <= 1 {
			return true
		}
		if id = c.Host().Run(n.runAt(id)).Previous; id == n.Previous.Record() {
			return true
		}
		n.Step = c.matcher.program.stepBefore(n.Step, 1)
	}
	return false
}

// Backward iterates over the records from the newest to the oldest, each with its Step and Position.
func (c Chain) Backward() iter.Seq2[RecordID, Capture] {
	return func(yield func(RecordID, Capture) bool) {
		for n := range c.nodes() {
			if !c.expand(n, yield) {
				return
			}
		}
	}
}

// nodesOf is nodes for all copies of one step. A span in a sequence also has the records of other steps.
func (c Chain) nodesOf(step int) iter.Seq[node] {
	s := &c.matcher.program.Steps[step]
	return func(yield func(node) bool) {
		for n := range c.nodes() {
			if int(n.Step) < s.floor {
				return
			}
			steps := uint64(1) << n.Step
			if n.id.isSpan() {
				steps = c.matcher.program.loops[n.Step].steps
			}
			if s.copies&steps != 0 && !yield(n) {
				return
			}
		}
	}
}

// Records iterates over the records of a step from the newest to the oldest.
func (c Chain) Records(step int) iter.Seq[RecordID] {
	c.noteRead(step, false)
	return c.records(step)
}

func (c Chain) records(step int) iter.Seq[RecordID] {
	copies := c.matcher.program.Steps[step].copies
	return func(yield func(RecordID) bool) {
		for n := range c.nodesOf(step) {
			if !c.expand(n, func(id RecordID, by Capture) bool { return copies&(1<<by.Step) == 0 || yield(id) }) {
				return
			}
		}
	}
}

// First returns the oldest record of a step.
func (c Chain) First(step int) (first RecordID, ok bool) {
	// No span has the first record of a step, so the length of a span makes no difference.
	c.matcher.reads |= readsStart
	for n := range c.nodesOf(step) {
		first, ok = n.id.Record(), true
	}
	return first, ok
}

// Last returns the newest record of a step.
func (c Chain) Last(step int) (last RecordID, ok bool) {
	c.noteRead(step, true)
	copies := c.matcher.program.Steps[step].copies
	for n := range c.nodesOf(step) {
		if copies&(1<<n.Step) != 0 {
			return n.id.Record(), true
		}
		return c.lastInSpan(step)
	}
	return last, false
}

// lastInSpan is Last for a step of a sequence that another step has followed in the same span.
func (c Chain) lastInSpan(step int) (last RecordID, ok bool) {
	for id := range c.records(step) {
		return id, true
	}
	return last, false
}

// Count returns the number of records of a step.
func (c Chain) Count(step int) int {
	c.noteRead(step, false)
	program := c.matcher.program
	var count int32
	for n := range c.nodesOf(step) {
		if n.id.isSpan() {
			count += program.countIn(program.Steps[step].copies, n.Step, n.Position-c.matcher.nodeBefore(n).Position)
		} else {
			count++
		}
	}
	return int(count)
}
