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
package pattern
