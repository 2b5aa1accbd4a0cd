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
			if m.Steps[c.step].Name == step {
				events = append(events, m.records[c.record].Event)
			}
		}
		return events
	}
}

func (m *patternModel) satisfies(captures []capture, step, record int) bool {
	return m.Steps[step].Satisfied(m.records[record].Event, m.earlier(captures))
}

func (m *patternModel) ends(captures []capture, step, record int) bool {
	s := m.Steps[step]
	return s.Until.Has(m.records[record].Event) && len(m.earlier(captures)(s.Name)) >= s.UntilAfter
}

// hasEnded reports whether a record after the captures, up to the given one, ends a step.
func (m *patternModel) hasEnded(captures []capture, step, record int) bool {
	from := record
	if len(captures) > 0 {
		from = captures[len(captures)-1].record + 1
	}
	for k := from; k <= record; k++ {
		if m.ends(captures, step, k) {
			return true
		}
	}
	return false
}

// reserved reports whether a greedy step in [from, to) keeps a record from the steps after it.
func (m *patternModel) reserved(captures []capture, from, to, record int) bool {
	for g := from; g < to; g++ {
		if s := m.Steps[g]; s.Greedy && s.Varies() && m.satisfies(captures, g, record) && !m.hasEnded(captures, g, record) {
			return true
		}
	}
	return false
}

// following returns the negated steps after a step, and the steps that can capture next. The index
// len(m.Steps) is the end of the pattern.
func (m *patternModel) following(step int) (negated, targets []int) {
	for j := step + 1; j < len(m.Steps); j++ {
		if m.Steps[j].Negated() {
			negated = append(negated, j)
		} else {
			targets = append(targets, j)
			if !m.Steps[j].Optional {
				return negated, targets
			}
		}
	}
	return negated, append(targets, len(m.Steps))
}

// explore lists all that follows from a sequence of captures. If doomed is true, the last record is
// forbidden, and the sequence counts only if it is a match already.
func (m *patternModel) explore(captures []capture, doomed bool) {
	last := captures[len(captures)-1]
	s, end := m.Steps[last.step], len(m.Steps)
	count := len(m.earlier(captures)(s.Name))
	negated, targets := m.following(last.step)
	byTimeout := targets[0] == end && m.Steps[end-1].Link == "NotFollowedBy"
	needsNext := len(negated) > 0 && m.Steps[negated[0]].Link == "NotNext"
	self := sequence{captures: captures, from: m.momentOf(last.record)}
	if count < s.Min {
		targets = nil
	} else if n := len(targets) - 1; targets[n] == end && !byTimeout && !needsNext {
		m.matches, targets = append(m.matches, self), targets[:n]
	}
	later := slices.Clip(targets)
	if s.Min > 0 && (s.Max == 0 || count < s.Max) {
		targets = append(targets, last.step)
	}
	if doomed {
		return
	}
	deadlineOf := func(target int) moment {
		var limit int64
		if target < end || m.Steps[end-1].Negated() {
			limit = m.Steps[min(target, end-1)].Within
		}
		return min(m.deadline(captures[0].record, m.Within), m.deadline(last.record, limit))
	}
	timeout := moment(math.MinInt64)
	forbids := func(link string, record int) bool {
		return slices.ContainsFunc(negated, func(j int) bool { return m.Steps[j].Link == link && m.satisfies(captures, j, record) })
	}
	for _, target := range targets {
		deadline := deadlineOf(target)
		stop, ended, k := deadline, false, last.record+1
		for ; k < len(m.records) && m.momentOf(k) < deadline && stop == deadline; k++ {
			ended = ended || m.ends(captures, last.step, k)
			repeats := !ended && m.reserved(captures, last.step, last.step+1, k)
			hasLater := slices.ContainsFunc(later, func(target int) bool { return m.momentOf(k) < deadlineOf(target) })
			wrongNext := k == last.record+1 && hasLater && !repeats && forbids("NotNext", k)
			forbidden := wrongNext || forbids("NotFollowedBy", k)
			waits := false
			switch {
			case target == last.step:
				takes := !ended && m.satisfies(captures, target, k)
				if takes {
					m.explore(append(slices.Clip(captures), capture{k, target}), forbidden)
				}
				waits = !ended && (s.Inner == "Combinations" || s.Inner == "" && !takes)
			case repeats || wrongNext || m.reserved(captures, last.step+1, target, k):
			case target < end:
				satisfied := m.satisfies(captures, target, k)
				if satisfied && !m.ends(captures, target, k) {
					m.explore(append(slices.Clip(captures), capture{k, target}), forbidden)
				}
				waits = m.Steps[target].Link == "FollowedByAny" || m.Steps[target].Link == "FollowedBy" && !satisfied
			case byTimeout:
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
		if target == end && byTimeout && (!needsNext || k > last.record+1) {
			m.matches = append(m.matches, sequence{captures: captures, from: deadline})
		} else {
			timeout = max(timeout, deadline)
		}
	}
	self.timesOut = timeout == self.until
	m.partials = append(m.partials, self)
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
		parts = append(parts, fmt.Sprint(m.Steps[c.step].Name, m.records[c.record].ID))
	}
	return fmt.Sprintf("%s @%d", strings.Join(parts, " "), at)
}

// resume returns the first record with which a match after s may begin.
func (m *patternModel) resume(s sequence) int {
	named := slices.DeleteFunc(slices.Clone(s.captures), func(c capture) bool { return m.Steps[c.step].Name != m.SkipTo })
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
	slices.SortStableFunc(records, p.Compare)
	moments := []moment{never}
	_, first := m.following(-1)
	for k := range records {
		for _, step := range first {
			if m.satisfies(nil, step, k) && !m.ends(nil, step, k) && !m.reserved(nil, 0, step, k) {
				m.explore([]capture{{k, step}}, false)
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
