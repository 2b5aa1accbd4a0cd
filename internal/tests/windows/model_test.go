//go:build long

package windows

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

var seeds = flag.Int("seeds", 120, "number of random streams to compare with the model")

// setup is a random choice of windows.
type setup struct {
	assigner window.Assigner
	// windowsOf returns the windows of a record at a time. It is nil for count windows.
	windowsOf           func(r rec, t int64) []window.Span
	merging, processing bool
	global, partial     bool
	size, slide         int
	// trigger is nil for the default.
	trigger  window.Trigger
	lateness int64
}

func (s setup) options() []stream.Option {
	opts := []stream.Option{stream.AllowedLateness(time.Duration(s.lateness) * ms)}
	if s.trigger != nil {
		opts = append(opts, stream.Trigger(s.trigger))
	}
	return opts
}

// fixedWindows returns the windows whose start is offset plus a multiple of period, and whose length
// is one of lengths.
func fixedWindows(period, offset int64, lengths ...int64) func(rec, int64) []window.Span {
	return func(_ rec, t int64) (ws []window.Span) {
		for start := t - slices.Max(lengths); start <= t; start++ {
			for _, n := range lengths {
				if (start-offset)%period == 0 && t < start+n {
					ws = append(ws, window.Span{Start: start, End: start + n})
				}
			}
		}
		return ws
	}
}

func randomSetup(r *rand.Rand) (s setup) {
	var opts []window.Option
	kind := r.IntN(8)
	s.processing = kind < 6 && r.IntN(4) == 0
	if s.processing {
		opts = append(opts, window.ProcessingTime())
	}
	s.partial = (s.processing || kind == 6) && r.IntN(2) == 0
	if s.partial {
		opts = append(opts, window.EmitPartialAtEnd())
	}
	a, b := 2+r.Int64N(12), 2+r.Int64N(8)
	d := func(n int64) time.Duration { return time.Duration(n) * ms }
	switch kind {
	case 0:
		s.assigner, s.windowsOf = window.Tumbling(d(a), append(opts, window.Offset(ms))...), fixedWindows(a, 1, a)
	case 1:
		s.assigner, s.windowsOf = window.Sliding(d(a), d(b), opts...), fixedWindows(b, 0, a)
	case 2:
		s.assigner, s.windowsOf = window.Cumulative(d(4*b), d(b), append(opts, window.Offset(-3*ms))...), fixedWindows(4*b, -3, b, 2*b, 3*b, 4*b)
	case 3, 4:
		s.assigner, s.merging = window.Session(d(b), opts...), true
		s.windowsOf = func(_ rec, t int64) []window.Span { return []window.Span{{Start: t, End: t + b}} }
	case 5:
		s.assigner, s.merging = window.SessionBy(gapOf, opts...), true
		s.windowsOf = func(r rec, t int64) []window.Span { return []window.Span{{Start: t, End: t + r.Gap}} }
	case 6:
		s.size, s.slide = 1+r.IntN(6), 1+r.IntN(6)
		s.assigner = window.SlidingCount(s.size, s.slide, opts...)
		return s
	case 7:
		s.assigner, s.global = window.Global(), true
		s.windowsOf = func(rec, int64) []window.Span { return []window.Span{window.Forever()} }
	}
	if !s.processing && !s.global && r.IntN(2) == 0 {
		s.lateness = r.Int64N(20)
	}
	if s.global || r.IntN(2) == 0 {
		triggers := []window.Trigger{window.CountTrigger(2), window.EarlyEventTime(3 * ms), window.EarlyProcessingTime(4 * ms), window.EventTimeTrigger()}
		if s.processing {
			triggers[3] = window.ProcessingTimeTrigger()
		}
		s.trigger = triggers[r.IntN(len(triggers))]
		if r.IntN(2) == 0 {
			s.trigger = window.Purging(s.trigger)
		}
	}
	return s
}

// modelWindow is a window with all its records and its own timers, as Flink keeps it.
type modelWindow struct {
	key  string
	span window.Span
	ids  []int64
	// timers has the event timer and the processing timer.
	timers [2]int64
	state  window.TriggerState
}

