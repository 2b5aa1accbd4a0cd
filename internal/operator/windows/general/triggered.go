package general

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/sequence"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// triggered runs windows with a trigger other than the default. A row is a window, and states has
// an entry for each row. A window's timer in the domain of the windows is not before its start, so
// a timer of that domain visits only the windows that have started, unless they are custom windows. With
// an agenda, a timer visits only the windows that have work.
type triggered struct {
	*Engine
	trigger window.Trigger
	states  state.Map[window.Span, triggerRow]
	context window.TriggerContext
	// rests is true if the trigger is a built-in early one, and plans a result only after a record.
	rests bool
	// dueWindows is a buffer of fire.
	dueWindows []window.Span
}

// triggerRow is what the state "triggers" holds for a window.
type triggerRow struct {
	EventTimer, ProcessingTimer int64
	// Records counts the records since the last purge, and Unfired those since the last result or
	// purge.
	Records, Unfired int64
	State            window.TriggerState
}

// idleRow is the triggerRow of a new window.
var idleRow = triggerRow{EventTimer: window.NoTimer, ProcessingTimer: window.NoTimer}

func (r *triggerRow) timer(domain entry.Domain) *int64 {
	if domain == entry.ProcessingTime {
		return &r.ProcessingTimer
	}
	return &r.EventTimer
}

func otherDomain(d entry.Domain) entry.Domain { return entry.EventTime + entry.ProcessingTime - d }

func newTriggered(e *Engine, r *state.Registry) *triggered {
	return &triggered{
		Engine:  e,
		trigger: e.config.Trigger,
		states:  state.MapIn[window.Span, triggerRow](r, "triggers"),
		rests:   e.config.SkipUnchanged && e.config.firesEarly(),
	}
}

func (g *triggered) add(in Input, t, ts, gap int64) (Outcome, error) {
	if g.spec.Kind == windowkind.Global {
		if err := g.latest.Set(ts); err != nil {
			return Added, err
		}
		return Added, g.addToWindow(in, window.Forever(), ts)
	}
	if err := g.config.Windows.Check(t); err != nil {
		return InNoWindow, err
	}
	if g.spec.Kind == windowkind.Session {
		return g.addToSession(in, window.Span{Start: t, End: t + gap}, ts)
	}
	outcome := InNoWindow
	for w := range g.config.Windows.Windows(t) {
		outcome = Late
		if !g.closed(w.End) { // The last window expires last.
			outcome = Added
			if err := g.addToWindow(in, w, ts); err != nil {
				return Added, err
			}
		}
	}
	return outcome, nil
}

func (g *triggered) addToWindow(in Input, w window.Span, ts int64) error {
	row, err := g.rowFor(w)
	if err != nil {
		return err
	}
	s, err := g.stateOf(w)
	if err != nil {
		return err
	}
	return g.addToRow(in, row, s, ts)
}

func (g *triggered) addToSession(in Input, own window.Span, ts int64) (Outcome, error) {
	row, after := g.touching(own)
	if row == after && g.closed(own.End) {
		return Late, nil
	}
	merged := idleRow
	for i := row; i < after; i++ {
		s, err := g.stateOf(g.Rows.span(i))
		if err != nil {
			return Added, err
		}
		if i > row {
			s = triggerRow{
				EventTimer: min(merged.EventTimer, s.EventTimer), ProcessingTimer: min(merged.ProcessingTimer, s.ProcessingTimer),
				Records: merged.Records + s.Records, Unfired: merged.Unfired + s.Unfired, State: g.trigger.Merge(merged.State, s.State),
			}
		}
		merged = s
		if err := g.setState(g.Rows.span(i), nil); err != nil {
			return Added, err
		}
	}
	if _, err := g.join(own, row, after); err != nil {
		return Added, err
	}
	return Added, g.addToRow(in, row, merged, ts)
}

func (g *triggered) stateOf(w window.Span) (triggerRow, error) {
	s, ok, err := g.states.Get(w)
	if !ok {
		return idleRow, err
	}
	return s, nil
}

