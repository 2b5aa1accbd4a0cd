package operators

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// modelWindow is a window with all its records and its own timers, as Flink keeps it.
type modelWindow struct {
	key  string
	span window.Span
	ids  []int64
	// timers has the event timer and the processing timer.
	timers [2]int64
	state  window.TriggerState
}

// windowModel runs windows naively. It shares only the triggers with the engine.
type windowModel struct {
	windowtest.Setup
	windows        []*modelWindow
	arrivals       map[string][]int64
	last           map[string]int64
	watermark, now int64
	// sent is the watermark that the operator has passed on.
	sent     int64
	flushing bool
	out      []string
	late     int64
}

func newWindowModel(s windowtest.Setup) *windowModel {
	m := &windowModel{Setup: s, arrivals: map[string][]int64{}, last: map[string]int64{}, watermark: math.MinInt64, sent: math.MinInt64}
	if s.Trigger == nil && s.Processing {
		m.Trigger = window.ProcessingTimeTrigger()
	} else if s.Trigger == nil {
		m.Trigger = window.EventTimeTrigger()
	}
	return m
}

func (m *windowModel) emit(key string, w window.Span, ids []int64) {
	at := w.End - 1
	if w == window.Forever() {
		at = m.last[key]
	}
	if m.Processing || w == window.Forever() {
		at = max(at, m.sent+1)
	}
	if len(ids) > 0 {
		m.out = append(m.out, timed(windowtest.SortedResult(key, w, ids), at))
	}
}

// removal returns the time and the domain at which a window is removed.
func (m *windowModel) removal(w window.Span) (at int64, domain int) {
	switch {
	case m.Global:
		return window.NoTimer, 0
	case m.Processing:
		return w.End, 1
	}
	return w.End - 1 + m.Lateness, 0
}

func (m *windowModel) call(w *modelWindow, at int64, method func(window.Trigger, *window.TriggerContext) (window.Action, error)) {
	c := &window.TriggerContext{
		Window: w.span, ProcessingTime: m.Processing, Time: at, Watermark: m.watermark, Now: m.now,
		Records: int64(len(w.ids)), State: w.state, EventTimer: w.timers[0], ProcessingTimer: w.timers[1],
	}
	if m.flushing {
		c.Now = max(c.Now, w.span.End)
	}
	action, _ := method(m.Trigger, c)
	w.state, w.timers = c.State, [2]int64{c.EventTimer, c.ProcessingTimer}
	if action&window.Fire != 0 {
		m.emit(w.key, w.span, w.ids)
	}
	if action&window.Purge != 0 {
		w.ids = nil
	}
}

func (m *windowModel) add(r windowtest.Record, ts int64) {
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
		t = m.now
	}
	spans, accepted := m.WindowsOf(r, t), false
	for _, span := range spans {
		w := m.windowFor(r.Key, span)
		if at, domain := m.removal(w.span); domain == 0 && at <= m.watermark {
			continue
		}
		accepted, w.ids = true, append(w.ids, r.ID)
		m.windows = append(m.windows, w)
		m.call(w, ts, window.Trigger.OnRecord)
	}
	if len(spans) > 0 && !accepted {
		m.late++
	}
}

// windowFor removes the windows of a key that equal a span or merge with it, and returns their union.
func (m *windowModel) windowFor(key string, span window.Span) *modelWindow {
	union := &modelWindow{key: key, span: span, timers: [2]int64{window.NoTimer, window.NoTimer}}
	m.windows = slices.DeleteFunc(m.windows, func(w *modelWindow) bool {
		if w.key != key || w.span != span && !(m.Merging && w.span.Start <= span.End && span.Start <= w.span.End) {
			return false
		}
		union.span = window.Span{Start: min(union.span.Start, w.span.Start), End: max(union.span.End, w.span.End)}
		union.ids, union.state = append(union.ids, w.ids...), m.Trigger.Merge(union.state, w.state)
		union.timers = [2]int64{min(union.timers[0], w.timers[0]), min(union.timers[1], w.timers[1])}
		return true
	})
	return union
}

