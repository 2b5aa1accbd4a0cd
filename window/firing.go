package window

import "fmt"

// Firing describes one result of a window to the function of stream.ProcessWindow.
type Firing struct {
	_ struct{}
	// Window is Forever for count windows and the global window.
	Window Span
	Timing Timing
	// Empty is true if the window has no record; see stream.EmitEmptyWindows.
	Empty bool
}

// Timing is when a window fires, relative to its end.
type Timing uint8

const (
	// Early is the timing of a result that a trigger causes before the end of the window. The global window ends with
	// the input.
	Early Timing = iota + 1
	// OnTime is the timing of the result at the end of the window, and of all results of count windows. Without
	// stream.AllowedLateness, it is the final result. A window has no such result if its trigger does not fire at
	// the end, or if all its records are late or purged.
	OnTime
	// Late is the timing of a result within the allowed lateness, after the watermark has completed the window.
	Late
)

// String returns "early", "on time" or "late".
func (t Timing) String() string {
	switch t {
	case Early:
		return "early"
	case OnTime:
		return "on time"
	case Late:
		return "late"
	}
	return fmt.Sprintf("Timing(%d)", uint8(t))
}
