// Package windowkind describes a window.Assigner to the engine.
package windowkind

import "reflect"

// Kind is the way in which an assigner divides a stream.
type Kind uint8

// The kinds of windows. Periodic windows are tumbling or sliding.
const (
	Periodic Kind = iota
	Cumulative
	Days
	Months
	Session
	Count
	Global
	Weeks
)

// Spec holds the parameters of an assigner that its public methods do not return.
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
}

// Timed reports whether the windows are intervals of time.
func (s Spec) Timed() bool { return s.Kind != Count && s.Kind != Global }

// Calendar reports whether the windows follow the calendar of a time zone.
func (s Spec) Calendar() bool { return s.Kind == Days || s.Kind == Weeks || s.Kind == Months }

// EventTime reports whether the windows are intervals of event time.
func (s Spec) EventTime() bool { return s.Timed() && !s.Processing }
