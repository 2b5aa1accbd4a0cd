package stream

import (
	"time"

	"github.com/weirstream/weir/internal/operator"
	joins "github.com/weirstream/weir/internal/operator/join"
)

// LatestJoin joins each record of the first stream, as it arrives, with the value of its key that
// has arrived last on the second stream:
//
//	stream.LatestJoin(stream.Connect(clicksByUser, profilesByUser), "profile", 24*time.Hour, enrich)
//
// It needs neither event times nor watermarks, and no record is late. At each start it reads the backlog
// of the second stream first, unless one source feeds both; see [LoadFirst]. After that its results depend on the
// order of arrival, so they can differ between runs; those of TemporalJoin do not. The id identifies
// the state in snapshots.
//
// A value is removed ttl after it has arrived, by the wall clock and the rules of state.TTL. ttl is a
// positive number of whole milliseconds, or KeepForever. A record whose key has no value waits for
// the next value, by default also for ttl; see WaitForValue. If none arrives in that time or before
// both streams end, the record gives no result, and is counted in recordsUnmatched and logged. Both
// durations may change at a restore.
//
// A result has the event time of its record, if the record has one. If the record has waited and the watermark has
// reached that time, the result has the watermark + 1 ms instead, and is counted in resultTimesRaised. The
// join passes on the lower watermark of its streams, so give a second stream without watermarks
// watermark.NoEventTime if windows or event timers follow.
//
// The options are WaitForValue, DeleteWhen, LoadFirst, RecordCodec and MigrateRecords.
func LatestJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, ttl time.Duration,
	join func(a A, latest B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Latest(begin(id, "latest-join", opts, c.first.input(), c.second.input()), ttl, joins.Inner(join), operator.ValueIn[B]))
}

// LeftLatestJoin is LatestJoin, but calls join with nil for a record that finds no value. By default
// a record does not wait for a value; see WaitForValue. join may keep the pointer.
func LeftLatestJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, ttl time.Duration,
	join func(a A, latest *B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Latest(begin(id, "latest-join", opts, c.first.input(), c.second.input()), ttl, joins.Left(join), operator.ValueIn[B]))
}

// WaitForValue sets how long a record of a latest join waits if its key has no value, by the wall
// clock. d is 0, a positive number of whole milliseconds, or KeepForever. Waiting records are kept in
// state, and are joined in the order of their arrival.
func WaitForValue(d time.Duration) Option {
	return option{Name: "WaitForValue", Owners: "latest joins", Value: d}
}
