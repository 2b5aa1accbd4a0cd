package match

import (
	"errors"
	"math"

	"github.com/weirstream/weir/internal/operator/cep"
	"github.com/weirstream/weir/state"
)

// matchState holds the states of a Match that do not depend on the type of its records; see
// docs/internals/format/patterns.md. Its methods concern the current key.
type matchState struct {
	partials state.List[cep.Partial]
	held     state.List[cep.Held]
	captures deferredMap[cep.CaptureID, cep.Capture]
	// uses counts the captures and run entries of each record.
	uses deferredMap[cep.RecordID, int32]
	// matched is the time up to which records have been matched. It is set while there are partial
	// matches, because the operator's watermark does not survive the end of the input.
	matched state.Value[int64]
	// Only a key with many partial matches or long repetitions has these states.
	groups  state.List[cep.Group]
	members state.Map[cep.Slot, cep.Member]
	passes  state.Value[int32]
	runs    state.Map[cep.RunID, cep.RunEntry]

	// loadedAny is true if load has found partial matches, and loadedMore if it has found more than their list.
	loadedAny, loadedMore bool
	// err is the first error. It ends the attempt once the matcher has returned.
	err error
}

const partialMatchesState = "partial matches"

func (s *matchState) declare(r *state.Registry, spec *spec) {
	s.partials = state.ListIn[cep.Partial](r, partialMatchesState)
	fields := r.Fields()
	fields[len(fields)-1].SetDetail(spec.pattern, spec.changedFrom)
	s.held = state.ListIn[cep.Held](r, "held matches")
	s.captures.stored = state.MapIn[cep.CaptureID, cep.Capture](r, "captures")
	s.uses.stored = state.MapIn[cep.RecordID, int32](r, "record uses")
	s.matched = state.ValueIn[int64](r, "matched until")
	state.EventTimers(r)
}

// declareLarge declares the states that most keys lack. They come last in the entry of a key, so that
// the other states share cache lines.
func (s *matchState) declareLarge(r *state.Registry) {
	s.groups = state.ListIn[cep.Group](r, "groups")
	s.members = state.MapIn[cep.Slot, cep.Member](r, "group members")
	s.passes = state.ValueIn[int32](r, "passes")
	s.runs = state.MapIn[cep.RunID, cep.RunEntry](r, "runs")
}

var errMatchState = errors.New("the state of the pattern is corrupt: an entry that another entry refers to is missing")

// check keeps the first error.
func (s *matchState) check(err error) {
	if err != nil && s.err == nil {
		s.err = err
	}
}

// require is check for the result of reading an entry that must exist.
func (s *matchState) require(found bool, err error) {
	if s.check(err); !found {
		s.check(errMatchState)
	}
}

// matchedUntil returns the time up to which the key's records have been matched, or math.MinInt64 if
// no partial match depends on it.
func (s *matchState) matchedUntil() int64 {
	at, found, err := s.matched.Lookup()
	if s.check(err); !found {
		return math.MinInt64
	}
	return at
}

// load reads the key's progress into p, whose slices it reuses.
func (s *matchState) load(p *cep.Progress) {
	p.Partials, p.Held, p.Groups, p.Passes = p.Partials[:0], p.Held[:0], p.Groups[:0], 0
	if s.loadedAny = s.matchedUntil() != math.MinInt64; s.loadedAny {
		s.check(appendList(&p.Partials, &s.partials))
		s.check(appendList(&p.Held, &s.held))
		s.check(appendList(&p.Groups, &s.groups))
		var err error
		p.Passes, _, err = s.passes.Lookup()
		s.check(err)
	}
	s.loadedMore = hasMoreThanPartials(p)
}

func appendList[T any](dst *[]T, l *state.List[T]) error {
	for v := range l.All() {
		*dst = append(*dst, v)
	}
	return l.Err()
}

func hasMoreThanPartials(p *cep.Progress) bool { return len(p.Held)+len(p.Groups) > 0 || p.Passes > 0 }

// store writes the key's progress after the records up to a time. It follows load.
func (s *matchState) store(p *cep.Progress, at int64) {
	s.check(s.captures.Flush())
	s.check(s.uses.Flush())
	switch {
	case len(p.Partials)+len(p.Groups) > 0:
		s.check(s.matched.Set(at))
	case s.loadedAny:
		s.check(s.matched.Clear())
	default:
		return
	}
	s.check(s.partials.Update(p.Partials))
	if !s.loadedMore && !hasMoreThanPartials(p) {
		return
	}
	s.check(s.held.Update(p.Held))
	s.check(s.groups.Update(p.Groups))
	if p.Passes > 0 {
		s.check(s.passes.Set(p.Passes))
	} else {
		s.check(s.passes.Clear())
	}
}

// Capture implements cep.Host.
func (s *matchState) Capture(id cep.CaptureID) cep.Capture {
	c, found, err := s.captures.Get(id)
	s.require(found, err)
	return c
}

// SetCapture implements cep.Host.
func (s *matchState) SetCapture(id cep.CaptureID, c cep.Capture) { s.check(s.captures.Put(id, c)) }

// RemoveCapture implements cep.Host.
func (s *matchState) RemoveCapture(id cep.CaptureID) { s.check(s.captures.Remove(id)) }

// Run implements cep.Host.
func (s *matchState) Run(id cep.RunID) cep.RunEntry {
	e, found, err := s.runs.Get(id)
	s.require(found, err)
	return e
}

// LookupRun implements cep.Host.
func (s *matchState) LookupRun(id cep.RunID) (cep.RunEntry, bool) {
	e, found, err := s.runs.Get(id)
	s.check(err)
	return e, found
}

// SetRun implements cep.Host.
func (s *matchState) SetRun(id cep.RunID, e cep.RunEntry) { s.check(s.runs.Put(id, e)) }

// RemoveRun implements cep.Host.
func (s *matchState) RemoveRun(id cep.RunID) { s.check(s.runs.Remove(id)) }

// Member implements cep.Host.
func (s *matchState) Member(at cep.Slot) cep.Member {
	v, found, err := s.members.Get(at)
	s.require(found, err)
	return v
}

// SetMember implements cep.Host.
func (s *matchState) SetMember(at cep.Slot, v cep.Member) { s.check(s.members.Put(at, v)) }

// RemoveMember implements cep.Host.
func (s *matchState) RemoveMember(at cep.Slot) { s.check(s.members.Remove(at)) }

// removeUse counts that a use of a record is gone, and reports whether any remain.
func (s *matchState) removeUse(id cep.RecordID) (used bool) {
	n, found, err := s.uses.Get(id)
	if s.require(found, err); n <= 1 {
		s.check(s.uses.Remove(id))
		return false
	}
	s.check(s.uses.Put(id, n-1))
	return true
}
