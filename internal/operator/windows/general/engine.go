package general

import (
	"fmt"
	"math"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Contents gives a meaning to the accumulators in Rows. Its arguments are indexes of rows.
type Contents interface {
	// Init makes a zero accumulator empty. The ids of a key's rows ascend, except in custom windows.
	Init(row int, id int64)
	// Merge merges the next row into a row. The engine then removes the next row without Release.
	Merge(row int) error
	// Release frees what the rows from i to j-1 hold elsewhere.
	Release(i, j int)
	// Emit emits the result of a window that consists of the rows from i to j-1, with an event time. An empty
	// window has no rows.
	Emit(f window.Firing, i, j int, at int64) error
}

// Input is the current record of an operator.
type Input interface {
	// AddTo adds the record to a row.
	AddTo(row int) error
	// Record returns a pointer to the record.
	Record() any
}

// Host is the operator that runs an Engine.
type Host interface {
	TimerReader
	// CountUnfired reports that a window is removed, or the input has ended, with n records that are
	// in none of the window's results.
	CountUnfired(w window.Span, n int64)
	// ForgetBefore reports that rows were removed, and that the remaining ones begin at start, which is
	// math.MaxInt64 if none remains. For custom windows, start is the earliest last millisecond of the remaining
	// ones. It is called only with Config.Replacing.
	ForgetBefore(start int64) error
}

// Outcome is what has happened to a record.
type Outcome uint8

// The outcomes. A Late record is too late for all its windows.
const (
	Added Outcome = iota
	Late
	InNoWindow
)

// strategy runs one group of kinds of windows for the current key.
type strategy interface {
	// add handles a record. t is its time in the domain of the windows, and ts is its event time.
	add(in Input, t, ts, gap int64) (Outcome, error)
	// fire handles a timer and returns the time of the next timer in its domain, or window.NoTimer.
	fire(domain entry.Domain, at int64) (next int64, err error)
}

// Engine runs the windows of one operator in one subtask. Its methods work on the current key.
type Engine struct {
	Rows *Rows
	// Expiry is restored and stored by the operator.
	Expiry Expiry
	// Now is the wall clock, which never decreases. Sent is the highest watermark before the final one
	// that the operator has passed on or restored. The operator keeps both current.
	Now, Sent int64
	// Flushing is true while the processing-time windows fire because the input has ended.
	Flushing bool
	// Batch is true in batch mode, in which processing timers fire only after the input has ended.
	Batch bool
	// CustomEmpties is nil unless custom windows have Config.EmptyFor. The operator adds its inputs.
	CustomEmpties *CustomEmpties

	config   *Config
	spec     windowkind.Spec
	lateness int64
	// domain is the time domain in which the windows end, and domains are those of all timers.
	domain   entry.Domain
	domains  []entry.Domain
	strategy strategy
	// latest is the event time of the key's last record. It is declared only if keepsLatest is true.
	latest      state.Value[int64]
	keepsLatest bool
	// empties is nil without Config.EmptyFor, and for custom windows.
	empties *Empties
	// custom is strategy if the windows are custom, and otherwise nil.
	custom customStrategy
	// nextRun is the id for the key's next row. It is declared only if countsRuns is true.
	nextRun    state.Value[int64]
	countsRuns bool

	contents  Contents
	host      Host
	watermark *int64
	// marks is nil unless the operator is restored and has event-time windows with the default trigger.
	marks *Marks
}

// New returns an engine for a valid configuration. It declares its states, except for the field of
// the rows, in r, which must be bound to cur. Call Bind before the first record.
func New(c *Config, r *state.Registry, cur *entry.Cursor) (*Engine, error) {
	t, err := newRows(cur, c.Accumulator)
	if err != nil {
		return nil, err
	}
	e := &Engine{Rows: t, Now: math.MinInt64, Sent: math.MinInt64, config: c, spec: c.Windows.Spec(), lateness: c.Lateness.Milliseconds()}
	e.Expiry = NewExpiry(c.Windows, e.lateness)
	t.field.Detail, t.field.Convert = c.detail(), e.conversion
	if t.Flat() {
		t.field.Format.Schema = c.Schema
	}
	if e.spec.Calendar() {
		t.check = e.checkCalendar
	}
	if e.spec.Processing {
		e.domain = entry.ProcessingTime
	}
	e.domains = []entry.Domain{e.domain}
	switch {
	case c.Trigger != nil:
		e.strategy, e.domains = newTriggered(e, r), []entry.Domain{entry.EventTime, entry.ProcessingTime}
	case e.spec.Kind == windowkind.Session:
		e.strategy = sessions{e}
	case e.spec.Kind == windowkind.Count:
		e.strategy = newCounted(e)
		if !e.spec.Partial {
			e.domains = nil
		}
	default:
		e.strategy = newSliced(e)
	}
	if e.spec.Kind == windowkind.Custom {
		e.declareCustom(r)
	} else {
		e.empties = NewEmpties(c, r)
	}
	e.keepsLatest = !e.spec.Timed() && e.domains != nil
	if e.keepsLatest {
		e.latest = state.ValueIn[int64](r, "latest")
	}
	return e, nil
}

// checkCalendar refuses a stored day or month that the rules of the time zone no longer yield.
func (e *Engine) checkCalendar(w window.Span) error {
	if now, _ := e.config.Windows.Slice(w.Start); now != w {
		return fmt.Errorf("the stored window %v is %v in %v: the time zone has changed; %s",
			w, now, e.config.Windows, change.Rebuild)
	}
	return nil
}

// Field returns the field of the rows.
func (e *Engine) Field() *entry.Field { return e.Rows.field }

// Domains returns the time domains of the timers.
func (e *Engine) Domains() []entry.Domain { return e.domains }

// Bind connects the engine to its operator. watermark points to the operator's event time. restored
// is true if the operator starts from a snapshot.
func (e *Engine) Bind(host Host, contents Contents, watermark *int64, restored bool) {
	e.host = host
	e.contents = contents
	e.watermark = watermark
	if restored && e.spec.EventTime() && e.config.Trigger == nil {
		e.marks = &Marks{Timers: host, Cursor: e.Rows.cur}
	}
}

// HasShortcut reports whether Shortcut may be called.
func (e *Engine) HasShortcut() bool {
	return e.spec.EventTime() && e.spec.GapOf == nil && e.CustomEmpties == nil && !e.Rows.Flat()
}

// shortcutLimit is below the highest event time that a session accepts.
const shortcutLimit = 1 << 50

// Shortcut returns the accumulator for a record that only changes the key's last row, and extends
// that row if it is a session. The caller must add the record to the accumulator. Unless Fits
// accepts the result, the caller must call Add instead.
func (e *Engine) Shortcut(ts int64) unsafe.Pointer {
	t := e.Rows
	p := t.cur.P
	h := t.head(p)
	if !t.field.Has(p) || !h.open {
		return nil
	}
	row := unsafe.Add(unsafe.Pointer(h), headSize)
	if h.block != 0 {
		row = t.writableRow(int(h.count) - 1)
	}
	w := (*window.Span)(row)
	if ts < w.Start || ts >= w.End || ts > shortcutLimit {
		return nil
	}
	w.End = max(w.End, ts+e.spec.Gap)
	return unsafe.Add(row, spanSize)
}

// LastRow returns the index of the row whose accumulator Shortcut has returned.
func (e *Engine) LastRow() int { return int(e.Rows.head(e.Rows.cur.P).count) - 1 }

// Add adds a record with the event time ts to its windows, and fires those that are due. gap is the
// record's session gap in milliseconds.
func (e *Engine) Add(in Input, ts, gap int64) (Outcome, error) {
	if e.spec.Processing {
		return e.strategy.add(in, e.Now, ts, gap)
	}
	outcome, err := e.strategy.add(in, ts, ts, gap)
	if e.empties == nil || e.lateness == 0 {
		return outcome, err
	}
	if outcome == Added && err == nil {
		err = e.planEmpties(ts)
	}
	return outcome, err
}

// OnTimer handles a timer of the current key and sets the next one.
func (e *Engine) OnTimer(domain entry.Domain, at int64) error {
	mark := e.marks != nil && e.marks.Fired()
	for {
		next, err := e.handleTimer(domain, at)
		if err != nil || mark || next == window.NoTimer {
			return err
		}
		// In batch mode the store ignores the processing-time timers that a timer sets.
		if !e.Flushing || !e.spec.Processing || domain != entry.ProcessingTime {
			e.arm(domain, next)
			return nil
		}
		at = next
	}
}

// handleTimer returns the time of the next timer in the domain, or window.NoTimer.
func (e *Engine) handleTimer(domain entry.Domain, at int64) (next int64, err error) {
	forEmpties := window.NoTimer
	if e.config.EmptyFor > 0 && domain == e.domain {
		if forEmpties, err = e.fireEmpty(at); err != nil {
			return 0, err
		}
	}
	if e.Rows.len() == 0 {
		return forEmpties, nil
	}
	if domain == entry.EventTime {
		e.Expiry.Fired(at)
	}
	e.Rows.head(e.Rows.cur.P).open = false
	next, err = e.strategy.fire(domain, at)
	return min(next, forEmpties), err
}

// HasRowEnding reports whether a row has this end.
func (e *Engine) HasRowEnding(end int64) bool {
	row := e.Rows.search(end - 1)
	return row < e.Rows.len() && e.Rows.span(row).End == end
}

// WakeAt makes the key's event timer fire no later than at, which may be window.NoTimer. A key with Marks waits for its
// next timer instead, because an earlier one would repeat a window.
func (e *Engine) WakeAt(at int64) {
	if !e.marks.InUse() {
		e.arm(entry.EventTime, at)
	}
}

// OutlivesInput reports whether windows without bounds in time can remain at the end of the input.
func (e *Engine) OutlivesInput() bool { return !e.spec.Timed() && !e.spec.Partial }

// CountRemaining reports the records of the current key that are in no result. The input must have
// ended, and OutlivesInput must be true. The window stays in state, so that a later run can continue it.
func (e *Engine) CountRemaining() error {
	if e.Rows.len() == 0 {
		return nil
	}
	switch s := e.strategy.(type) {
	case counted:
		e.host.CountUnfired(window.Forever(), s.unfired())
	case *triggered:
		row, err := s.stateOf(window.Forever())
		if err != nil {
			return err
		}
		e.host.CountUnfired(window.Forever(), row.Unfired)
	}
	return nil
}

// arm moves the key's timer to at, unless it is set to an earlier time.
func (e *Engine) arm(domain entry.Domain, at int64) {
	if at == window.NoTimer {
		return
	}
	if old, ok := e.host.NextTimer(domain); ok {
		if old <= at {
			return
		}
		e.Rows.cur.Timers.Delete(domain, old)
	}
	e.Rows.cur.Timers.Set(domain, at)
}

// disarm deletes the key's timer.
func (e *Engine) disarm(domain entry.Domain) {
	if old, ok := e.host.NextTimer(domain); ok {
		e.Rows.cur.Timers.Delete(domain, old)
	}
}

// clock returns the time in the domain of the windows, to be compared with due and expiry.
func (e *Engine) clock() int64 {
	if e.spec.Processing {
		return e.Now
	}
	return *e.watermark
}

// due returns the time at which a window with this end is complete. A watermark includes its own
// millisecond, whereas records can still arrive during the current millisecond of the wall clock.
func (e *Engine) due(end int64) int64 {
	if e.spec.Processing {
		return end
	}
	return end - 1
}

// completed is the inverse of due: it returns the latest end of a window that is complete at a
// time.
func (e *Engine) completed(at int64) int64 {
	if e.spec.Processing || at == math.MaxInt64 {
		return at
	}
	return at + 1
}

// expiry returns the time at which a window with this end is removed. It is less than
// window.NoTimer.
func (e *Engine) expiry(end int64) int64 {
	return min(e.due(end), window.NoTimer-1-e.lateness) + e.lateness
}

// closed reports whether a window with this end takes no more records.
func (e *Engine) closed(end int64) bool {
	return e.expiry(end) <= e.clock() || end-1 <= e.Expiry.Closed
}

// setOpen sets head.open if a row is the last one.
func (e *Engine) setOpen(row int, open bool) {
	if h := e.Rows.head(e.Rows.cur.P); row == int(h.count)-1 {
		h.open = open
	}
}

// insert adds an empty row. Its id is its last millisecond. Rows that grow or merge never overlap
// and keep containing their ids, so the ids ascend.
func (e *Engine) insert(row int, w window.Span) {
	e.Rows.insert(row, w)
	e.contents.Init(row, w.End-1)
}

// merge merges the next row into a row.
func (e *Engine) merge(row int) error {
	t := e.Rows
	if err := e.contents.Merge(row); err != nil {
		return fmt.Errorf("merge the windows %v and %v: %w", t.span(row), t.span(row+1), err)
	}
	t.setSpan(row, window.Span{Start: t.span(row).Start, End: t.span(row + 1).End})
	t.remove(row+1, row+2)
	return nil
}

// drop removes the rows from i to j-1.
func (e *Engine) drop(i, j int) error {
	if i == j {
		return nil
	}
	e.contents.Release(i, j)
	e.Rows.remove(i, j)
	if e.keepsLatest && e.Rows.len() == 0 {
		return e.latest.Clear()
	}
	if e.countsRuns && e.Rows.len() == 0 {
		if err := e.nextRun.Clear(); err != nil {
			return err
		}
	}
	return e.forgetDropped()
}

// forgetDropped lets the host remove its state for the windows that have no rows.
func (e *Engine) forgetDropped() error {
	switch {
	case e.config.Replacing == "":
		return nil
	case e.Rows.len() == 0:
		return e.host.ForgetBefore(math.MaxInt64)
	case e.Rows.custom:
		return e.host.ForgetBefore(e.Rows.span(0).MaxTimestamp())
	}
	return e.host.ForgetBefore(e.Rows.span(0).Start)
}

// emit emits a window that consists of the rows from i to j-1. last is the event time of the key's
// last record, which only windows without bounds in time need.
func (e *Engine) emit(w window.Span, timing window.Timing, i, j int, last int64) error {
	return e.emitFiring(window.Firing{Window: w, Timing: timing}, i, j, last)
}

func (e *Engine) emitFiring(f window.Firing, i, j int, last int64) error {
	w, at := f.Window, last
	if e.spec.Timed() {
		at = w.MaxTimestamp()
	}
	if !e.spec.EventTime() && at != connector.NoTimestamp && at <= e.Sent && e.Sent < math.MaxInt64-1 {
		at = e.Sent + 1
	}
	if err := e.contents.Emit(f, i, j, at); err != nil {
		return fmt.Errorf("window %v: %w", w, err)
	}
	return nil
}
