package pattern

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/operator/patterns/matcher"
)

// Pattern is a pattern of records of type T. It is immutable: each method returns a new pattern, so
// one pattern can be the beginning of several others. A mistake in a pattern is a build error of the
// stream.Match that uses it.
type Pattern[T any] matcher.Builder

// Begin returns a pattern whose first step captures a record that satisfies is. Each step needs a
// name of its own. A pattern has at most 63 steps.
func Begin[T any](name string, is func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Begin(name, is, is == nil))
}

// Any is the condition that every record satisfies.
func Any[T any](T) bool { return true }

// Next adds a step that captures the key's very next record, which must satisfy is.
func (p Pattern[T]) Next(name string, is func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Add(matcher.Next, name, is, is == nil))
}

// FollowedBy adds a step that captures the first later record that satisfies is.
func (p Pattern[T]) FollowedBy(name string, is func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Add(matcher.FollowedBy, name, is, is == nil))
}

// FollowedByAny adds a step that captures each later record that satisfies is, in a match of its
// own.
func (p Pattern[T]) FollowedByAny(name string, is func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Add(matcher.FollowedByAny, name, is, is == nil))
}

// NotNext requires that the key has a next record, and that it does not satisfy is. The following
// step may capture that record. NotNext cannot follow an optional step or a NotFollowedBy.
func (p Pattern[T]) NotNext(name string, is func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Add(matcher.NotNext, name, is, is == nil))
}

// NotFollowedBy requires that no record satisfies is, from the first record of the preceding step
// until the following step captures a record. It cannot follow an optional step. As the last step it
// needs StepWithin or Within, and the match is complete when the first of these limits has passed.
func (p Pattern[T]) NotFollowedBy(name string, is func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Add(matcher.NotFollowedBy, name, is, is == nil))
}

// Where adds a condition to the last step that also sees the records captured so far, without v. A
// record must satisfy all conditions of the step. Where is called only for records that satisfy the
// step's own condition. It may be called several times for one partial match, or only once for all
// that agree in what it reads.
func (p Pattern[T]) Where(is func(v T, earlier Captures[T]) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Where(is, is == nil))
}

// Optional lets a match leave out the last step. At least one step must be required.
func (p Pattern[T]) Optional() Pattern[T] { return Pattern[T](matcher.Builder(p).Optional()) }

// Times makes the last step capture exactly n records, where n is at least 1. Between the records of
// a repeated step, records that do not satisfy its conditions are ignored; see Consecutive and
// Combinations.
func (p Pattern[T]) Times(n int) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Repeat(fmt.Sprintf("Times(%d)", n), n, n))
}

// Between makes the last step capture least to most records, both inclusive. Each possible number
// gives a match of its own; see Greedy. If least is 0, the step is optional.
func (p Pattern[T]) Between(least, most int) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Repeat(fmt.Sprintf("Between(%d, %d)", least, most), least, most))
}

// AtLeast is Between without an upper bound. Limit it with Within, StepWithin, Until or Consecutive,
// or its partial matches may never end.
func (p Pattern[T]) AtLeast(n int) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Repeat(fmt.Sprintf("AtLeast(%d)", n), n, matcher.Unbounded))
}

// OneOrMore is AtLeast(1).
func (p Pattern[T]) OneOrMore() Pattern[T] {
	return Pattern[T](matcher.Builder(p).Repeat("OneOrMore", 1, matcher.Unbounded))
}

// Consecutive allows no other record of the key between the records of the last step, which must be
// repeated.
func (p Pattern[T]) Consecutive() Pattern[T] {
	return Pattern[T](matcher.Builder(p).Inner("Consecutive", matcher.Next))
}

// Combinations lets the last step, which must be repeated, also ignore records that satisfy its
// conditions. Each selection of records is a match of its own, so the number of partial matches can
// double with each record.
func (p Pattern[T]) Combinations() Pattern[T] {
	return Pattern[T](matcher.Builder(p).Inner("Combinations", matcher.FollowedByAny))
}

