package stream

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/cep"
	"github.com/weirstream/weir/internal/entry"
	"github.com/weirstream/weir/internal/snapshot"
	"github.com/weirstream/weir/state"
)

// matchState holds the states of a Match that do not depend on the type of its records; see
// docs/format/patterns.md. Its methods concern the current key.
type matchState struct {
	// waiting counts the records of each time that wait for the watermark. times is a binary
	// min-heap of those times, by position.
	waiting  state.Map[int64, int64]
	times    state.Map[int64, int64]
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
	s.waiting = state.MapIn[int64, int64](r, "waiting records")
	s.times = state.MapIn[int64, int64](r, "waiting times")
	s.matched = state.ValueIn[int64](r, "matched until")
	state.EventTimers(r)
}

var (
	errPatternChanged = errors.New("the pattern has changed")
	errMatchState     = errors.New("the state of the pattern is corrupt: an entry that another entry refers to is missing")
)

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

// enqueue notes a record that waits for the watermark and returns its id.
func (s *matchState) enqueue(at int64) cep.RecordID {
	n, _, err := s.waiting.Get(at)
	s.check(err)
	if n == 0 {
		s.pushTime(at)
	} else if n == math.MaxInt32 {
		s.check(fmt.Errorf("more than %d records have the same event time", n))
	}
	s.check(s.waiting.Put(at, n+1))
	return cep.RecordID{Time: at, Index: n}
}

// dequeue returns how many records wait at a time, and forgets them. No record may wait at an earlier
// time.
func (s *matchState) dequeue(at int64) int64 {
	n, found, err := s.waiting.Get(at)
	if s.check(err); found {
		s.check(s.waiting.Remove(at))
		s.popTime()
	}
	return n
}

// nextTime returns the earliest time at which records wait.
func (s *matchState) nextTime() (at int64, ok bool) {
	at, ok, err := s.times.Get(0)
	s.check(err)
	return at, ok
}

func (s *matchState) timeAt(position int64) int64 {
	at, found, err := s.times.Get(position)
	s.require(found, err)
	return at
}

func (s *matchState) timeCount() int64 {
	n, err := s.times.Len()
	s.check(err)
	return int64(n)
}

func (s *matchState) pushTime(at int64) {
	i := s.timeCount()
	for ; i > 0; i = (i - 1) / 2 {
		parent := s.timeAt((i - 1) / 2)
		if parent < at {
			break
		}
		s.check(s.times.Put(i, parent))
	}
	s.check(s.times.Put(i, at))
}

func (s *matchState) popTime() {
	n := s.timeCount() - 1
	at := s.timeAt(n)
	if s.check(s.times.Remove(n)); n <= 0 {
		return
	}
	var i int64
	for child := int64(1); child < n; i, child = child, 2*child+1 {
		least := s.timeAt(child)
		if child+1 < n {
			if right := s.timeAt(child + 1); right < least {
				child, least = child+1, right
			}
		}
		if at < least {
			break
		}
		s.check(s.times.Put(i, least))
	}
	s.check(s.times.Put(i, at))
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

// addUses changes the number of a record's captures and reports whether any remain.
func (s *matchState) addUses(id cep.RecordID, n int32) (used bool) {
	if n == 0 {
		return false
	}
	had, _, err := s.uses.Get(id)
	if s.check(err); had+n <= 0 {
		s.check(s.uses.Remove(id))
		return false
	}
	s.check(s.uses.Put(id, had+n))
	return true
}
