package matcher

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Link is the relation between a step and the record that was captured before it.
type Link uint8

// The values of Link.
const (
	// Next accepts only the record that follows directly.
	Next Link = iota
	// FollowedBy accepts the first record that satisfies the condition.
	FollowedBy
	// FollowedByAny accepts each record that satisfies the condition, in a match of its own.
	FollowedByAny
	// NotNext forbids the record that follows directly.
	NotNext
	// NotFollowedBy forbids all records up to the next capture.
	NotFollowedBy
)

func (l Link) String() string {
	return [...]string{"Next", "FollowedBy", "FollowedByAny", "NotNext", "NotFollowedBy"}[l]
}

func (l Link) negated() bool { return l >= NotNext }

// Unbounded is the Max of a step that repeats without a limit.
const Unbounded = 1<<31 - 1

// Step is one step of a pattern.
type Step struct {
	Name string
	Link Link
	// The step captures Min to Max records, or none if it is Optional. Min is at least 1.
	Min, Max int
	Optional bool
	// Repeated is true if a repetition was given, even that of one record.
	Repeated bool
	// Inner is the link between the records of a repetition.
	Inner  Link
	Greedy bool
	// Within limits the time from the previous record of the match to each record of the step. It is 0 without a limit.
	Within time.Duration
	// The conditions are functions that only the Host calls. Is and Until take a record. Where and
	// UntilWhere also take the earlier captures. A record must satisfy Is and all of Where.
	Is, Until, UntilWhere any
	Where                 []any
	// Sequence has the steps of a sequence, which has no Name, Is or Where of its own. It is nil in a Program.
	Sequence []Step

	// Only the steps of a Program have the following fields; see unroll.go.

	// copies is the set of the steps with this name.
	copies uint64
	// floor is the first step of the outermost sequence around the step, or else the step itself. No capture of an
	// earlier step follows a capture of this one.
	floor int
	// stops and stopsWhere hold the Until and UntilWhere of the sequences around the step.
	stops, stopsWhere []any
}

// label names a step or a sequence in errors.
func (s *Step) label() string {
	if s.Sequence == nil {
		return fmt.Sprintf("step %q", s.Name)
	}
	for s.Sequence != nil {
		s = &s.Sequence[0]
	}
	return fmt.Sprintf("sequence that begins with %q", s.Name)
}

// SkipKind selects the partial matches that a match discards.
type SkipKind uint8

// The values of SkipKind.
const (
	NoSkip SkipKind = iota
	SkipToNext
	SkipPastLast
	SkipToFirst
	SkipToLast
)

func (k SkipKind) String() string {
	return [...]string{"NoSkip", "SkipToNext", "SkipPastLast", "SkipToFirst", "SkipToLast"}[k]
}

// Builder describes a pattern. Its methods return changed copies and record mistakes for Compile.
type Builder struct {
	steps  []Step
	within time.Duration
	skip   SkipKind
	skipTo string
	// compare is the function that orders records with equal times, or nil.
	compare any
	errs    []error
}

func (b Builder) failf(format string, args ...any) Builder {
	b.errs = append(slices.Clip(b.errs), fmt.Errorf(format, args...))
	return b
}

// Add appends a step. isNil is true if its condition is a nil function.
func (b Builder) Add(link Link, name string, is any, isNil bool) Builder {
	if len(b.steps) == 0 {
		b = b.failf("step %q: a pattern starts with pattern.Begin", name)
	}
	return b.add(link, name, is, isNil)
}

// Begin returns a pattern with one step.
func Begin(name string, is any, isNil bool) Builder { return Builder{}.add(Next, name, is, isNil) }

func (b Builder) add(link Link, name string, is any, isNil bool) Builder {
	if isNil {
		b = b.failf("step %q: the condition is nil; pattern.Any accepts every record", name)
	}
	b.steps = append(slices.Clip(b.steps), Step{Name: name, Link: link, Min: 1, Max: 1, Inner: FollowedBy, Is: is})
	return b
}

// AddSequence appends the steps of inner as one step.
func (b Builder) AddSequence(link Link, inner Builder) Builder {
	if len(b.steps) == 0 {
		b = b.failf("%vSequence: a pattern starts with pattern.Begin", link)
	}
	return b.addSequence(link, inner)
}

// BeginSequence returns a pattern whose only step is the sequence of the steps of inner.
func BeginSequence(inner Builder) Builder { return Builder{}.addSequence(Next, inner) }

func (b Builder) addSequence(link Link, inner Builder) Builder {
	b.errs = slices.Concat(b.errs, inner.errs)
	if len(inner.steps) == 0 {
		return b.failf("a sequence has no steps; create it with pattern.Begin")
	}
	s := Step{Link: link, Min: 1, Max: 1, Inner: FollowedBy, Sequence: inner.steps}
	if inner.within != 0 || inner.skip != NoSkip || inner.compare != nil {
		b = b.failf("%s: Within, BreakTies and skip strategies apply to a whole pattern; "+
			"call them on the outermost one", s.label())
	}
	b.steps = append(slices.Clip(b.steps), s)
	return b
}

// change applies f to a copy of the last step. method names the caller in errors.
func (b Builder) change(method string, f func(s *Step) error) Builder {
	if len(b.steps) == 0 {
		return b.failf("%s: a pattern starts with pattern.Begin", method)
	}
	b.steps = slices.Clone(b.steps)
	s := &b.steps[len(b.steps)-1]
	if err := f(s); err != nil {
		return b.failf("%s: %s: %w", s.label(), method, err)
	}
	return b
}

