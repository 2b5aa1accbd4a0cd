package pattern

import "github.com/weirstream/weir/internal/operator/patterns/matcher"

// BeginSequence returns a pattern whose first step is a sequence: the steps of another pattern.
//
// Optional, Times, Between, AtLeast, OneOrMore, Consecutive, Combinations, Until, UntilWhere and
// StepWithin then apply to the whole sequence. Counts are numbers of repetitions. A repetition follows
// the previous one like FollowedBy, with Consecutive like Next, and with Combinations like
// FollowedByAny. A record that satisfies Until is captured by no step of the sequence, and a partial
// match stops waiting for all of them. StepWithin applies to each of them.
//
// The steps keep their names, under which a Match has the records of all repetitions. Sequences can be
// nested. A sequence needs a required step, and cannot have Where or Greedy. The pattern that is passed
// cannot have Within, BreakTies or a skip strategy.
//
// Towards the limit of 63 steps, a sequence counts once for each repetition up to its upper bound.
// Without one, it counts as often as its lower bound, but at least twice, and once more if only one of
// its steps is required.
func BeginSequence[T any](steps Pattern[T]) Pattern[T] {
	return Pattern[T](matcher.BeginSequence(matcher.Builder(steps)))
}

// NextSequence adds a sequence of steps, of which the first is added as by Next. See BeginSequence.
func (p Pattern[T]) NextSequence(steps Pattern[T]) Pattern[T] {
	return Pattern[T](matcher.Builder(p).AddSequence(matcher.Next, matcher.Builder(steps)))
}

// FollowedBySequence adds a sequence of steps, of which the first is added as by FollowedBy. See
// BeginSequence.
func (p Pattern[T]) FollowedBySequence(steps Pattern[T]) Pattern[T] {
	return Pattern[T](matcher.Builder(p).AddSequence(matcher.FollowedBy, matcher.Builder(steps)))
}

// FollowedByAnySequence adds a sequence of steps, of which the first is added as by FollowedByAny. See
// BeginSequence.
func (p Pattern[T]) FollowedByAnySequence(steps Pattern[T]) Pattern[T] {
	return Pattern[T](matcher.Builder(p).AddSequence(matcher.FollowedByAny, matcher.Builder(steps)))
}
