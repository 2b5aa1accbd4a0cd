package patterntest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// The model has all records of a key at hand. It lists every sequence of captures by backtracking,
// with the span in which that sequence waits, and applies the skip strategy afterwards.

// TimedEvent is a record with its event time in milliseconds.
type TimedEvent struct {
	Event
	At int64
}

// moment orders the events of a key: the timeouts of a millisecond, and then its records.
type moment int64

const (
	perMilli = 100_000
	never    = moment(math.MaxInt64)
)

// capture has the indexes of a record and of a named step.
type capture struct{ record, step int }

// sequence is a partial match that waits from a moment until another, or a match complete at from.
type sequence struct {
	captures    []capture
	from, until moment
	timesOut    bool
}

func (s sequence) first() int { return s.captures[0].record }

type patternModel struct {
	Pattern
	// named has the steps without the sequences around them.
	named             []Step
	records           []TimedEvent
	partials, matches []sequence
}

func (m *patternModel) momentOf(record int) moment {
	return moment(m.records[record].At*perMilli + int64(record) + 1)
}

// deadline returns the moment at which a limit after a record passes. The limit 0 never does.
func (m *patternModel) deadline(record int, limit int64) moment {
	if limit == 0 {
		return never
	}
	return moment((m.records[record].At + limit) * perMilli)
}

func (m *patternModel) earlier(captures []capture) func(string) []Event {
	return func(step string) (events []Event) {
		for _, c := range captures {
			if m.named[c.step].Name == step {
				events = append(events, m.records[c.record].Event)
			}
		}
		return events
	}
}

func (m *patternModel) satisfies(captures []capture, p *place, record int) bool {
	return p.step().Satisfied(m.records[record].Event, m.earlier(captures))
}

// ends reports whether a record satisfies the Until of a step or of a sequence around it.
func (m *patternModel) ends(captures []capture, p *place, record int) bool {
	for ; p != nil; p = p.outer {
		if s := p.step(); s.Until.Has(m.records[record].Event) && len(m.earlier(captures)(s.Name)) >= s.UntilAfter {
			return true
		}
	}
	return false
}

// hasEnded reports whether a record after the captures, up to the given one, ends a step.
func (m *patternModel) hasEnded(captures []capture, p *place, record int) bool {
	from := record
	if len(captures) > 0 {
		from = captures[len(captures)-1].record + 1
	}
	for k := from; k <= record; k++ {
		if m.ends(captures, p, k) {
			return true
		}
	}
	return false
}

// reserved reports whether one of some steps is greedy, and keeps a record from the steps after it.
func (m *patternModel) reserved(captures []capture, record int, steps ...*place) bool {
	return slices.ContainsFunc(steps, func(p *place) bool {
		s := p.step()
		return s.Greedy && s.Varies() && m.satisfies(captures, p, record) && !m.hasEnded(captures, p, record)
	})
}

// extend returns the captures with a further record of a step.
func (m *patternModel) extend(captures []capture, p *place, record int) []capture {
	step := slices.IndexFunc(m.named, func(s Step) bool { return s.Name == p.step().Name })
	return append(slices.Clip(captures), capture{record, step})
}

// explore lists all that follows from a sequence of captures, of which the last count belong to the step at a place. If
// doomed is true, the last record is forbidden, and the sequence counts only if it is a match already.
func (m *patternModel) explore(captures []capture, at *place, count int, doomed bool) {
	last, s := captures[len(captures)-1].record, at.step()
	var next successors
	next.leave(at, nil, nil)
	needsNext := slices.ContainsFunc(next.negated, func(p *place) bool { return p.step().Link == "NotNext" })
	self := sequence{captures: captures, from: m.momentOf(last)}
	var later []target
	for _, t := range next.targets {
		switch {
		case count < s.Min:
		case t.isEnd() && !t.byTimeout() && !needsNext:
			m.matches = append(m.matches, self)
		default:
			later = append(later, t)
		}
	}
	if doomed {
		return
	}
	targets := slices.Clip(later)
	if s.canRepeat(count) {
		targets = append(targets, target{place: at, link: innerLink(s), repeats: true})
	}
	deadlineOf := func(t target) moment {
		return min(m.deadline(captures[0].record, m.Within), m.deadline(last, cmp.Or(t.place, t.negated).limit()))
	}
	forbids := func(link string, record int) bool {
		return slices.ContainsFunc(next.negated, func(p *place) bool {
			return p.step().Link == link && m.satisfies(captures, p, record)
		})
	}
	timeout := moment(math.MinInt64)
	for _, t := range targets {
		deadline := deadlineOf(t)
		stop, k := deadline, last+1
		for ; k < len(m.records) && m.momentOf(k) < deadline && stop == deadline; k++ {
			repeats := m.reserved(captures, k, at)
			hasLater := slices.ContainsFunc(later, func(t target) bool { return m.momentOf(k) < deadlineOf(t) })
			wrongNext := k == last+1 && hasLater && !repeats && forbids("NotNext", k)
			forbidden := wrongNext || forbids("NotFollowedBy", k)
			waits := false
			switch {
			case t.repeats:
				if !m.ends(captures, at, k) {
					waits = m.offer(captures, t, count+1, k, forbidden)
				}
			case repeats || wrongNext || m.reserved(captures, k, t.passed...):
			case !t.isEnd():
				if !m.ends(captures, t.outer, k) {
					waits = m.offer(captures, t, 1, k, forbidden)
				}
			case t.byTimeout():
				waits = true
			case !forbidden:
				m.matches = append(m.matches, sequence{captures: captures, from: m.momentOf(k)})
			}
			if forbidden || !waits {
				stop = m.momentOf(k)
			}
		}
		self.until = max(self.until, stop)
		if stop != deadline || stop == never {
			continue
		}
		if t.byTimeout() && (!needsNext || k > last+1) {
			m.matches = append(m.matches, sequence{captures: captures, from: deadline})
		} else {
			timeout = max(timeout, deadline)
		}
	}
	self.timesOut = timeout == self.until
	m.partials = append(m.partials, self)
}

