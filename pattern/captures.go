package pattern

import (
	"slices"

	"github.com/weirstream/weir/internal/operator/patterns/matcher"
)

// Captures gives a condition the records that a partial match has captured so far. It reads them
// from state on demand, and is valid only during the call of the condition. The records that it
// returns are the caller's to keep. Its methods panic if the pattern has no step of the given name.
type Captures[T any] matcher.Chain

// recordReader is the result of matcher.Host.Records.
type recordReader[T any] interface{ Record(matcher.RecordID) T }

func (c Captures[T]) record(id matcher.RecordID) T {
	return matcher.Chain(c).Host().Records().(recordReader[T]).Record(id)
}

// All returns the records of a step in event-time order, or nil if the step has captured none.
func (c Captures[T]) All(step string) (values []T) {
	chain := matcher.Chain(c)
	for id := range chain.Records(chain.Step(step)) {
		values = append(values, c.record(id))
	}
	slices.Reverse(values)
	return values
}

// Count returns the number of records of a step.
func (c Captures[T]) Count(step string) int {
	chain := matcher.Chain(c)
	return chain.Count(chain.Step(step))
}

// First returns the first record of a step. It panics if the step has captured none, so check Count
// for an optional step and for the step of the condition itself.
func (c Captures[T]) First(step string) T {
	chain := matcher.Chain(c)
	id, ok := chain.First(chain.Step(step))
	if !ok {
		panic(noRecord(step))
	}
	return c.record(id)
}

// Last returns the last record of a step. It panics as First does.
func (c Captures[T]) Last(step string) T {
	chain := matcher.Chain(c)
	id, ok := chain.Last(chain.Step(step))
	if !ok {
		panic(noRecord(step))
	}
	return c.record(id)
}
