package stream

import (
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/cep"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
)

// matchHost is the part of a Match that depends on the type of its records: it stores them and
// evaluates the conditions. With the methods of matchOp that emit results, it implements cep.Host.
type matchHost[T any] struct {
	matchState
	// A record waits for the watermark in waiting, and moves to captured if a step captures it.
	waiting  *timeline.Records[T]
	captured deferredMap[cep.RecordID, T]
	steps    []cep.Step
	// current is the record that is being matched.
	current *T
	context *stage.Context
	// rejected is true once a condition has failed on current. All further conditions are then false.
	rejected bool
}

const waitingState = "waiting records"

func (h *matchHost[T]) declare(r *state.Registry, cursor *entry.Cursor, spec *matchSpec) {
	h.matchState.declare(r, spec)
	h.waiting = timeline.Declare[T](r, cursor, timeline.Config{Name: waitingState, Waits: true}, spec.records...)
	h.captured.stored = state.MapIn[cep.RecordID, T](r, "captured records", spec.records...)
	h.declareLarge(r)
	for _, f := range r.Fields() {
		f.ForTimers = f.Name != waitingState
	}
}

// Record reads a captured record. pattern.Captures calls it.
func (h *matchHost[T]) Record(id cep.RecordID) T {
	if !h.waiting.Immutable { // The caller may change the record, so it needs a decoded copy.
		h.check(h.captured.Flush())
	}
	v, found, err := h.captured.Get(id)
	h.require(found, err)
	return v
}

// KeepRecord implements cep.Host.
func (h *matchHost[T]) KeepRecord(id cep.RecordID, uses int32) {
	if h.check(h.captured.Put(id, *h.current)); h.rejected { // A side output has received the record.
		h.check(h.captured.Flush())
	}
	h.check(h.uses.Put(id, uses))
}

// ReleaseRecord implements cep.Host.
func (h *matchHost[T]) ReleaseRecord(id cep.RecordID) {
	if !h.removeUse(id) {
		h.check(h.captured.Remove(id))
	}
}

// Clear implements cep.Host.
func (h *matchHost[T]) Clear() {
	h.check(h.captured.Clear())
	h.check(h.uses.Clear())
	h.check(h.captures.Clear())
	h.check(h.runs.Clear())
}

// Is implements cep.Host.
func (h *matchHost[T]) Is(step int) bool {
	return h.holds(func() bool { return h.steps[step].Is.(func(T) bool)(*h.current) })
}

// Until implements cep.Host.
func (h *matchHost[T]) Until(step int) bool {
	return h.holds(func() bool { return h.steps[step].Until.(func(T) bool)(*h.current) })
}

// Where implements cep.Host.
func (h *matchHost[T]) Where(step int, earlier cep.Chain) bool {
	for _, where := range h.steps[step].Where {
		if !h.test(where, earlier) {
			return false
		}
	}
	return true
}

// UntilWhere implements cep.Host.
func (h *matchHost[T]) UntilWhere(step int, earlier cep.Chain) bool {
	return h.test(h.steps[step].UntilWhere, earlier)
}

func (h *matchHost[T]) test(condition any, earlier cep.Chain) bool {
	return h.err == nil && h.holds(func() bool {
		return condition.(func(T, pattern.Captures[T]) bool)(*h.current, pattern.Captures[T](earlier))
	})
}

// holds evaluates a condition for the current record, and diverts the record if the condition fails.
func (h *matchHost[T]) holds(condition func() bool) (result bool) {
	if !h.context.Diverts() {
		return condition()
	}
	if !h.rejected {
		h.rejected = true
		h.check(h.context.Try(func() error {
			result, h.rejected = condition(), false
			return nil
		}))
	}
	return result
}

// read returns the records of a chain. ok is false if any state has failed.
func (h *matchHost[T]) read(c cep.Chain) (m pattern.Match[T], ok bool) {
	for id, capture := range c.Backward() {
		if m.Records == nil {
			m.Records = make([]pattern.Record[T], capture.Position+1)
		}
		m.Records[capture.Position] = pattern.Record[T]{
			Step: h.steps[capture.Step].Name, Time: time.UnixMilli(id.Time).UTC(), Value: h.Record(id),
		}
	}
	return m, h.err == nil
}
