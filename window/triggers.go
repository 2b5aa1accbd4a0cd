package window

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// EventTimeTrigger returns the default trigger of event-time windows. It fires when the watermark
// reaches the last millisecond of the window, and again for each record within the allowed
// lateness. It fires the global window once, at the end of the input. With processing-time windows
// it is a build error.
func EventTimeTrigger() Trigger { return endTrigger{} }

// ProcessingTimeTrigger returns the default trigger of processing-time windows. It fires when the wall clock reaches
// the end of the window. With the global window it is a build error.
func ProcessingTimeTrigger() Trigger { return endTrigger{processing: true} }

type endTrigger struct{ processing bool }

func (t endTrigger) OnRecord(c *TriggerContext) (Action, error) {
	if !t.processing && c.reachedEnd(false) {
		c.EventTimer = NoTimer
		return Fire, nil
	}
	*c.timer(t.processing) = c.end(t.processing)
	return Continue, nil
}

func (endTrigger) OnEventTime(*TriggerContext) (Action, error)      { return Fire, nil }
func (endTrigger) OnProcessingTime(*TriggerContext) (Action, error) { return Fire, nil }
func (endTrigger) Merge(_, _ TriggerState) TriggerState             { return TriggerState{} }
func (t endTrigger) Kind() string                                   { return domainName(t.processing) }

// CountTrigger returns a trigger that fires after every n records of a window. n must be positive.
// It does not fire at the end of the window.
func CountTrigger(n int) Trigger { return countTrigger(n) }

// countTrigger keeps the number of records since it last fired in State[0].
type countTrigger int64

func (t countTrigger) OnRecord(c *TriggerContext) (Action, error) {
	c.State[0]++
	if c.State[0] < int64(t) {
		return Continue, nil
	}
	c.State[0] = 0
	return Fire, nil
}

func (countTrigger) OnEventTime(*TriggerContext) (Action, error)      { return Continue, nil }
func (countTrigger) OnProcessingTime(*TriggerContext) (Action, error) { return Continue, nil }
func (countTrigger) Merge(a, b TriggerState) TriggerState             { return TriggerState{a[0] + b[0]} }
func (t countTrigger) Kind() string                                   { return fmt.Sprintf("count(%d)", int64(t)) }

func (t countTrigger) Err() error {
	if t <= 0 {
		return fmt.Errorf("CountTrigger(%d): the number of records must be positive", int64(t))
	}
	return nil
}

// EarlyEventTime returns a trigger that fires like the default trigger, and before that whenever
// the watermark reaches a multiple of the interval after the window's first record. A watermark
// that passes several such times, or the end of the window, causes one result. The interval must be
// a positive whole number of milliseconds. The global window fires last at the end of the input.
func EarlyEventTime(interval time.Duration) Trigger { return earlyTrigger{interval: interval} }

// EarlyProcessingTime is like EarlyEventTime, but the early results follow the wall clock. The last
// result of an event-time window still follows the watermark.
func EarlyProcessingTime(interval time.Duration) Trigger {
	return earlyTrigger{interval: interval, processing: true}
}

// earlyTrigger keeps the time of the next early result in State[0]. State[1] is 1 if there is such
// a time. An empty window has no timers.
type earlyTrigger struct {
	interval   time.Duration
	processing bool
}

func (t earlyTrigger) OnRecord(c *TriggerContext) (Action, error) {
	switch {
	case !t.processing && c.Time == windowkind.NoTimestamp:
		return Continue, fmt.Errorf("%w: the trigger %s needs one", ErrNoTimestamp, t.Kind())
	case c.reachedEnd(c.ProcessingTime):
		return t.finish(c), nil
	case c.State[1] == 0:
		t.plan(c)
	}
	t.setTimers(c)
	return Continue, nil
}

func (t earlyTrigger) OnEventTime(c *TriggerContext) (Action, error) { return t.onTimer(c, false), nil }

