// Package patterntest generates random patterns for the tests that compare stream.Match with a model and
// with Apache Flink. A pattern is plain data, so that each of them can interpret it.
package patterntest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/pattern"
)

// Kinds is the number of kinds of records.
const Kinds = 4

// Event is a record. Kind is below Kinds.
type Event struct{ Key, ID, Kind, Value int }

// KindSet has bit k set if it contains the kind k.
type KindSet int

// Has reports whether the set contains the kind of e.
func (s KindSet) Has(e Event) bool { return s>>e.Kind&1 != 0 }

// Step describes a step. Link and Inner are names of methods of pattern.Pattern.
type Step struct {
	Name, Link string
	Is         KindSet
	// If Rises is the name of a step, a record's value must be at least that of the step's last record.
	// If Sums is, the values of that step and of the record must add up to less than SumLimit.
	Rises, Sums string
	// Min is 0 if the step is not repeated. Max is 0 if it has no upper bound.
	Min, Max         int
	Inner            string
	Optional, Greedy bool
	// A record of Until ends the repetition, once the step has UntilAfter records.
	Until      KindSet
	UntilAfter int
	// Within is the argument of StepWithin in milliseconds, or 0.
	Within int64
	// Sequence has the steps of a sequence, of which the first has the link "Begin". Name is then that of the first
	// step, whose records UntilAfter counts.
	Sequence []Step
}

// SumLimit is the bound of Step.Sums.
const SumLimit = 12

// Negated reports whether the step forbids records.
func (s Step) Negated() bool { return strings.HasPrefix(s.Link, "Not") }

// Varies reports whether the step is repeated a variable number of times.
func (s Step) Varies() bool { return s.Min != s.Max }

// Satisfied reports whether e satisfies the step's conditions, given the earlier captures of each step.
func (s Step) Satisfied(e Event, earlier func(step string) []Event) bool {
	if !s.Is.Has(e) {
		return false
	}
	if s.Rises != "" {
		if all := earlier(s.Rises); len(all) > 0 && e.Value < all[len(all)-1].Value {
			return false
		}
	}
	if s.Sums == "" {
		return true
	}
	sum := e.Value
	for _, c := range earlier(s.Sums) {
		sum += c.Value
	}
	return sum < SumLimit
}

// Pattern describes a pattern. Within is in milliseconds, and Skip is the name of a method.
type Pattern struct {
	Steps        []Step
	Within       int64
	Skip, SkipTo string
	// If BreakTies is true, CompareEvents orders the records with equal times.
	BreakTies bool
}

// TimesOut reports whether the pattern or one of its steps has a time limit.
func (p Pattern) TimesOut() bool {
	return p.Within > 0 || p.Has(func(s Step) bool { return s.Within > 0 })
}

// Explodes reports whether the number of partial matches can grow exponentially.
func (p Pattern) Explodes() bool {
	return p.Has(func(s Step) bool {
		isUnboundedSequence := s.Sequence != nil && s.Min > 0 && s.Max == 0
		return s.Inner == "Combinations" || isUnboundedSequence
	})
}

// Has reports whether any step or sequence satisfies is.
func (p Pattern) Has(is func(Step) bool) bool { return slices.ContainsFunc(p.AllSteps(), is) }

// AllSteps returns the steps at all depths, each sequence before its steps.
func (p Pattern) AllSteps() (all []Step) {
	for _, s := range p.Steps {
		all = append(all, s)
		all = append(all, Pattern{Steps: s.Sequence}.AllSteps()...)
	}
	return all
}

// CompareEvents orders records by kind. It leaves many ties to the order of arrival.
func CompareEvents(a, b Event) int { return a.Kind - b.Kind }

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomKinds(r *rand.Rand) KindSet {
	return 1<<r.IntN(Kinds) | pick[KindSet](r, 0, 1)<<r.IntN(Kinds)
}

