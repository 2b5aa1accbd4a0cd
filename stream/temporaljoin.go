package stream

import (
	"time"

	joins "github.com/weirstream/weir/internal/operator/join"
)

// TemporalJoin joins each record of the first stream with the version of its key that is valid at
// the record's event time. The records of the second stream are the versions:
//
//	stream.TemporalJoin(stream.Connect(ordersByCurrency, ratesByCurrency), "convert", 24*time.Hour, convert)
//
// A version is valid from its event time until that of the key's next version, but for no longer
// than retention: a version at t is valid at t + retention - 1 ms at the latest. Of versions with
// the same time, the last to arrive counts. retention is a positive number of whole milliseconds, or
// KeepForever. If a restore changes it, the new value applies to the versions that are still stored.
// The id identifies the state in snapshots.
//
// A record waits until the watermark reaches its time. The operator then calls join, and emits the
// result with the record's time. A record without a valid version gives no result, and is counted in
// recordsUnmatched and logged. A record or a version without an event time fails the job.
//
// A record whose time is before the watermark is late: it is dropped and counted. With AllowedLateness(d), the
// join keeps each version for d longer, and joins a record that is late by at most d immediately. Its result is as
// late as the record, so give the windows that follow that lateness too. d may change across a restore; records that
// were already too late stay so. A record exactly at the watermark is always joined immediately; its result is late
// for a window whose last millisecond is the watermark.
//
// A version at or before the watermark is counted as late and sent to LateSecondTo,
// because earlier results may lack it. It is not dropped, and applies to the results that follow.
// Without LateSecondTo it is logged.
//
// The options are AllowedLateness, DeleteWhen, ForgetWhen, LateFirstTo, LateSecondTo, RecordCodec and MigrateRecords.
func TemporalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, retention time.Duration,
	join func(a A, version B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Temporal(begin(id, "temporal-join", opts, c.first.input(), c.second.input()), retention, joins.Inner(join)))
}

// LeftTemporalJoin is TemporalJoin, but calls join with nil for a record without a valid version.
// join may keep the pointer.
func LeftTemporalJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, retention time.Duration,
	join func(a A, version *B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](joins.Temporal(begin(id, "temporal-join", opts, c.first.input(), c.second.input()), retention, joins.Left(join)))
}