func (t earlyTrigger) OnProcessingTime(c *TriggerContext) (Action, error) {
	return t.onTimer(c, true), nil
}

func (t earlyTrigger) onTimer(c *TriggerContext, processing bool) Action {
	if c.Records == 0 || processing == c.ProcessingTime && c.Time >= c.end(processing) {
		return t.finish(c)
	}
	action := Continue
	c.State = (TriggerState{})
	if !c.reachedEnd(c.ProcessingTime) {
		t.plan(c)
		action = Fire
	}
	t.setTimers(c)
	return action
}

// plan chooses the time of the next early result, unless that time would overflow.
func (t earlyTrigger) plan(c *TriggerContext) {
	from, step := c.Now, t.interval.Milliseconds()
	if !t.processing {
		from = max(c.Time, c.Watermark)
	}
	if from < NoTimer-step {
		c.State = TriggerState{windowkind.FloorTo(from, step, 0) + step, 1}
	}
}

func (t earlyTrigger) setTimers(c *TriggerContext) {
	c.EventTimer, c.ProcessingTimer = NoTimer, NoTimer
	if c.State[1] != 0 {
		*c.timer(t.processing) = c.State[0]
	}
	last := c.timer(c.ProcessingTime)
	*last = min(*last, c.end(c.ProcessingTime))
}

func (earlyTrigger) finish(c *TriggerContext) Action {
	c.State = TriggerState{}
	c.EventTimer = NoTimer
	c.ProcessingTimer = NoTimer
	return Fire
}

func (earlyTrigger) Merge(a, b TriggerState) TriggerState {
	if a[1] == 0 || b[1] != 0 && b[0] < a[0] {
		return b
	}
	return a
}

func (t earlyTrigger) Kind() string {
	return fmt.Sprintf("early-%s(%v)", domainName(t.processing), t.interval)
}

func (t earlyTrigger) Err() error {
	_, err := windowkind.PositiveMillis("trigger interval", t.interval)
	return err
}

// Purging returns a trigger that fires when t does, and then discards the contents of the window.
// Each result therefore covers only the records since the previous result.
func Purging(t Trigger) Trigger { return purgingTrigger{t} }

type purgingTrigger struct{ Trigger }

func (t purgingTrigger) OnRecord(c *TriggerContext) (Action, error) {
	return purgeIfFired(t.Trigger.OnRecord(c))
}

func (t purgingTrigger) OnEventTime(c *TriggerContext) (Action, error) {
	return purgeIfFired(t.Trigger.OnEventTime(c))
}

func (t purgingTrigger) OnProcessingTime(c *TriggerContext) (Action, error) {
	return purgeIfFired(t.Trigger.OnProcessingTime(c))
}

func purgeIfFired(a Action, err error) (Action, error) {
	if a&Fire != 0 {
		a |= Purge
	}
	return a, err
}

func (t purgingTrigger) Kind() string { return "purging(" + t.Trigger.Kind() + ")" }

func (t purgingTrigger) Err() error {
	if t.Trigger == nil {
		return errors.New("the trigger given to Purging is nil")
	}
	if v, ok := t.Trigger.(interface{ Err() error }); ok {
		return v.Err()
	}
	return nil
}

func domainName(processing bool) string {
	if processing {
		return "processing-time"
	}
	return "event-time"
}

func (c *TriggerContext) timer(processing bool) *int64 {
	if processing {
		return &c.ProcessingTimer
	}
	return &c.EventTimer
}

// end returns the time of the timer for the end of the window. A watermark includes its own
// millisecond, whereas records can still arrive during the current millisecond of the wall clock.
func (c *TriggerContext) end(processing bool) int64 {
	if processing {
		return c.Window.End
	}
	return c.Window.MaxTimestamp()
}

func (c *TriggerContext) reachedEnd(processing bool) bool {
	if processing {
		return c.Now >= c.end(true)
	}
	return c.Watermark >= c.end(false)
}