var (
	errNegated     = errors.New("a negated step captures no record, so it cannot be optional or repeated")
	errNotRepeated = errors.New("the step is not repeated; call Times, Between, AtLeast or OneOrMore first")
	errNil         = errors.New("the condition is nil")
	errLimit       = errors.New("the duration must be a positive number of whole milliseconds")
)

// Where adds a condition to the last step.
func (b Builder) Where(where any, isNil bool) Builder {
	return b.change("Where", func(s *Step) error {
		switch {
		case isNil:
			return errNil
		case s.Sequence != nil:
			return errors.New("a sequence has no condition of its own; give it to one of its steps")
		}
		s.Where = append(slices.Clip(s.Where), where)
		return nil
	})
}

// Optional makes the last step optional.
func (b Builder) Optional() Builder {
	return b.change("Optional", func(s *Step) error {
		if s.Link.negated() {
			return errNegated
		}
		s.Optional = true
		return nil
	})
}

// Repeat makes the last step capture least to most records.
func (b Builder) Repeat(method string, least, most int) Builder {
	return b.change(method, func(s *Step) error {
		switch {
		case s.Link.negated():
			return errNegated
		case s.Repeated:
			return errors.New("the step is already repeated")
		case least < 0 || most < 1 || most > Unbounded:
			return fmt.Errorf("the count is out of range: the lower bound must be at least 0, and the upper bound 1 to %d", Unbounded)
		case least > most:
			return errors.New("the lower bound is above the upper bound")
		}
		s.Repeated = true
		s.Min = max(least, 1)
		s.Max = most
		s.Optional = s.Optional || least == 0
		return nil
	})
}

// Inner sets the link between the records of the last step.
func (b Builder) Inner(method string, link Link) Builder {
	return b.change(method, func(s *Step) error {
		switch {
		case !s.Repeated:
			return errNotRepeated
		case s.Inner != FollowedBy && s.Inner != link:
			return errors.New("a step cannot have both Consecutive and Combinations")
		}
		s.Inner = link
		return nil
	})
}

// Greedy makes the last step greedy.
func (b Builder) Greedy() Builder {
	return b.change("Greedy", func(s *Step) error {
		switch {
		case s.Sequence != nil:
			return errors.New("a sequence cannot be greedy; a skip strategy can discard its shorter repetitions")
		case !s.Repeated:
			return errNotRepeated
		}
		s.Greedy = true
		return nil
	})
}

// Until sets the condition that ends the repetition of the last step. One of until and untilWhere
// is nil.
func (b Builder) Until(method string, until, untilWhere any, isNil bool) Builder {
	return b.change(method, func(s *Step) error {
		switch {
		case !s.Repeated:
			return errNotRepeated
		case isNil:
			return errNil
		case s.hasUntil():
			return errors.New("the step already has a condition that ends it")
		}
		s.Until, s.UntilWhere = until, untilWhere
		return nil
	})
}

func (s *Step) hasUntil() bool { return s.Until != nil || s.UntilWhere != nil }

// canStop reports whether a sequence around the step has Until or UntilWhere.
func (s *Step) canStop() bool { return len(s.stops)+len(s.stopsWhere) > 0 }

// reserves reports whether the step is greedy and has a choice of how many records to capture.
func (s *Step) reserves() bool { return s.Greedy && s.Min < s.Max }

// readsCaptures reports whether a condition of the step can differ between partial matches.
func (s *Step) readsCaptures() bool { return len(s.Where)+len(s.stopsWhere) > 0 || s.UntilWhere != nil }

func isLimit(d time.Duration) bool { return d > 0 && d%time.Millisecond == 0 }

// StepWithin sets the time limit of the last step.
func (b Builder) StepWithin(d time.Duration) Builder {
	return b.change(fmt.Sprintf("StepWithin(%v)", d), func(s *Step) error {
		switch {
		case !isLimit(d):
			return errLimit
		case s.Within != 0:
			return fmt.Errorf("the step already has StepWithin(%v)", s.Within)
		}
		s.Within = d
		return nil
	})
}

// Within sets the time limit of the pattern.
func (b Builder) Within(d time.Duration) Builder {
	switch {
	case !isLimit(d):
		return b.failf("Within(%v): %w", d, errLimit)
	case b.within != 0:
		return b.failf("Within(%v): the pattern already has Within(%v), which applies to all its steps", d, b.within)
	}
	b.within = d
	return b
}

// Skip sets the skip strategy. step is used by SkipToFirst and SkipToLast.
func (b Builder) Skip(kind SkipKind, step string) Builder {
	if b.skip != NoSkip {
		return b.failf("%v: the pattern already has the skip strategy %v", kind, b.skip)
	}
	b.skip, b.skipTo = kind, step
	return b
}

// BreakTies sets the function that orders records with equal times. isNil is true if it is a nil function.
func (b Builder) BreakTies(compare any, isNil bool) Builder {
	switch {
	case isNil:
		return b.failf("BreakTies: the function is nil")
	case b.compare != nil:
		return b.failf("BreakTies: the pattern already has such a function; combine both with cmp.Or")
	}
	b.compare = compare
	return b
}