// Random returns a valid pattern of one to five steps, which may form sequences.
func Random(r *rand.Rand) Pattern {
	var p Pattern
	var positive []string
	required := false
	for i := range pick(r, 1, 2, 2, 3, 3, 3, 4, 4, 5) {
		s := Step{Name: string(rune('a' + i)), Link: "Begin", Is: randomKinds(r)}
		if i > 0 {
			s.Link = pick(r, "Next", "FollowedBy", "FollowedBy", "FollowedBy", "FollowedByAny", "NotNext", "NotFollowedBy")
			if before := p.Steps[i-1]; s.Negated() && before.Optional || s.Link == "NotNext" && before.Link == "NotFollowedBy" {
				s.Link = "FollowedBy"
			}
		}
		if !s.Negated() {
			positive = append(positive, s.Name)
			randomRepetition(r, &s)
			required = required || !s.Optional
		}
		switch r.IntN(8) {
		case 0:
			s.Rises = pick(r, positive...)
		case 1:
			s.Sums = pick(r, positive...)
		}
		p.Steps = append(p.Steps, s)
	}
	if !required {
		p.Steps[r.IntN(len(p.Steps))].Optional = false
	}
	if r.IntN(3) == 0 {
		randomLimits(r, p.Steps)
	}
	last := p.Steps[len(p.Steps)-1]
	if needsLimit := last.Link == "NotFollowedBy" && last.Within == 0; needsLimit || r.IntN(3) > 0 {
		p.Within = 2 + r.Int64N(20)
	}
	if r.IntN(2) == 0 {
		p.Skip = pick(r, "SkipToNext", "SkipPastLast", "SkipToFirst", "SkipToLast")
		if p.Skip == "SkipToFirst" || p.Skip == "SkipToLast" {
			p.SkipTo = pick(r, positive...)
		}
	}
	p.BreakTies = r.IntN(4) == 0
	for range pick(r, 0, 0, 0, 1, 1, 2, 3) {
		nested := p
		nested.Steps = withSequence(r, p.Steps)
		if _, errs := matcher.Compile(matcher.Builder(nested.Build())); len(errs) == 0 {
			p = nested
		}
	}
	if program, _ := matcher.Compile(matcher.Builder(p.Build())); program != nil && program.Mistakes != nil {
		lastOf(p.Steps).Greedy = false // A job refuses it there.
	}
	return p
}

// lastOf returns the last step that is no sequence.
func lastOf(steps []Step) *Step {
	last := &steps[len(steps)-1]
	if last.Sequence != nil {
		return lastOf(last.Sequence)
	}
	return last
}

// withSequence returns a copy of steps in which some, at any depth, have become a sequence. It may be invalid.
func withSequence(r *rand.Rand, steps []Step) []Step {
	steps = slices.Clone(steps)
	from := r.IntN(len(steps))
	first := &steps[from]
	if first.Sequence != nil && r.IntN(2) == 0 {
		first.Sequence = withSequence(r, first.Sequence)
		return steps
	}
	if first.Negated() {
		return steps
	}
	to := min(from+pick(r, 1, 2, 2, 3), len(steps))
	s := Step{Name: first.Name, Link: first.Link, Sequence: slices.Clone(steps[from:to])}
	s.Sequence[0].Link = "Begin"
	randomRepetition(r, &s)
	if s.Min == 0 { // A sequence is repeated more often than a step.
		randomRepetition(r, &s)
	}
	s.Greedy = false
	if r.IntN(8) == 0 {
		s.Within = 1 + r.Int64N(8)
	}
	return slices.Replace(steps, from, to, s)
}

// randomLimits gives a time limit to about half of the steps that can have one.
func randomLimits(r *rand.Rand, steps []Step) {
	for i := range steps {
		s := &steps[i]
		hasPrevious, isLast := i > 0 || s.Min > 0, i == len(steps)-1
		if hasPrevious && (isLast || !s.Negated()) && r.IntN(2) == 0 {
			s.Within = 1 + r.Int64N(8)
		}
	}
}

