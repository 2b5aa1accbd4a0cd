package pattern

import (
	"fmt"
	"time"
)

// Match holds the records of a complete match, or of a partial match that has timed out. The receiver
// may keep and modify it.
type Match[T any] struct {
	// Records holds the captured records in event-time order. It is never empty.
	Records []Record[T]
}

// Record is a record that a step has captured.
type Record[T any] struct {
	// Step is the name of the step.
	Step string
	// Time is the event time, in UTC.
	Time  time.Time
	Value T
}

// All returns the records of a step in event-time order, or nil if the step has captured none.
func (m Match[T]) All(step string) (values []T) {
	for i := range m.Records {
		if m.Records[i].Step == step {
			values = append(values, m.Records[i].Value)
		}
	}
	return values
}

// Count returns the number of records of a step.
func (m Match[T]) Count(step string) (n int) {
	for i := range m.Records {
		if m.Records[i].Step == step {
			n++
		}
	}
	return n
}

// First returns the first record of a step. It panics if the step has captured none, so check Count
// for an optional step and in a match that has timed out.
func (m Match[T]) First(step string) T {
	for i := range m.Records {
		if m.Records[i].Step == step {
			return m.Records[i].Value
		}
	}
	panic(noRecord(step))
}

// Last returns the last record of a step. It panics as First does.
func (m Match[T]) Last(step string) T {
	for i := len(m.Records) - 1; i >= 0; i-- {
		if m.Records[i].Step == step {
			return m.Records[i].Value
		}
	}
	panic(noRecord(step))
}

func noRecord(step string) string {
	return fmt.Sprintf("pattern: no record is captured for step %q; check the name, or call Count first if the step can be empty", step)
}
