package windows

import (
	"math"
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

const emittedState = "emitted results"

// Retraction is the value of stream.Retract.
type Retraction struct {
	results reflect.Type
	// given is false if the user's function is nil.
	given    bool
	newState func(r *state.Registry, opts []state.Option, custom bool) emittedResults
	// The operator sets options in its copy.
	options []state.Option
}

// Retract implements stream.Retract.
//
//go:noinline
func Retract[T any](retraction func(T) T) Retraction {
	return Retraction{
		results: reflect.TypeFor[T](),
		given:   retraction != nil,
		newState: func(r *state.Registry, opts []state.Option, custom bool) emittedResults {
			if custom {
				m := &customEmitted[T]{retraction: retraction}
				m.results.entries = state.MapIn[timedKey[windowed[resultID]], T](r, emittedState, opts...)
				return m
			}
			m := &emittedMap[T]{retraction: retraction}
			m.entries = state.MapIn[resultKey, T](r, emittedState, opts...)
			return m
		},
	}
}

// takeRetraction applies stream.Retract to an operator whose results have the type out.
func (s *spec) takeRetraction(out *erased.Type) {
	c := s.call
	v, ok := c.Take("Retract")
	if !ok {
		return
	}
	r := v.(Retraction)
	c.Require(r.given, "the function of Retract")
	if r.results != out.Reflect {
		c.Failf("the function of Retract takes a %v, but the results have the type %v", r.results, out)
	}
	r.options = c.RecordOptions(r.results)
	if c.Valid() {
		c.Check(s.SetReplacing("Retract"))
	}
	if c.Valid() && s.Windows.Spec().Kind == windowkind.Session && s.FiresByCount() {
		c.Failf("with Retract, sessions must fire at their end, or a retracted result may never be replaced; " +
			"use a trigger such as window.EarlyProcessingTime instead of window.CountTrigger")
	}
	if c.Valid() {
		c.Describe("retracts", true)
		c.Windows.Retracts = true
		s.retraction = &r
	}
}

// retractor runs stream.Retract in one subtask.
type retractor struct {
	emitted emittedResults
	// results stores its records in emitted, and passes them to main. It is empty between firings.
	results, main    *stage.Emitter
	sessions, custom bool
	lateness         int64
	// window is the window that fires, and next is the id for its next result.
	window window.Span
	next   resultID
}

// resultKey identifies a stored result. Its Time is the last millisecond that its window had when it fired.
type resultKey = timedKey[resultID]

// resultID has the position of a result among those of its firing, and its event time.
type resultID struct{ Index, EventTime int64 }

func (r *Retraction) declare(b *base) *retractor {
	custom := b.spec.Windows.Spec().Kind == windowkind.Custom
	own := &retractor{
		emitted:  r.newState(b.Registry, r.options, custom),
		custom:   custom,
		results:  stage.NewEmitter(b.Main.Records()),
		main:     b.Main,
		sessions: b.spec.Windows.Spec().Kind == windowkind.Session,
		lateness: b.spec.Lateness.Milliseconds(),
	}
	_ = own.results.Connect(&stage.Receiver{Receive: own.store}) // The receiver accepts every type.
	return own
}

// begin retracts the results that a firing of w replaces.
func (r *retractor) begin(w window.Span) error {
	r.window, r.next = w, resultID{}
	if !r.sessions && !r.custom { // The windows that end within a sliding window are other windows.
		w.Start = w.MaxTimestamp()
	}
	return r.emitted.retract(w, r.main)
}

func (r *retractor) store(rows *stage.Rows) error {
	for i, at := range rows.Times {
		r.next.EventTime = at
		if err := r.emitted.put(r.window, r.next, rows.Val(i)); err != nil {
			return err
		}
		r.next.Index++
		r.main.Emit(rows.Val(i), at)
	}
	return nil
}

// expire follows an event timer. It removes the results of the windows that have expired, and returns the time for the
// next call, or window.NoTimer. Sessions use retractOutgrown instead.
func (r *retractor) expire(at int64) (next int64, err error) {
	if err := r.emitted.removeBefore(operator.Shift(at, 1-r.lateness)); err != nil {
		return 0, err
	}
	return r.nextExpiry()
}

// retractOutgrown follows an event timer of sessions. A session that has grown since it fired may not fire again for
// long, so its result is retracted while later windows still accept that. For example, with a lateness of 5, a result
// of [0,10) has the time 9. It is retracted at 9 if the session has grown by then, and else at 14 if it grows later.
//
// ended is true if at is the last millisecond of a session. The results of expired sessions are final, and must have
// been removed. retractOutgrown returns the time for the next call, or window.NoTimer.
func (r *retractor) retractOutgrown(at int64, ended bool) (next int64, err error) {
	if err := r.emitted.retract(window.Span{Start: math.MinInt64, End: at - r.lateness + 1}, r.main); err != nil {
		return 0, err
	}
	if !ended {
		if err := r.emitted.retract(window.Span{Start: at, End: at + 1}, r.main); err != nil {
			return 0, err
		}
	}
	ahead, err := r.emitted.firstTime(at + 1)
	if err != nil {
		return 0, err
	}
	next, err = r.nextExpiry()
	return min(next, ahead), err
}

func (r *retractor) nextExpiry() (int64, error) {
	first, err := r.emitted.firstTime(math.MinInt64)
	return min(first, window.NoTimer-r.lateness) + r.lateness, err
}

// emittedResults is an emittedMap or a customEmitted without its type.
type emittedResults interface {
	put(w window.Span, id resultID, result erased.Ref) error
	// retract removes the results whose Time is in w, and emits their retractions.
	retract(w window.Span, to *stage.Emitter) error
	// firstTime returns the lowest Time at or after from, or window.NoTimer.
	firstTime(from int64) (int64, error)
	removeBefore(time int64) error
}

// emittedMap holds the results of the latest firing of each window of the current key.
type emittedMap[T any] struct {
	timedMap[resultID, T]
	retraction func(T) T
}

func (m *emittedMap[T]) put(w window.Span, id resultID, result erased.Ref) error {
	return m.entries.Put(resultKey{w.MaxTimestamp(), id}, *erased.As[T](result))
}

func (m *emittedMap[T]) retract(w window.Span, to *stage.Emitter) error {
	return m.each(w, func(k resultKey, result T) error {
		(*stage.Out[T])(to).Emit(m.retraction(result), k.ID.EventTime)
		return m.entries.Remove(k)
	})
}

func (m *emittedMap[T]) firstTime(from int64) (int64, error) {
	for k := range m.entries.From(resultKey{Time: from, ID: resultID{EventTime: math.MinInt64}}) {
		return k.Time, nil
	}
	return window.NoTimer, m.entries.Err()
}