// fire fires the timers of a domain up to a time, and removes the windows that expire.
func (m *windowModel) fire(domain int, to int64) {
	next := func(w *modelWindow) int64 {
		if at, d := m.removal(w.span); d == domain {
			return min(at, w.timers[domain])
		}
		return w.timers[domain]
	}
	for len(m.windows) > 0 {
		w := slices.MinFunc(m.windows, func(a, b *modelWindow) int { return cmp.Compare(next(a), next(b)) })
		at := next(w)
		if at > to || at == window.NoTimer {
			return
		}
		if domain == 1 && !m.flushing {
			m.now = max(m.now, at)
		}
		if w.timers[domain] != at {
			m.windows = slices.DeleteFunc(m.windows, func(o *modelWindow) bool { return o == w })
			continue
		}
		w.timers[domain] = window.NoTimer
		m.call(w, at, [2]func(window.Trigger, *window.TriggerContext) (window.Action, error){window.Trigger.OnEventTime, window.Trigger.OnProcessingTime}[domain])
	}
}

func (m *windowModel) end() {
	m.watermark = math.MaxInt64
	m.fire(0, m.watermark)
	m.flushing = m.Partial
	if m.Partial {
		m.fire(1, math.MaxInt64)
	}
	for key, all := range m.arrivals {
		if fresh := len(all) % m.Slide; m.Partial && fresh > 0 {
			m.emit(key, window.Forever(), all[min(len(all), max(0, len(all)-fresh+m.Slide-m.Size)):])
		}
	}
}

func TestWindowsAgainstModel(t *testing.T) {
	forSeeds(t, 120, func(t *testing.T, seed uint64) { compareWithWindowModel(t, int(seed), false) })
}

// One key has hundreds of windows, so that its rows are in a tree and its triggers have an agenda.
func TestWindowsOfAHotKeyAgainstModel(t *testing.T) {
	forSeeds(t, ifLong(40, 6), func(t *testing.T, seed uint64) { compareWithWindowModel(t, int(seed), true) })
}

func compareWithWindowModel(t *testing.T, seed int, hot bool) {
	r := rand.New(rand.NewPCG(uint64(seed), 21))
	s, o := windowtest.RandomSetup(r), windowtest.Operators[seed%len(windowtest.Operators)]
	records, keys, stretch := int64(120), 3, int64(1)
	if hot {
		for !s.Assigner.Spec().EventTime() {
			s = windowtest.RandomSetup(r)
		}
		records, keys, stretch = 700, 1, 200
		s.Lateness *= stretch
		o = windowtest.Operators[1+seed%(len(windowtest.Operators)-1)] // The first operator takes only 256 ids.
	}
	m := newWindowModel(s)
	choices := backends[:1]
	if seed%5 == 0 {
		choices = backends
	}
	h := streamtest.New(t, func(in stream.Stream[windowtest.Record]) texts {
		return o.Op(in, "windows", s.Assigner, s.Options()...)
	},
		streamtest.Parallelism(1+r.IntN(2)), streamtest.MaxParallelism(4))
	compare := func(step string) {
		got := takeTimed(h.Output)
		slices.Sort(got)
		slices.Sort(m.out)
		if !slices.Equal(got, m.out) || h.Late() != m.late {
			t.Fatalf("%s of %v, trigger %s, lateness %d, after %s:\n got %q, %d late\nwant %q, %d late", o.Name, s.Assigner, m.Trigger.Kind(), s.Lateness, step, got, h.Late(), m.out, m.late)
		}
		m.out = nil
	}
	at, disorder, delay := int64(-40), 1+r.Int64N(60*stretch), r.Int64N(50*stretch)
	for id := range records {
		at += r.Int64N(4)
		v, ts := windowtest.Record{Key: fmt.Sprint("k", r.IntN(keys)), ID: id, Gap: 1 + r.Int64N(9)}, at-r.Int64N(disorder)
		h.PushAt(time.UnixMilli(ts), v)
		m.add(v, ts)
		compare(fmt.Sprint("the record ", v, " at ", ts))
		switch n := r.IntN(60); {
		case n < 12:
			m.watermark = at - delay
			h.Watermark(time.UnixMilli(m.watermark))
			m.fire(0, m.watermark)
			m.sent = m.watermark
			compare(fmt.Sprint("the watermark ", m.watermark))
		case n < 36:
			to := m.now + r.Int64N(8)
			h.AdvanceClock(time.Duration(to-m.now) * ms)
			m.fire(1, to)
			m.now = to
			compare(fmt.Sprint("the clock reached ", to))
		case n == 36 && (!hot || id%4 == 0):
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(choices[r.IntN(len(choices))]))
			m.late = 0
			compare("a restore")
		}
	}
	h.End()
	m.end()
	compare("the end")
}
