package patterns

import (
	"math"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/state"
)

// matchState holds the states of a Match, except for its waiting records; see docs/internals/format/patterns.md. Its
// methods concern the current key.
type matchState struct {
	// bundle keeps the next four states of a small key in one block.
	bundle   *cell.Bundle
	partials partialList
	captures cell.BundledMap[matcher.CaptureID]
	// uses counts the captures and run entries of each record in captured.
	uses, captured cell.BundledMap[matcher.RecordID]
	// capture and useCount pass values to and from the maps, for which a local variable would be allocated.
	capture  matcher.Capture
	useCount int32

	held state.List[matcher.Held]
	// matched is the time up to which records have been matched. It is set while there are partial
	// matches, because the operator's watermark does not survive the end of the input.
	matched state.Value[int64]
	// Only a key with many partial matches or long repetitions has these states.
	groups  state.List[matcher.Group]
	members state.Map[matcher.Slot, matcher.Member]
	passes  state.Value[int32]
	runs    state.Map[matcher.RunID, matcher.RunEntry]

	// loadedAny is true if load has found partial matches, and loadedMore if it has found more than their list.
	loadedAny, loadedMore bool
	firstError
}

const partialMatchesState = "partial matches"

func (s *matchState) declare(r *state.Registry, spec *spec) {
	cells := (*cell.Registry)(r)
	s.bundle = cell.NewBundle(cells)
	s.partials.declare(r, s.bundle).SetDetail(spec.pattern, spec.changedFrom)
	s.held = state.ListIn[matcher.Held](r, "held matches")
	captureType, useType := anycodec.TypeOf[matcher.Capture](), anycodec.TypeOf[int32]()
	s.captures = cell.BundledMapIn[matcher.CaptureID](cells, s.bundle, "captures", captureType, cell.Options{})
	s.uses = cell.BundledMapIn[matcher.RecordID](cells, s.bundle, "record uses", useType, cell.Options{})
	s.matched = state.ValueIn[int64](r, matchedState)
	state.EventTimers(r)
}

// declareCaptured declares the captured records. Snapshots have them after the waiting records.
func (s *matchState) declareCaptured(r *state.Registry, spec *spec) {
	cells, options := (*cell.Registry)(r), cell.Collect(spec.stored.Options())
	s.captured = cell.BundledMapIn[matcher.RecordID](cells, s.bundle, "captured records", spec.stored.Type, options)
}

// declareLarge declares the states that most keys lack. They come last in the entry of a key, so that
// the other states share cache lines.
func (s *matchState) declareLarge(r *state.Registry) {
	s.groups = state.ListIn[matcher.Group](r, "groups")
	s.members = state.MapIn[matcher.Slot, matcher.Member](r, "group members")
	s.passes = state.ValueIn[int32](r, "passes")
	s.runs = state.MapIn[matcher.RunID, matcher.RunEntry](r, "runs")
}

// matchedUntil returns the time up to which the key's records have been matched, or math.MinInt64 if
// no partial match depends on it.
func (s *matchState) matchedUntil() int64 {
	at, found, err := s.matched.Lookup()
	s.check(err)
	if !found {
		return math.MinInt64
	}
	return at
}

// load reads the key's progress into p, whose slices it reuses. It opens the bundle, which store closes.
func (s *matchState) load(p *matcher.Progress) {
	p.Partials = p.Partials[:0]
	p.Held = p.Held[:0]
	p.Groups = p.Groups[:0]
	p.Passes = 0
	s.bundle.Open()
	s.loadedAny = s.matchedUntil() != math.MinInt64
	if s.loadedAny {
		s.check(s.partials.appendTo(&p.Partials))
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

func hasMoreThanPartials(p *matcher.Progress) bool {
	return len(p.Held)+len(p.Groups) > 0 || p.Passes > 0
}

// store writes the key's progress after the records up to a time. It follows load.
func (s *matchState) store(p *matcher.Progress, at int64) {
	s.storeProgress(p, at)
	s.check(s.bundle.Close())
}

func (s *matchState) storeProgress(p *matcher.Progress, at int64) {
	switch {
	case len(p.Partials)+len(p.Groups) > 0:
		s.check(s.matched.Set(at))
	case s.loadedAny:
		s.check(s.matched.Clear())
	default:
		return
	}
	s.check(s.partials.update(p.Partials))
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

// Capture implements matcher.Host.
func (s *matchState) Capture(id matcher.CaptureID) matcher.Capture {
	s.capture = matcher.Capture{}
	s.require(s.captures.Lookup(id, erased.RefTo(&s.capture)))
	return s.capture
}

// HasCapture implements matcher.Host.
func (s *matchState) HasCapture(id matcher.CaptureID) bool {
	found, err := s.captures.Lookup(id, erased.RefTo(&s.capture))
	s.check(err)
	return found
}

// SetCapture implements matcher.Host.
func (s *matchState) SetCapture(id matcher.CaptureID, c matcher.Capture) {
	s.capture = c
	s.check(s.captures.Store(id, erased.RefTo(&s.capture)))
}

// RemoveCapture implements matcher.Host.
func (s *matchState) RemoveCapture(id matcher.CaptureID) { s.check(s.captures.Remove(id)) }

// Run implements matcher.Host.
func (s *matchState) Run(id matcher.RunID) matcher.RunEntry {
	e, found, err := s.runs.Get(id)
	s.require(found, err)
	return e
}

// LookupRun implements matcher.Host.
func (s *matchState) LookupRun(id matcher.RunID) (matcher.RunEntry, bool) {
	e, found, err := s.runs.Get(id)
	s.check(err)
	return e, found
}

// SetRun implements matcher.Host.
func (s *matchState) SetRun(id matcher.RunID, e matcher.RunEntry) { s.check(s.runs.Put(id, e)) }

// RemoveRun implements matcher.Host.
func (s *matchState) RemoveRun(id matcher.RunID) { s.check(s.runs.Remove(id)) }

// Member implements matcher.Host.
func (s *matchState) Member(at matcher.Slot) matcher.Member {
	v, found, err := s.members.Get(at)
	s.require(found, err)
	return v
}

// SetMember implements matcher.Host.
func (s *matchState) SetMember(at matcher.Slot, v matcher.Member) { s.check(s.members.Put(at, v)) }

// RemoveMember implements matcher.Host.
func (s *matchState) RemoveMember(at matcher.Slot) { s.check(s.members.Remove(at)) }

// setUses stores the positive number of uses of a record.
func (s *matchState) setUses(id matcher.RecordID, n int32) {
	s.useCount = n
	s.check(s.uses.Store(id, erased.RefTo(&s.useCount)))
}

// UseRecord implements matcher.Host.
func (s *matchState) UseRecord(id matcher.RecordID) {
	s.require(s.uses.Lookup(id, erased.RefTo(&s.useCount)))
	s.setUses(id, s.useCount+1)
}

// removeUse counts that a use of a record is gone, and reports whether any remain.
func (s *matchState) removeUse(id matcher.RecordID) (used bool) {
	s.useCount = 0
	s.require(s.uses.Lookup(id, erased.RefTo(&s.useCount)))
	n := s.useCount
	if n <= 1 {
		s.check(s.uses.Remove(id))
		return false
	}
	s.setUses(id, n-1)
	return true
}
