package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/patterns"
	"github.com/weirstream/weir/pattern"
)

// Match detects a pattern in the records of each key, and emits the result of emit for each match.
// The id identifies the partial matches in snapshots.
//
// Records wait for the watermark and are then matched in event-time order, and those with equal
// times in order of arrival, unless the pattern has BreakTies. A record at or before the watermark is
// late: it is dropped and counted, or goes to LateTo. A record without an event time fails the job.
//
// A result has the event time at which its match became certain. That is the time of the last
// record of the match, unless the pattern ends with a negated step or a skip strategy makes the match
// wait.
//
// The operator stores the records that wait for the watermark and those that a partial match has
// captured; see RecordCodec and MigrateRecords. Without a time limit, a partial match can stay in
// state indefinitely. See also TimedOutTo, ShedTo and MaxPartialMatches.
//
// A restore is refused if the pattern has changed in anything but its conditions, BreakTies and time limits.
// The first two apply to the records that have not been matched yet, and the limits to the stored partial matches.
func Match[K comparable, T, Out any](s Keyed[K, T], id string, p pattern.Pattern[T],
	emit func(key K, m pattern.Match[T]) Out, opts ...Option) Stream[Out] {
	return Stream[Out](patterns.Add(begin(id, "match", opts, s.input()), p, emit))
}

// TimedOutTo is an option of Match. It sends each partial match that reaches the limit of
// Pattern.Within, or the Pattern.StepWithin of the last step that it still waits for, to a side output.
// Its event time is that of the limit; read it with SideOutput. By default such partial matches are discarded.
func TimedOutTo[T any](tag Tag[pattern.Match[T]]) Option {
	return matchSideOption("TimedOutTo", tag)
}

// ShedTo is an option of Match. A key that exceeds MaxPartialMatches then does not fail the job. All its
// partial matches, and the complete matches that wait for them, are removed and sent to a side output,
// with the event time of the record that exceeded the limit; read it with SideOutput. Matching starts
// from scratch with the key's next record.
//
// The matches are sent in the order of their first records. A match is left out if all its records are
// in matches sent before it, so each captured record appears at least once. The metric matchesShed
// counts all removed matches, and their records are counted and logged as skipped, whether or not the
// side output is read.
func ShedTo[T any](tag Tag[pattern.Match[T]]) Option { return matchSideOption("ShedTo", tag) }

func matchSideOption[T any](name string, tag Tag[pattern.Match[T]]) Option {
	return option{Name: name, Owners: "Match", Value: declare.Side{Tag: tag.name, Records: erased.Of[pattern.Match[T]]()}}
}

// MaxPartialMatches is an option of Match. It sets how many partial matches one key may have,
// including the complete matches that wait because of a skip strategy. Beyond n the job fails, unless
// ShedTo is given. The default is 1,000,000, and n must be positive.
func MaxPartialMatches(n int) Option {
	return option{Name: "MaxPartialMatches", Owners: "Match", Value: n}
}
