package stream

import (
	"time"

	joins "github.com/weirstream/weir/internal/operator/join"
)

// IntervalJoin joins each record a of the first stream with each record b of the second stream that
// has the same key and an event time from a's time + lower to a's time + upper, both inclusive:
//
//	stream.IntervalJoin(stream.Connect(ordersByID, paymentsByOrder), "paid", 0, 15*time.Minute, newReceipt)
//
// The bounds are whole milliseconds and may be negative. The operator calls join as soon as both
// records have arrived, and emits the result with the later of their two event times. The id
// identifies the buffered records in snapshots. A restore accepts other bounds, which apply to the
// records that arrive after it, and refuses another kind of interval join.
//
// A record whose time is before the watermark is late: it is dropped and counted. A record without
// an event time fails the job. A record of the first stream is kept until the watermark reaches its
// time + max(upper, 0), and a record of the second until it reaches its time + max(-lower, 0). All
// this is as in Flink. In particular, a record exactly at the watermark is not late, but it misses
// the partners that this watermark has removed, and its results are late for a window whose last
// millisecond is the watermark.
//
// Each call of join gets its own copies of both records, and may change and keep their maps and slices.
//
// The options are ExclusiveLower, ExclusiveUpper, KeepFirstTime, LateFirstTo, LateSecondTo, RecordCodec and
// MigrateRecords.
func IntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a A, b B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Interval(begin(id, "interval-join", opts, c.first.input(), c.second.input()), lower, upper, joins.Inner(join)))
}

// LeftIntervalJoin is IntervalJoin, but also calls join once, with nil for b, for each record of
// the first stream that finds no partner. It does so when no partner can arrive any more: when the
// watermark reaches the record's time + max(upper, 0) + 1 ms. That is also the event time of the
// result, so the result is never late. If another join or a window follows, see KeepFirstTime.
//
// An outer join keeps records one millisecond longer than IntervalJoin, so a record at the
// watermark finds all its partners. Late records give no result. join may keep the pointer.
func LeftIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a A, b *B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Interval(begin(id, "interval-join", opts, c.first.input(), c.second.input()), lower, upper, joins.Left(join)))
}

// RightIntervalJoin is LeftIntervalJoin for the records of the second stream that find no partner.
// Their results have the record's time + max(-lower, 0) + 1 ms.
func RightIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a *A, b B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Interval(begin(id, "interval-join", opts, c.first.input(), c.second.input()), lower, upper, joins.Right(join)))
}

// FullIntervalJoin is both LeftIntervalJoin and RightIntervalJoin. At most one of a and b is nil.
func FullIntervalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, lower, upper time.Duration,
	join func(a *A, b *B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Interval(begin(id, "interval-join", opts, c.first.input(), c.second.input()), lower, upper, joins.Full(join)))
}

// ExclusiveLower excludes the lower bound of an interval join, which raises it by a millisecond.
func ExclusiveLower() Option { return option{Name: "ExclusiveLower", Owners: "interval joins"} }

// ExclusiveUpper excludes the upper bound of an interval join, which lowers it by a millisecond.
func ExclusiveUpper() Option { return option{Name: "ExclusiveUpper", Owners: "interval joins"} }

// KeepFirstTime gives each result of an interval join the event time of its record of the first stream,
// so that a following join or window measures from that record. An unmatched record of the second
// stream keeps its own time.
//
// So that no result is late, the watermark that the join passes on is behind by max(upper, 0) + 1 ms,
// and in a right or full join by at least -lower + 1 ms. If a restore adds the option, results whose
// times are at or before the restored watermark can be late for the operators that follow.
func KeepFirstTime() Option { return option{Name: "KeepFirstTime", Owners: "interval joins"} }
