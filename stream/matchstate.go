package stream

import (
	"errors"
	"math"

	"github.com/weirstream/weir/internal/operator/cep"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// matchState holds the states of a Match that do not depend on the type of its records; see
// docs/internals/format/patterns.md. Its methods concern the current key.
type matchState struct {
	partials state.List[cep.Partial]
	held     state.List[cep.Held]
	captures state.Map[cep.CaptureID, cep.Capture]
	// uses counts the captures of each record.
	uses state.Map[cep.RecordID, int32]
	// matched is the time up to which records have been matched. It is set while there are partial
	// matches, because the operator's watermark does not survive the end of the input.
	matched state.Value[int64]

	// err is the first error. It ends the attempt once the matcher has returned.
	err error
}

func (s *matchState) declare(r *state.Registry, pattern string) {
	s.partials = state.ListIn[cep.Partial](r, "partial matches")
	// Partial matches refer to steps by position, so they are valid only for the same pattern.
	fields := r.Fields()
	f := fields[len(fields)-1]
	f.Detail, f.Convert = pattern, func(snapshot.State) (entry.Conversion, error) {
		return entry.Conversion{}, errPatternChanged
	}
	s.held = state.ListIn[cep.Held](r, "held matches")
	s.captures = state.MapIn[cep.CaptureID, cep.Capture](r, "captures")
	s.uses = state.MapIn[cep.RecordID, int32](r, "record uses")
	s.matched = state.ValueIn[int64](r, "matched until")
	state.EventTimers(r)
}

const errPatternChanged = entry.Refusal("the pattern has changed; restore with the old pattern, " +
	"or give the operator a new id and drop its old state with --allow-non-restored-state")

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
	p.Partials, p.Held = p.Partials[:0], p.Held[:0]
	for partial := range s.partials.All() {
		p.Partials = append(p.Partials, partial)
	}
	s.check(s.partials.Err())
	for held := range s.held.All() {
		p.Held = append(p.Held, held)
	}
	s.check(s.held.Err())
}

// store writes the key's progress after the records up to a time.
func (s *matchState) store(p *cep.Progress, at int64) {
	s.check(s.partials.Update(p.Partials))
	s.check(s.held.Update(p.Held))
	if len(p.Partials) == 0 {
		s.check(s.matched.Clear())
	} else {
		s.check(s.matched.Set(at))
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

// removeUse counts that a capture of a record is gone, and reports whether any remain.
func (s *matchState) removeUse(id cep.RecordID) (used bool) {
	n, found, err := s.uses.Get(id)
	if s.require(found, err); n <= 1 {
		s.check(s.uses.Remove(id))
		return false
	}
	s.check(s.uses.Put(id, n-1))
	return true
}
