package general

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// EmptiesState is the name of the state of Empties.
const EmptiesState = "empty windows"

// maxEmptyWindows bounds the results that one record can cause when event time jumps or the input ends. It allows
// windows of a second for a day, which are 86,400.
const maxEmptyWindows = 100_000

// SetEmptyFor validates and sets the argument of stream.EmitEmptyWindows.
func (c *Config) SetEmptyFor(d time.Duration) error {
	if spec := c.Windows.Spec(); !spec.Timed() || spec.Kind == windowkind.Session {
		return fmt.Errorf("EmitEmptyWindows is an option of tumbling, sliding, cumulative and calendar windows, and of window.By; "+
			"the windows of %v exist only where records are", c.Windows)
	}
	if d <= 0 || d%time.Millisecond != 0 {
		return fmt.Errorf("EmitEmptyWindows(%v): the time must be a positive whole number of milliseconds", d)
	}
	step := c.Windows.Slide()
	if step == 0 {
		some, _ := c.Windows.Slice(0)
		step = some.End - some.Start
	}
	knownLength := c.Windows.Spec().Kind != windowkind.Custom // CustomEmpties counts its windows instead.
	if knownLength && d.Milliseconds() > step*maxEmptyWindows {
		return c.tooManyEmptyWindows(d)
	}
	c.EmptyFor = d
	return nil
}

func (c *Config) tooManyEmptyWindows(d time.Duration) error {
	return fmt.Errorf("EmitEmptyWindows(%v): one record would cause more than %d results of %v; "+
		"use a shorter time or longer windows", d, maxEmptyWindows, c.Windows)
}

// Empties decides which windows of the current key fire without records. It identifies a window by its end.
//
// It has no timer of its own. The operator keeps the key's timer at or before the time at which the next empty window
// is due, and has a timer for the end of each window with records. A record on time therefore costs nothing here.
type Empties struct {
	windows windowkind.Assigner
	// duration is Config.EmptyFor in milliseconds.
	duration int64
	silence  state.Value[silence]
	// calendar caches the last result of step, because all keys ask for the same few days.
	calendar window.Span
}

// silence is the state of a key that has an empty window ahead.
type silence struct {
	// Since is the end of the latest complete window with records, and Next is that of the first window that may still
	// fire as an empty one. Neither decreases, so a restore that lowers the watermark repeats no window.
	Since, Next int64
}

// NewEmpties declares the state in r. It returns nil if empty windows do not fire.
func NewEmpties(c *Config, r *state.Registry) *Empties {
	if c.EmptyFor == 0 {
		return nil
	}
	return &Empties{
		windows:  c.Windows,
		duration: c.EmptyFor.Milliseconds(),
		silence:  state.ValueIn[silence](r, EmptiesState),
	}
}

// Restart notes that the complete window with an end has records. The windows up to completed will not fire as empty
// ones. Restart returns the end of the next empty window, or window.NoTimer.
func (e *Empties) Restart(end, completed int64) (next int64, err error) {
	s, found, err := e.silence.Lookup()
	if err != nil {
		return 0, err
	}
	if !found {
		s = silence{math.MinInt64, math.MinInt64}
	}
	return e.store(silence{max(s.Since, end), max(s.Next, e.step(completed).End)})
}

// Advance handles a timer that completes the windows up to an end, if no window with records has that end. It calls
// fire if an empty window has it, and returns the end of the next empty window, or window.NoTimer.
func (e *Empties) Advance(completed int64, fire func(window.Firing) error) (next int64, err error) {
	s, found, err := e.silence.Lookup()
	if !found || err != nil {
		return window.NoTimer, err
	}
	if s.Next > completed {
		return s.Next, nil
	}
	if step := e.step(completed - 1); step.End == completed && e.reaches(s, step) {
		if e.windows.Slide() > 0 { // A calendar window is its step.
			step = e.windows.Ending(completed)
		}
		if err := fire(window.Firing{Window: step, Timing: window.OnTime, Empty: true}); err != nil {
			return 0, err
		}
	}
	s.Next = e.step(completed).End
	return e.store(s)
}

// store sets the state and returns s.Next. If that window must not fire, it clears the state and returns
// window.NoTimer.
func (e *Empties) store(s silence) (next int64, err error) {
	if s.Next == window.NoTimer || !e.reaches(s, e.step(s.Next-1)) {
		return window.NoTimer, e.silence.Clear()
	}
	return s.Next, e.silence.Set(s)
}

// reaches reports whether the window that ends with a step is close enough to the key's records to fire.
func (e *Empties) reaches(s silence, step window.Span) bool {
	return step.End != window.NoTimer && step.Start-s.Since < e.duration
}

// step returns the span between two consecutive window ends that contains t. Its end is window.NoTimer if t is beyond
// the range of the windows.
func (e *Empties) step(t int64) window.Span {
	w := e.windows
	if w.Check(t) != nil {
		return window.Span{Start: t, End: window.NoTimer}
	}
	if slide := w.Slide(); slide > 0 {
		into := ((t-w.Offset()-w.Size())%slide + slide) % slide
		return window.Span{Start: t - into, End: t - into + slide}
	}
	if !e.calendar.Contains(t) {
		e.calendar, _ = w.Slice(t)
	}
	return e.calendar
}
