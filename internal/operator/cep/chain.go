package cep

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

// Backward iterates over the captures from the newest to the oldest.
func (c Chain) Backward() iter.Seq2[RecordID, Capture] {
	return func(yield func(RecordID, Capture) bool) {
		for id, more := c.last, c.hasLast; more; {
			capture := c.matcher.host.Capture(id)
			if !yield(id.Record(), capture) {
				return
			}
			id, more = capture.Previous, capture.Position > 0
		}
	}
}

// Records iterates over the records of a step from the newest to the oldest.
func (c Chain) Records(step int) iter.Seq[RecordID] {
	return func(yield func(RecordID) bool) {
		for id, capture := range c.Backward() {
			if int(capture.Step) < step || int(capture.Step) == step && !yield(id) {
				return
			}
		}
	}
}

// First returns the oldest record of a step.
func (c Chain) First(step int) (first RecordID, ok bool) {
	for id := range c.Records(step) {
		first, ok = id, true
	}
	return first, ok
}

// Last returns the newest record of a step.
func (c Chain) Last(step int) (last RecordID, ok bool) {
	for id := range c.Records(step) {
		return id, true
	}
	return last, false
}

// Count returns the number of records of a step.
func (c Chain) Count(step int) (n int) {
	for range c.Records(step) {
		n++
	}
	return n
}
