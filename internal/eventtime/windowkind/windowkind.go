// Package windowkind is the engine's side of a window.Assigner: its kind, the bounds of its windows, and its stored text.
//
// Overlapping windows share their contents. An assigner cuts time into slices at every window start
// and end. Each window is therefore a whole number of slices, and a record belongs to exactly one
// slice, however many windows cover it.
package windowkind

import (
	"math"
	"reflect"
)

// Span is a window.Span. The type has no name of its own, so that either can be assigned to the other.
type Span = struct{ Start, End int64 }

// Expiry returns the watermark at which the window with the given end stops accepting records and its state is
// removed. This is its last millisecond plus the allowed lateness, capped at math.MaxInt64.
func Expiry(end, lateness int64) int64 {
	if last := end - 1; last <= math.MaxInt64-lateness {
		return last + lateness
	}
	return math.MaxInt64
}

// Kind is the way in which an assigner divides a stream.
type Kind uint8

// The kinds of windows. Periodic windows are tumbling or sliding, and Custom windows are those of window.By.
const (
	Periodic Kind = iota
	Cumulative
	Days
	Months
	Session
	Count
	Global
	Weeks
	Custom
)

// Spec holds the parameters of an assigner that its other methods do not return.
type Spec struct {
	Kind Kind
	// Processing is true if the windows follow the wall clock.
	Processing bool
	// Partial is true if incomplete count windows fire at the end of the input.
	Partial bool
	// Gap is the gap of sessions in milliseconds. It is 0 if GapOf, a func(any) time.Duration of a *Records,
	// returns the gap of each record.
	Gap     int64
	GapOf   any
	Records reflect.Type
	// A count window has Length records, and one ends after every Step records.
	Length, Step int64
	// Function is nil unless the windows are Custom.
	Function *Function
}

// Timed reports whether the windows are intervals of time.
func (s Spec) Timed() bool { return s.Kind != Count && s.Kind != Global }

// Calendar reports whether the windows follow the calendar of a time zone.
func (s Spec) Calendar() bool { return s.Kind == Days || s.Kind == Weeks || s.Kind == Months }

// EventTime reports whether the windows are intervals of event time.
func (s Spec) EventTime() bool { return s.Timed() && !s.Processing }