// Greedy reserves the records that satisfy the conditions of the last step, which must be repeated,
// for that step. A later step can neither capture nor ignore such a record, so a match contains all
// of them between its first record and the next step. Greedy cannot be used with Combinations. It has no
// effect on a fixed number of records. The build refuses it on the last step of a pattern, where each
// record completes a match at once.
func (p Pattern[T]) Greedy() Pattern[T] { return Pattern[T](matcher.Builder(p).Greedy()) }

// Until ends the repetition of the last step at a record that satisfies stop. The step never
// captures such a record. From that record on, a greedy step reserves nothing, even if it is optional
// and has no record yet. A step without a record still waits for its first one.
func (p Pattern[T]) Until(stop func(T) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Until("Until", stop, nil, stop == nil))
}

// UntilWhere is Until with a condition that also sees the records captured so far.
func (p Pattern[T]) UntilWhere(stop func(v T, earlier Captures[T]) bool) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Until("UntilWhere", nil, stop, stop == nil))
}

// StepWithin requires that each record of the last step is less than d after the previous record of the
// match, in event time. That includes the records of a repetition. When d has passed, a partial match
// stops waiting for the step. It times out if it waits for no other step, or at the limit of Within.
// d must be a positive number of whole milliseconds. By default a step has no limit of its own.
//
// The first step of a pattern can have a limit only if it is repeated, and a negated step only if it ends
// the pattern. NotFollowedBy then completes the match d after its last record, and NotNext needs a next
// record within d.
func (p Pattern[T]) StepWithin(d time.Duration) Pattern[T] {
	return Pattern[T](matcher.Builder(p).StepWithin(d))
}

// Within requires that the last record of a match is less than d after the first, in event time. A
// partial match times out d after its first record. d must be a positive number of whole
// milliseconds. By default a partial match waits indefinitely.
func (p Pattern[T]) Within(d time.Duration) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Within(d))
}

// BreakTies orders the records of a key that have the same event time. compare returns a negative
// number if a comes first and a positive number if b does, as for slices.SortFunc. Records for which it
// returns 0 keep their order of arrival, as all such records do by default. The order of arrival can
// differ between runs if the records of a key come from several partitions.
//
// compare must be deterministic and safe for concurrent use, and must not modify the records. A job
// with state can add, change or remove it.
func (p Pattern[T]) BreakTies(compare func(a, b T) int) Pattern[T] {
	return Pattern[T](matcher.Builder(p).BreakTies(compare, compare == nil))
}

// SkipToNext is the skip strategy by which a match discards the other matches that begin with the
// same record.
//
// A pattern has at most one skip strategy, and by default none. With a strategy, matches are emitted
// in the order of their first records: a complete match waits until all partial matches that began
// earlier have ended. Of matches with the same first record, the one that was complete first is
// emitted first.
func (p Pattern[T]) SkipToNext() Pattern[T] {
	return Pattern[T](matcher.Builder(p).Skip(matcher.SkipToNext, ""))
}

// SkipPastLast is the skip strategy by which a match discards the matches that begin at or before
// its last record. Matches then never overlap. See SkipToNext.
func (p Pattern[T]) SkipPastLast() Pattern[T] {
	return Pattern[T](matcher.Builder(p).Skip(matcher.SkipPastLast, ""))
}

// SkipToFirst is the skip strategy by which a match discards the matches that begin before the first
// record of a step. A match without a record of that step discards nothing. See SkipToNext.
func (p Pattern[T]) SkipToFirst(step string) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Skip(matcher.SkipToFirst, step))
}

// SkipToLast is SkipToFirst for the last record of the step.
func (p Pattern[T]) SkipToLast(step string) Pattern[T] {
	return Pattern[T](matcher.Builder(p).Skip(matcher.SkipToLast, step))
}

// String describes the pattern, except for its conditions and BreakTies.
func (p Pattern[T]) String() string { return matcher.Builder(p).String() }