func randomRepetition(r *rand.Rand, s *Step) {
	s.Optional = r.IntN(5) == 0
	if r.IntN(5) < 3 {
		return
	}
	s.Min = pick(r, 1, 1, 2, 2, 3)
	s.Max = pick(r, 0, 0, max(s.Min, 2), s.Min+1+r.IntN(2))
	s.Inner = pick(r, "", "", "", "Consecutive", "Consecutive", "Combinations")
	s.Greedy = s.Inner != "Combinations" && r.IntN(3) == 0
	if s.Max == 0 && r.IntN(3) == 0 || r.IntN(12) == 0 {
		s.Until, s.UntilAfter = 1<<r.IntN(Kinds), pick(r, 0, 0, 2)
	}
}

// Build returns the pattern that p describes.
func (p Pattern) Build() pattern.Pattern[Event] { return BuildFor(p, func(e Event) Event { return e }) }

// BuildFor is Build for records of another type, whose conditions see the result of event.
func BuildFor[T any](p Pattern, event func(T) Event) pattern.Pattern[T] {
	b := buildSteps(p.Steps, event)
	if p.Within > 0 {
		b = b.Within(time.Duration(p.Within) * time.Millisecond)
	}
	if p.BreakTies {
		b = b.BreakTies(func(x, y T) int { return CompareEvents(event(x), event(y)) })
	}
	switch p.Skip {
	case "SkipToNext":
		return b.SkipToNext()
	case "SkipPastLast":
		return b.SkipPastLast()
	case "SkipToFirst":
		return b.SkipToFirst(p.SkipTo)
	case "SkipToLast":
		return b.SkipToLast(p.SkipTo)
	}
	return b
}

func buildSteps[T any](steps []Step, event func(T) Event) (b pattern.Pattern[T]) {
	for _, s := range steps {
		if s.Sequence != nil {
			add := map[string]func(pattern.Pattern[T]) pattern.Pattern[T]{
				"Begin": pattern.BeginSequence[T], "Next": b.NextSequence, "FollowedBy": b.FollowedBySequence,
				"FollowedByAny": b.FollowedByAnySequence,
			}[s.Link]
			b = add(buildSteps(s.Sequence, event))
		} else {
			add := map[string]func(string, func(T) bool) pattern.Pattern[T]{
				"Begin": pattern.Begin[T], "Next": b.Next, "FollowedBy": b.FollowedBy, "FollowedByAny": b.FollowedByAny,
				"NotNext": b.NotNext, "NotFollowedBy": b.NotFollowedBy,
			}[s.Link]
			b = add(s.Name, func(v T) bool { return s.Is.Has(event(v)) })
		}
		b = refine(s, b, event)
	}
	return b
}

func refine[T any](s Step, b pattern.Pattern[T], event func(T) Event) pattern.Pattern[T] {
	if s.Rises != "" || s.Sums != "" {
		b = b.Where(func(v T, earlier pattern.Captures[T]) bool {
			return s.Satisfied(event(v), func(step string) (events []Event) {
				for _, captured := range earlier.All(step) {
					events = append(events, event(captured))
				}
				return events
			})
		})
	}
	if s.Max > 0 {
		b = b.Between(s.Min, s.Max)
	} else if s.Min > 0 {
		b = b.AtLeast(s.Min)
	}
	if s.Optional {
		b = b.Optional()
	}
	switch s.Inner {
	case "Consecutive":
		b = b.Consecutive()
	case "Combinations":
		b = b.Combinations()
	}
	if s.Greedy {
		b = b.Greedy()
	}
	if s.Within > 0 {
		b = b.StepWithin(time.Duration(s.Within) * time.Millisecond)
	}
	if s.UntilAfter > 0 {
		b = b.UntilWhere(func(v T, earlier pattern.Captures[T]) bool {
			return s.Until.Has(event(v)) && earlier.Count(s.Name) >= s.UntilAfter
		})
	} else if s.Until != 0 {
		b = b.Until(func(v T) bool { return s.Until.Has(event(v)) })
	}
	return b
}

// Text describes a match by the step and the id of each record, as in "a1 a4 b5".
func Text(m pattern.Match[Event]) string {
	parts := make([]string, len(m.Records))
	for i, r := range m.Records {
		parts[i] = fmt.Sprint(r.Step, r.Value.ID)
	}
	return strings.Join(parts, " ")
}
