// Package pattern describes sequences of records that stream.Match detects in a keyed stream.
//
//	p := pattern.Begin("declines", isDeclined).Times(3).
//		FollowedBy("approval", isApproved).
//		Within(5 * time.Minute)
//
// A pattern is a list of named steps. [Begin], [Pattern.Next], [Pattern.FollowedBy] and
// [Pattern.FollowedByAny] add a step that captures records. [Pattern.NotNext] and
// [Pattern.NotFollowedBy] add a step that forbids records. Where, Optional, Times, Between, AtLeast,
// OneOrMore, Consecutive, Combinations, Greedy, Until and StepWithin change the step before them.
// Within, BreakTies and the skip strategies apply to the whole pattern.
//
// [BeginSequence] and the methods that end in Sequence make one step of several, which can then be
// optional or repeated together.
//
// Every record can begin a match, and a record can be part of several matches. A skip strategy, such
// as [Pattern.SkipPastLast], removes matches that overlap.
//
// A condition must be deterministic and safe for concurrent use, and must not modify its record.
//
// # Negated and greedy steps
//
// A forbidden record ends the partial match, even if a repetition before the negated step could have
// continued. A record that satisfies both NotFollowedBy and the step after it gives a match only if it
// completes the pattern. The time limit of the last step also applies to the negated steps directly
// before it.
//
// A greedy step reserves records until its Until is satisfied. The end of its StepWithin does not end
// the reservation. That also holds for an optional step that has no record yet. Unlike a sequence, such a
// step still waits for its first record, so a match with the step and one without it can both follow.
//
// # Sequences
//
//   - The link of a sequence, and Consecutive or Combinations, concern only its first step. If that step
//     is optional and is left out, the next step has its own link.
//   - A negated step after a sequence applies from its last step on, in each repetition after which the
//     sequence can end.
//   - The Until of a sequence also ends the wait for its first repetition. A match can still leave out an
//     optional sequence.
//   - If the same records can be divided into repetitions in several ways, as in a repeated sequence of
//     one repeated step, each way gives a match.
//
// # The order of matches
//
// Of matches with the same first record, the one that was complete first is emitted first. If several are
// complete at once, the first record in which they differ decides. The match that captures it comes first,
// and if both capture it, the match with the earlier step.
package pattern