func (g *triggered) addToRow(in Input, row int, s triggerRow, ts int64) error {
	if err := in.AddTo(row); err != nil {
		return err
	}
	s.Records++
	s.Unfired++
	w := g.Rows.span(row)
	c := g.describe(w, &s, ts)
	c.SetRecord(in.Record())
	action, err := g.trigger.OnRecord(c)
	if err != nil {
		return g.failed(w, err)
	}
	g.takeChanges(w, &s, g.completedEventTime())
	if err := g.act(row, &s, action, g.timingNow(w)); err != nil {
		return err
	}
	kept, err := g.keep(row, &s)
	if kept {
		g.arm(g.domain, g.nextWork(w, &s, g.domain))
		g.arm(otherDomain(g.domain), *s.timer(otherDomain(g.domain)))
	}
	return err
}

// completedEventTime returns the earliest time for an event timer that a record or a
// processing-time timer sets.
func (g *triggered) completedEventTime() int64 { return min(*g.watermark, math.MaxInt64-1) + 1 }

// maxIdleVisits is the number of windows without work that a timer may visit before the key gets an
// agenda.
const maxIdleVisits = 2 * sequence.Few

func (g *triggered) fire(domain entry.Domain, at int64) (next int64, err error) {
	a, ok := g.Rows.agenda()
	if !ok {
		return g.scan(domain, at)
	}
	t := g.Rows
	due := a.appendDue(g.dueWindows[:0], domain, at)
	for row := 0; domain == g.domain && row < t.len() && g.removal(t.span(row)) <= at; row++ {
		due = append(due, t.span(row))
	}
	slices.SortFunc(due, compareRows)
	g.dueWindows = slices.Compact(due)
	for _, w := range g.dueWindows {
		row, _ := t.find(w)
		s, err := g.stateOf(w)
		if err == nil {
			_, err = g.visit(row, w, &s, domain, at)
		}
		if err != nil {
			return 0, err
		}
	}
	if a, ok = t.agenda(); !ok { // Few windows are left, and none is due.
		return g.scan(domain, at)
	}
	g.arm(otherDomain(domain), a.next(otherDomain(domain)))
	next = a.next(domain)
	if domain == g.domain {
		next = min(next, g.removal(t.span(0)))
	}
	return next, nil
}

// scan is fire for a key without an agenda.
func (g *triggered) scan(domain entry.Domain, at int64) (next int64, err error) {
	next = window.NoTimer
	idle := 0
	startsAscend := !g.Rows.custom
	for row := 0; row < g.Rows.len(); {
		w := g.Rows.span(row)
		if startsAscend && domain == g.domain && w.Start > at && w.Start >= next {
			break
		}
		s, err := g.stateOf(w)
		if err != nil {
			return 0, err
		}
		if g.nextWork(w, &s, domain) > at {
			idle++
		}
		kept, err := g.visit(row, w, &s, domain, at)
		if err != nil {
			return 0, err
		}
		if kept {
			next = min(next, g.nextWork(w, &s, domain))
			row++
		}
	}
	if idle > maxIdleVisits {
		return next, g.buildAgenda()
	}
	return next, nil
}

// visit fires the timer of the window w if it is due, and removes the window if its time is over.
func (g *triggered) visit(row int, w window.Span, s *triggerRow, domain entry.Domain, at int64) (kept bool, err error) {
	kept, due := true, *s.timer(domain) <= at
	if due {
		if err := g.fireRow(row, s, domain, at); err != nil {
			return false, err
		}
	}
	if domain == g.domain && g.removal(w) <= at {
		return false, g.expire(row, s)
	}
	if due {
		kept, err = g.keep(row, s)
	}
	if kept {
		g.arm(otherDomain(domain), *s.timer(otherDomain(domain)))
	}
	return kept, err
}

