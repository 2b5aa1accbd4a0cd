package stream

import (
	"time"

	"github.com/weirstream/weir/internal/cep"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
)

// matchHost is the part of a Match that depends on the type of its records: it stores them and
// evaluates the conditions. With the methods of matchOp that emit results, it implements cep.Host.
type matchHost[T any] struct {
	matchState
	records state.Map[cep.RecordID, T]
	steps   []cep.Step
	// current is the record that is being matched.
	current T
}

func (h *matchHost[T]) declare(r *state.Registry, spec *matchSpec) {
	h.matchState.declare(r, spec.pattern)
	h.records = state.MapIn[cep.RecordID, T](r, "records", spec.records...)
}

// Record reads a stored record. pattern.Captures calls it.
func (h *matchHost[T]) Record(id cep.RecordID) T {
	v, found, err := h.records.Get(id)
	h.require(found, err)
	return v
}

// AddUses implements cep.Host.
func (h *matchHost[T]) AddUses(id cep.RecordID, n int32) {
	if !h.addUses(id, n) {
		h.check(h.records.Remove(id))
	}
}

// Is implements cep.Host.
func (h *matchHost[T]) Is(step int) bool { return h.steps[step].Is.(func(T) bool)(h.current) }

// Until implements cep.Host.
func (h *matchHost[T]) Until(step int) bool { return h.steps[step].Until.(func(T) bool)(h.current) }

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
	return h.err == nil && condition.(func(T, pattern.Captures[T]) bool)(h.current, pattern.Captures[T](earlier))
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
