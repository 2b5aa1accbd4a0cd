package windowtest

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/window"
)

// ModelWindow is a window with all its records and its own timers, as Flink keeps it.
type ModelWindow struct {
	Key  string
	Span window.Span
	IDs  []int64
	// timers has the event timer and the processing timer.
	timers [2]int64
	state  window.TriggerState
}

// ModelResult is one firing of a window, with its event time.
type ModelResult struct {
	Key  string
	Span window.Span
	IDs  []int64
	At   int64
}

// Model runs windows naively. It shares only the triggers with the engine.
type Model struct {
	Setup
	Windows        []*ModelWindow
	arrivals       map[string][]int64
	last           map[string]int64
	Watermark, Now int64
	// Sent is the watermark that the operator has passed on.
	Sent     int64
	flushing bool
	// Out has the results so far, and Late counts the late records.
	Out  []ModelResult
	Late int64
}

// NewModel returns a model without records and without a watermark.
func NewModel(s Setup) *Model {
	m := &Model{Setup: s, arrivals: map[string][]int64{}, last: map[string]int64{}, Watermark: math.MinInt64,
		Sent: math.MinInt64}
	if s.Trigger == nil && s.Processing {
		m.Trigger = window.ProcessingTimeTrigger()
	} else if s.Trigger == nil {
		m.Trigger = window.EventTimeTrigger()
	}
	return m
}

func (m *Model) emit(key string, w window.Span, ids []int64) {
	at := w.End - 1
	if w == window.Forever() {
		at = m.last[key]
	}
	if m.Processing || w == window.Forever() {
		at = max(at, m.Sent+1)
	}
	if len(ids) > 0 {
		m.Out = append(m.Out, ModelResult{Key: key, Span: w, IDs: slices.Clone(ids), At: at})
	}
}

// removal returns the time and the domain at which a window is removed.
func (m *Model) removal(w window.Span) (at int64, domain int) {
	switch {
	case m.Global:
		return window.NoTimer, 0
	case m.Processing:
		return w.End, 1
	}
	return w.End - 1 + m.Lateness, 0
}

func (m *Model) call(w *ModelWindow, at int64, method func(window.Trigger, *window.TriggerContext) (window.Action, error)) {
	c := &window.TriggerContext{
		Window: w.Span, ProcessingTime: m.Processing, Time: at, Watermark: m.Watermark, Now: m.Now,
		Records: int64(len(w.IDs)), State: w.state, EventTimer: w.timers[0], ProcessingTimer: w.timers[1],
	}
	if m.flushing {
		c.Now = max(c.Now, w.Span.End)
	}
	action, _ := method(m.Trigger, c)
	w.state, w.timers = c.State, [2]int64{c.EventTimer, c.ProcessingTimer}
	if action&window.Fire != 0 {
		m.emit(w.Key, w.Span, w.IDs)
	}
	if action&window.Purge != 0 {
		w.IDs = nil
	}
}

// Add processes a record with the event time ts.
func (m *Model) Add(r Record, ts int64) {
	m.last[r.Key] = ts
	if m.WindowsOf == nil {
		all := append(m.arrivals[r.Key], r.ID)
		m.arrivals[r.Key] = all
		if len(all)%m.Slide == 0 {
			m.emit(r.Key, window.Forever(), all[max(0, len(all)-m.Size):])
		}
		return
	}
	t := ts
	if m.Processing {
		t = m.Now
	}
	spans, accepted := m.WindowsOf(r, t), false
	for _, span := range spans {
		w := m.windowFor(r.Key, span)
		if at, domain := m.removal(w.Span); domain == 0 && at <= m.Watermark {
			continue
		}
		accepted, w.IDs = true, append(w.IDs, r.ID)
		m.Windows = append(m.Windows, w)
		m.call(w, ts, window.Trigger.OnRecord)
	}
	if len(spans) > 0 && !accepted {
		m.Late++
	}
}

// windowFor removes the windows of a key that equal a span or merge with it, and returns their union.
func (m *Model) windowFor(key string, span window.Span) *ModelWindow {
	union := &ModelWindow{Key: key, Span: span, timers: [2]int64{window.NoTimer, window.NoTimer}}
	m.Windows = slices.DeleteFunc(m.Windows, func(w *ModelWindow) bool {
		if w.Key != key || w.Span != span && !(m.Merging && w.Span.Start <= span.End && span.Start <= w.Span.End) {
			return false
		}
		union.Span = window.Span{Start: min(union.Span.Start, w.Span.Start), End: max(union.Span.End, w.Span.End)}
		union.IDs, union.state = append(union.IDs, w.IDs...), m.Trigger.Merge(union.state, w.state)
		union.timers = [2]int64{min(union.timers[0], w.timers[0]), min(union.timers[1], w.timers[1])}
		return true
	})
	return union
}

// Advance handles a watermark of the input. A record at the end of a session still joins it, so the event time of
// sessions is a millisecond behind.
func (m *Model) Advance(watermark int64) {
	m.Watermark = watermark
	if m.Merging && !m.Processing {
		m.Watermark--
	}
	m.Fire(0, m.Watermark)
	m.Sent = m.Watermark
}

// Fire fires the timers of a domain up to a time, and removes the windows that expire. The domain 0 is event time,
// and 1 is processing time.
func (m *Model) Fire(domain int, to int64) {
	next := func(w *ModelWindow) int64 {
		if at, d := m.removal(w.Span); d == domain {
			return min(at, w.timers[domain])
		}
		return w.timers[domain]
	}
	for len(m.Windows) > 0 {
		w := slices.MinFunc(m.Windows, func(a, b *ModelWindow) int { return cmp.Compare(next(a), next(b)) })
		at := next(w)
		if at > to || at == window.NoTimer {
			return
		}
		if domain == 1 && !m.flushing {
			m.Now = max(m.Now, at)
		}
		if w.timers[domain] != at {
			m.Windows = slices.DeleteFunc(m.Windows, func(o *ModelWindow) bool { return o == w })
			continue
		}
		w.timers[domain] = window.NoTimer
		m.call(w, at, [2]func(window.Trigger, *window.TriggerContext) (window.Action, error){window.Trigger.OnEventTime,
			window.Trigger.OnProcessingTime}[domain])
	}
}

// End ends the input.
func (m *Model) End() {
	m.Watermark = math.MaxInt64
	m.Fire(0, m.Watermark)
	m.flushing = m.Processing
	if m.Processing {
		m.Fire(1, math.MaxInt64)
	}
	for key, all := range m.arrivals {
		if fresh := len(all) % m.Slide; m.Partial && fresh > 0 {
			m.emit(key, window.Forever(), all[min(len(all), max(0, len(all)-fresh+m.Slide-m.Size)):])
		}
	}
}