// model runs windows naively. It shares only the triggers with the engine.
type model struct {
	setup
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

func (m *model) emit(key string, w window.Span, ids []int64) {
	at := w.End - 1
	if w == window.Forever() {
		at = m.last[key]
	}
	if m.processing || w == window.Forever() {
		at = max(at, m.sent+1)
	}
	if len(ids) > 0 {
		m.out = append(m.out, fmt.Sprint(sortedResult(key, w, ids), "@", at))
	}
}

// removal returns the time and the domain at which a window is removed.
func (m *model) removal(w window.Span) (at int64, domain int) {
	switch {
	case m.global:
		return window.NoTimer, 0
	case m.processing:
		return w.End, 1
	}
	return w.End - 1 + m.lateness, 0
}

func (m *model) call(w *modelWindow, at int64, method func(window.Trigger, *window.TriggerContext) (window.Action, error)) {
	c := &window.TriggerContext{
		Window: w.span, ProcessingTime: m.processing, Time: at, Watermark: m.watermark, Now: m.now,
		Records: int64(len(w.ids)), State: w.state, EventTimer: w.timers[0], ProcessingTimer: w.timers[1],
	}
	if m.flushing {
		c.Now = max(c.Now, w.span.End)
	}
	action, _ := method(m.trigger, c)
	w.state, w.timers = c.State, [2]int64{c.EventTimer, c.ProcessingTimer}
	if action&window.Fire != 0 {
		m.emit(w.key, w.span, w.ids)
	}
	if action&window.Purge != 0 {
		w.ids = nil
	}
}

func (m *model) add(r rec, ts int64) {
	m.last[r.Key] = ts
	if m.windowsOf == nil {
		all := append(m.arrivals[r.Key], r.ID)
		m.arrivals[r.Key] = all
		if len(all)%m.slide == 0 {
			m.emit(r.Key, window.Forever(), all[max(0, len(all)-m.size):])
		}
		return
	}
	t := ts
	if m.processing {
		t = m.now
	}
	spans, accepted := m.windowsOf(r, t), false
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
func (m *model) windowFor(key string, span window.Span) *modelWindow {
	union := &modelWindow{key: key, span: span, timers: [2]int64{window.NoTimer, window.NoTimer}}
	m.windows = slices.DeleteFunc(m.windows, func(w *modelWindow) bool {
		if w.key != key || w.span != span && !(m.merging && w.span.Start <= span.End && span.Start <= w.span.End) {
			return false
		}
		union.span = window.Span{Start: min(union.span.Start, w.span.Start), End: max(union.span.End, w.span.End)}
		union.ids, union.state = append(union.ids, w.ids...), m.trigger.Merge(union.state, w.state)
		union.timers = [2]int64{min(union.timers[0], w.timers[0]), min(union.timers[1], w.timers[1])}
		return true
	})
	return union
}

// fire fires the timers of a domain up to a time, and removes the windows that expire.
func (m *model) fire(domain int, to int64) {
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

func (m *model) end() {
	m.watermark = math.MaxInt64
	m.fire(0, m.watermark)
	m.flushing = m.partial
	if m.partial {
		m.fire(1, math.MaxInt64)
	}
	for key, all := range m.arrivals {
		if fresh := len(all) % m.slide; m.partial && fresh > 0 {
			m.emit(key, window.Forever(), all[min(len(all), max(0, len(all)-fresh+m.slide-m.size)):])
		}
	}
}

func TestAgainstModel(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { compareWithModel(t, seed, false) })
	}
}

// One key has hundreds of windows, so that its rows are in a tree and its triggers have an agenda.
func TestHotKeyAgainstModel(t *testing.T) {
	for seed := range *seeds / 3 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { compareWithModel(t, seed, true) })
	}
}

func compareWithModel(t *testing.T, seed int, hot bool) {
	r := rand.New(rand.NewPCG(uint64(seed), 21))
	s, o := randomSetup(r), operators[seed%len(operators)]
	records, keys, stretch := int64(120), 3, int64(1)
	if hot {
		for !s.assigner.Spec().EventTime() {
			s = randomSetup(r)
		}
		records, keys, stretch = 700, 1, 200
		s.lateness *= stretch
		o = operators[1+seed%(len(operators)-1)] // The first operator takes only 256 ids.
	}
	m := &model{setup: s, arrivals: map[string][]int64{}, last: map[string]int64{}, watermark: math.MinInt64, sent: math.MinInt64}
	if s.trigger == nil && s.processing {
		m.trigger = window.ProcessingTimeTrigger()
	} else if s.trigger == nil {
		m.trigger = window.EventTimeTrigger()
	}
	backends := []stream.StateBackend{stream.Heap}
	if seed%5 == 0 {
		backends = append(backends, stream.LSM)
	}
	h := newRigWith(t, []streamtest.Option{streamtest.Parallelism(1 + r.IntN(2)), streamtest.MaxParallelism(4)}, o.op, s.assigner, s.options()...)
	compare := func(step string) {
		got := h.takeTimed()
		slices.Sort(got)
		slices.Sort(m.out)
		if !slices.Equal(got, m.out) || h.Late() != m.late {
			t.Fatalf("%s of %v, trigger %s, lateness %d, after %s:\n got %q, %d late\nwant %q, %d late", o.name, s.assigner, m.trigger.Kind(), s.lateness, step, got, h.Late(), m.out, m.late)
		}
		m.out = nil
	}
	at, disorder, delay := int64(-40), 1+r.Int64N(60*stretch), r.Int64N(50*stretch)
	for id := range records {
		at += r.Int64N(4)
		v, ts := rec{Key: fmt.Sprint("k", r.IntN(keys)), ID: id, Gap: 1 + r.Int64N(9)}, at-r.Int64N(disorder)
		h.PushAt(time.UnixMilli(ts), v)
		m.add(v, ts)
		compare(fmt.Sprint("the record ", v, " at ", ts))
		switch n := r.IntN(60); {
		case n < 12:
			m.watermark = at - delay
			h.watermark(m.watermark)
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
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backends[r.IntN(len(backends))]))
			m.late = 0
			compare("a restore")
		}
	}
	h.End()
	m.end()
	compare("the end")
}