func (g *triggered) buildAgenda() error {
	a := g.Rows.newAgenda()
	for row := range g.Rows.len() {
		w := g.Rows.span(row)
		s, err := g.stateOf(w)
		if err != nil {
			a.Free()
			return err
		}
		a.update(w, idleRow, s)
	}
	return nil
}

// setState stores the state of a window, or removes it if s is nil, and keeps the agenda current.
func (g *triggered) setState(w window.Span, s *triggerRow) error {
	if a, ok := g.Rows.agenda(); ok {
		before, err := g.stateOf(w)
		if err != nil {
			return err
		}
		after := idleRow
		if s != nil {
			after = *s
		}
		a.update(w, before, after)
	}
	if s == nil {
		return g.states.Remove(w)
	}
	return g.states.Put(w, *s)
}

// expire removes a window whose time is over.
func (g *triggered) expire(row int, s *triggerRow) error {
	if g.firesOnce() && s.ProcessingTimer != window.NoTimer {
		if err := g.fireRow(row, s, entry.ProcessingTime, s.ProcessingTimer); err != nil {
			return err
		}
	}
	g.host.CountUnfired(g.Rows.span(row), s.Unfired)
	return g.forget(row)
}

// firesOnce reports whether a pending processing timer fires once at the end of its window, and
// cannot set another. The timers of processing-time windows instead run until the window ends.
func (g *triggered) firesOnce() bool { return g.Batch && !g.spec.Processing }

// fireRow runs the trigger for the timer of a window.
func (g *triggered) fireRow(row int, s *triggerRow, domain entry.Domain, at int64) error {
	w := g.Rows.span(row)
	*s.timer(domain) = window.NoTimer
	c := g.describe(w, s, at)
	var action window.Action
	var err error
	earliest, set := at+1, &c.EventTimer
	if domain == entry.EventTime {
		action, err = g.trigger.OnEventTime(c)
	} else {
		earliest, set = g.completedEventTime(), &c.ProcessingTimer
		c.Now = max(c.Now, at) // In batch mode the clock has not reached the timer.
		action, err = g.trigger.OnProcessingTime(c)
		if g.firesOnce() {
			c.ProcessingTimer = window.NoTimer
		}
	}
	if err == nil && *set <= at {
		err = fmt.Errorf("the timer at %s is set again to %s; set it to a later time", humanize.EventTime(at), humanize.EventTime(*set))
	}
	if err != nil {
		return g.failed(w, err)
	}
	if *g.watermark == math.MaxInt64 && (!g.spec.Timed() || g.spec.Processing) {
		// No end of the window would stop a periodic event timer.
		earliest = max(earliest, window.Forever().MaxTimestamp())
	}
	timing := g.timingOfTimer(w, s, domain, at)
	if g.rests && c.State != (window.TriggerState{}) {
		g.cancelEarlyResult(action)
	}
	g.takeChanges(w, s, earliest)
	return g.act(row, s, action, timing)
}

// cancelEarlyResult removes from the context the early result that a built-in trigger has just planned. The trigger
// plans another at the next record, as it does in a new window. A purged window needs no timer for its end either.
func (g *triggered) cancelEarlyResult(action window.Action) {
	c, rest := &g.context, idleRow
	if action&window.Purge == 0 {
		*rest.timer(g.domain) = g.due(c.Window.End)
	}
	c.State, c.EventTimer, c.ProcessingTimer = rest.State, rest.EventTimer, rest.ProcessingTimer
}

// timingNow returns the timing of a result that does not follow from the time of a timer.
func (g *triggered) timingNow(w window.Span) window.Timing {
	if g.spec.EventTime() && g.due(w.End) <= g.clock() {
		return window.Late
	}
	return window.Early
}

// timingOfTimer returns the timing of a timer's result. The watermark alone does not tell, because it can pass an early
// timer and the end of the window in one step.
func (g *triggered) timingOfTimer(w window.Span, s *triggerRow, domain entry.Domain, at int64) window.Timing {
	due := g.due(w.End)
	switch {
	case domain == g.domain && at < due:
		return window.Early
	case domain == g.domain && at == due:
		return window.OnTime
	case *s.timer(g.domain) <= due: // The timer for the end is still pending.
		return window.Early
	case g.firesOnce():
		return window.OnTime
	}
	return g.timingNow(w)
}

