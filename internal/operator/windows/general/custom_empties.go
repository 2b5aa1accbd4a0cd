package general

import (
	"fmt"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// LastTimesState is the name of the state that has the times of the records in LastRecords.
const LastTimesState = "last times"

// LastRecords holds the records of one input from which empty custom windows follow.
type LastRecords struct {
	// ByEnd has a record for the end of a window.
	ByEnd RecordsByEnd
	Type  *erased.Type
	// WindowAt returns the window of a record at a time, or the zero Span if it has diverted the record.
	WindowAt func(record erased.Ref, at int64) (window.Span, error)
}

// RecordsByEnd is a cell.Map[int64]. It and timesByEnd are interfaces because the record loops of aggregates can reach
// them, so every job with windows would compile the 200 functions of these maps.
type RecordsByEnd interface {
	Lookup(end int64, into erased.Ref) (found bool, err error)
	Store(end int64, record erased.Ref) error
	Remove(end int64) error
}

// timesByEnd is a state.Map[int64, lastTime].
type timesByEnd interface {
	Get(end int64) (last lastTime, found bool, err error)
	Put(end int64, last lastTime) error
	Remove(end int64) error
}

// CustomEmpties is the counterpart of Empties for custom windows, which only a record can yield. It keeps the latest
// record for each end of the key's open windows, and for the end of the latest complete window with records. The user's
// function turns the latter into the following windows, so the records of later windows do not change them, however
// early they arrive.
type CustomEmpties struct {
	engine *Engine
	// duration is Config.EmptyFor in milliseconds.
	duration int64
	silence  state.Value[customSilence]
	// times has an entry for each record in inputs.
	times  timesByEnd
	inputs []LastRecords
}

// customSilence is the state of a key that has an empty window ahead.
type customSilence struct {
	// Since is the end of the latest complete window with records.
	Since int64
	// Start and Next are the bounds of the next empty window, which is the window at the time From. From does not
	// decrease, so a restore that lowers the watermark repeats no window.
	From, Start, Next int64
	// Count is the number of empty windows after Since, including the next.
	Count int64
}

// lastTime has the time of a stored record, and the index of its input.
type lastTime struct{ Time, Input int64 }

func newCustomEmpties(e *Engine, r *state.Registry) *CustomEmpties {
	silence := state.ValueIn[customSilence](r, EmptiesState)
	times := state.MapIn[int64, lastTime](r, LastTimesState)
	return &CustomEmpties{engine: e, duration: e.config.EmptyFor.Milliseconds(), silence: silence, times: &times}
}

// AddInput appends the next input.
func (c *CustomEmpties) AddInput(records LastRecords) { c.inputs = append(c.inputs, records) }

// Note must follow each record that Engine.AddToWindow has added to w. t is its time in the domain of the windows.
func (c *CustomEmpties) Note(input int, record erased.Ref, w window.Span, t int64) error {
	if err := c.keep(w.End, lastTime{t, int64(input)}, record); err != nil {
		return err
	}
	e := c.engine
	completed := e.completed(e.clock())
	if w.End > completed {
		if e.config.Trigger != nil { // A trigger need not set a timer for the end of its window.
			e.arm(e.domain, e.due(w.End))
		}
		return nil
	}
	next, err := c.restart(w.End, completed)
	if err == nil {
		e.WakeAt(e.timerFor(next))
	}
	return err
}

// keep stores a record for an end, unless the stored record has a later time.
func (c *CustomEmpties) keep(end int64, last lastTime, record erased.Ref) error {
	before, found, err := c.times.Get(end)
	if err != nil || found && before.Time > last.Time {
		return err
	}
	if found && before.Input != last.Input {
		if err := c.inputs[before.Input].ByEnd.Remove(end); err != nil {
			return err
		}
	}
	if err := c.inputs[last.Input].ByEnd.Store(end, record); err != nil {
		return err
	}
	return c.times.Put(end, last)
}

// forget removes the record for an end.
func (c *CustomEmpties) forget(end int64) error {
	for _, in := range c.inputs {
		if err := in.ByEnd.Remove(end); err != nil {
			return err
		}
	}
	return c.times.Remove(end)
}

// restart is Empties.Restart.
func (c *CustomEmpties) restart(end, completed int64) (next int64, err error) {
	s, found, err := c.silence.Lookup()
	switch {
	case err != nil:
		return 0, err
	case !found:
		return c.plan(customSilence{Since: end, From: completed})
	case end < s.Since:
		return s.Next, c.forget(end)
	case end > s.Since:
		if err := c.forget(s.Since); err != nil {
			return 0, err
		}
	}
	return c.plan(customSilence{Since: end, From: max(s.From, completed)})
}

// advance is Empties.Advance.
func (c *CustomEmpties) advance(completed int64, fire func(window.Firing) error) (next int64, err error) {
	s, found, err := c.silence.Lookup()
	if !found || err != nil {
		return window.NoTimer, err
	}
	if s.Next > completed {
		return s.Next, nil
	}
	if s.Next == completed && c.reaches(s, s.Start) {
		w := window.Span{Start: s.Start, End: s.Next}
		if err := fire(window.Firing{Window: w, Timing: window.OnTime, Empty: true}); err != nil {
			return 0, err
		}
	}
	s.From = completed
	if !c.reaches(s, s.From) {
		return c.stop(s)
	}
	return c.plan(s)
}

// reaches reports whether a time is close enough to the key's records for a window that begins then to fire.
func (c *CustomEmpties) reaches(s customSilence, start int64) bool { return start-s.Since < c.duration }

// plan makes the window at s.From the next empty one, and returns its end, or window.NoTimer if it must not fire.
func (c *CustomEmpties) plan(s customSilence) (next int64, err error) {
	w, err := c.windowAt(s.Since, s.From)
	if err != nil {
		return 0, err
	}
	if w == (window.Span{}) || !c.reaches(s, w.Start) {
		return c.stop(s)
	}
	s.Start, s.Next = w.Start, w.End
	s.Count++
	if s.Count > maxEmptyWindows {
		return 0, c.engine.config.tooManyEmptyWindows(c.engine.config.EmptyFor)
	}
	return s.Next, c.silence.Set(s)
}

// stop ends the empty windows of the key, and returns window.NoTimer.
func (c *CustomEmpties) stop(s customSilence) (next int64, err error) {
	if err := c.forget(s.Since); err != nil {
		return 0, err
	}
	return window.NoTimer, c.silence.Clear()
}

// windowAt returns the window that the record for an end has at a time, or the zero Span without that record. A window has
// no such record if it is from a time before the job had the option.
func (c *CustomEmpties) windowAt(end, at int64) (window.Span, error) {
	last, found, err := c.times.Get(end)
	inRange := c.engine.config.Windows.Check(at) == nil
	if err != nil || !found || !inRange {
		return window.Span{}, err
	}
	if uint64(last.Input) >= uint64(len(c.inputs)) {
		return window.Span{}, fmt.Errorf("the state %q names the invalid input %d", LastTimesState, last.Input)
	}
	in := c.inputs[last.Input]
	record := in.Type.New()
	if found, err := in.ByEnd.Lookup(end, record); err != nil || !found {
		return window.Span{}, err
	}
	return in.WindowAt(record, at)
}