// offer explores the capture of a record as the count-th of a target, if that is possible. It reports whether the
// target can also capture a later record instead.
func (m *patternModel) offer(captures []capture, t target, count, record int, doomed bool) (waits bool) {
	satisfied := m.satisfies(captures, t.place, record)
	if satisfied && !m.ends(captures, t.place, record) {
		m.explore(m.extend(captures, t.place, record), t.place, count, doomed)
	}
	return t.link == "FollowedByAny" || (t.link == "FollowedBy" && !satisfied)
}

// compareMatches orders matches by first record, by completion, and then by the first capture in which
// they differ. A match comes after its extensions.
func compareMatches(a, b sequence) int {
	padded := func(s sequence) []capture { return append(slices.Clip(s.captures), capture{record: math.MaxInt}) }
	return cmp.Or(cmp.Compare(a.first(), b.first()), cmp.Compare(a.from, b.from),
		slices.CompareFunc(padded(a), padded(b), func(a, b capture) int {
			return cmp.Or(cmp.Compare(a.record, b.record), cmp.Compare(a.step, b.step))
		}))
}

func (m *patternModel) text(s sequence, at int64) string {
	var parts []string
	for _, c := range s.captures {
		parts = append(parts, fmt.Sprint(m.named[c.step].Name, m.records[c.record].ID))
	}
	return fmt.Sprintf("%s @%d", strings.Join(parts, " "), at)
}

// resume returns the first record with which a match after s may begin.
func (m *patternModel) resume(s sequence) int {
	named := slices.DeleteFunc(slices.Clone(s.captures), func(c capture) bool {
		return m.named[c.step].Name != m.SkipTo
	})
	switch {
	case m.Skip == "SkipToNext":
		return s.first() + 1
	case m.Skip == "SkipPastLast":
		return s.captures[len(s.captures)-1].record + 1
	case m.Skip == "SkipToFirst" && len(named) > 0:
		return named[0].record
	case m.Skip == "SkipToLast" && len(named) > 0:
		return named[len(named)-1].record
	}
	return 0
}

// Compare is the order in which the records of a key are matched, if they are sorted stably.
func (p Pattern) Compare(a, b TimedEvent) int {
	if p.BreakTies && a.At == b.At {
		return CompareEvents(a.Event, b.Event)
	}
	return cmp.Compare(a.At, b.At)
}

// ExpectedMatches returns the results for the records of a key that are not late, in order of arrival.
// watermark is the last before the end of the input.
func ExpectedMatches(p Pattern, records []TimedEvent, watermark int64) (matches, timedOut []string) {
	m := &patternModel{Pattern: p, records: records}
	m.named = slices.DeleteFunc(p.AllSteps(), func(s Step) bool { return s.Sequence != nil })
	slices.SortStableFunc(records, p.Compare)
	moments := []moment{never}
	var first successors
	first.enter(&place{steps: p.Steps}, "Begin", nil)
	for k := range records {
		for _, t := range first.targets {
			if !m.reserved(nil, k, t.passed...) {
				m.offer(nil, t, 1, k, false)
			}
		}
	}
	for _, s := range slices.Concat(m.partials, m.matches) {
		moments = append(moments, s.from, s.until)
	}
	slices.Sort(moments)
	slices.SortFunc(m.matches, compareMatches)
	resume := 0
	for _, now := range slices.Compact(moments) {
		oldest := math.MaxInt
		for _, s := range m.partials {
			if s.timesOut && s.until == now && s.first() >= resume {
				timedOut = append(timedOut, m.text(s, int64(now/perMilli)))
			}
		}
		m.matches = slices.DeleteFunc(m.matches, func(match sequence) bool {
			if match.from > now || match.first() < resume || match.first() > oldest {
				return false
			}
			if p.Skip != "" && slices.ContainsFunc(m.partials, func(s sequence) bool {
				return s.from <= now && now < s.until && resume <= s.first() && s.first() < match.first()
			}) {
				oldest = match.first()
				return false
			}
			at := int64(now / perMilli)
			if now == never {
				at = max(watermark+1, records[match.captures[len(match.captures)-1].record].At)
			}
			matches, resume = append(matches, m.text(match, at)), max(resume, m.resume(match))
			return true
		})
	}
	return matches, timedOut
}