func (g *triggered) failed(w window.Span, err error) error {
	return fmt.Errorf("window %v: trigger %s: %w", w, g.trigger.Kind(), err)
}

// describe prepares the context for a call of the trigger.
func (g *triggered) describe(w window.Span, s *triggerRow, at int64) *window.TriggerContext {
	g.context = window.TriggerContext{
		Window: w, ProcessingTime: g.spec.Processing, Time: at, Watermark: *g.watermark, Now: g.Now,
		Records: s.Records, State: s.State, EventTimer: s.EventTimer, ProcessingTimer: s.ProcessingTimer,
	}
	if g.Flushing && g.spec.Processing {
		g.context.Now = max(g.Now, w.End)
	}
	return &g.context
}

// takeChanges copies what the trigger has changed to s. A new event timer is not set before
// earliest.
func (g *triggered) takeChanges(w window.Span, s *triggerRow, earliest int64) {
	c := &g.context
	if c.EventTimer != s.EventTimer {
		s.EventTimer = max(c.EventTimer, earliest)
	}
	s.State, s.ProcessingTimer = c.State, c.ProcessingTimer
	own := s.timer(g.domain)
	*own = max(*own, w.Start)
}

func (g *triggered) act(row int, s *triggerRow, action window.Action, timing window.Timing) (err error) {
	w := g.Rows.span(row)
	if action > window.FireAndPurge {
		return g.failed(w, fmt.Errorf("invalid action %d", action))
	}
	if action == window.Continue || s.Records == 0 {
		return nil
	}
	if action&window.Purge != 0 && g.config.Replacing != "" {
		return g.failed(w, g.config.purgeError())
	}
	skip := g.config.SkipUnchanged && timing == window.Early && s.Unfired == 0
	s.Unfired = 0
	if action&window.Fire != 0 && !skip {
		var last int64
		if g.keepsLatest {
			if last, err = g.latest.Get(); err != nil {
				return err
			}
		}
		if err := g.emit(w, timing, row, row+1, last); err != nil {
			return err
		}
	}
	if action&window.Purge != 0 {
		g.contents.Release(row, row+1)
		s.Records = 0
		g.Rows.reset(row)
		return g.initRow(row, w)
	}
	return nil
}

// keep stores the state of a window, or removes a window that does not differ from a new one. An
// empty session stays, because later records are merged with it. With Empties, a purged window stays
// to show that it has had records.
func (g *triggered) keep(row int, s *triggerRow) (kept bool, err error) {
	if *s == idleRow && g.spec.Kind != windowkind.Session && g.config.EmptyFor == 0 {
		return false, g.forget(row)
	}
	if g.Rows.len() == 1 && s.ProcessingTimer == window.NoTimer && !g.spec.Processing {
		g.disarm(entry.ProcessingTime) // The end of the input would report the timer as dropped.
	}
	return true, g.setState(g.Rows.span(row), s)
}

// forget removes a window with its state, and the timers of a key without windows.
func (g *triggered) forget(row int) error {
	if err := g.setState(g.Rows.span(row), nil); err != nil {
		return err
	}
	if g.Rows.len() == 1 {
		g.disarm(entry.EventTime)
		g.disarm(entry.ProcessingTime)
	}
	return g.drop(row, row+1)
}

// removal returns the time at which a window is removed, or window.NoTimer.
func (g *triggered) removal(w window.Span) int64 {
	if !g.spec.Timed() {
		return window.NoTimer
	}
	return g.expiry(w.End)
}

// nextWork returns the next time in a domain at which a window needs the key's timer.
func (g *triggered) nextWork(w window.Span, s *triggerRow, domain entry.Domain) int64 {
	if domain != g.domain {
		return *s.timer(domain)
	}
	return min(*s.timer(domain), g.removal(w))
}
