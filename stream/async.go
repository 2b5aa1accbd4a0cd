package stream

import (
	"context"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/async"
	"github.com/weirstream/weir/internal/operator/declare"
)

// AsyncMap is TryMap for a function that waits, for example for a request to a service. It calls f
// for many records at once, each on a goroutine of its own. A result keeps its record's event time,
// and a watermark is passed on only after the results of all earlier records.
//
// f must be safe for concurrent use, must not change v, and must return when ctx ends. ctx ends at
// the timeout, when the attempt of the job ends, and after f has returned.
//
// Each record has exactly one outcome: a result or a failure. A failure is an error that is not retried, or a timeout.
// It fails the attempt of the job unless AsyncFailuresTo is given. A panic fails the attempt even then. Only with the
// key bad-records.ID.dir is it an error like any other.
//
// Snapshots do not wait for calls. They store the records whose outcomes have not been emitted, and
// a restore calls f for them again. f can therefore run more than once for a record, and A must be
// a type that operator state can hold.
//
// After a restore at another parallelism, newer records can overtake the stored records, unless the
// input comes straight from Reduce or Dedupe. The restore then logs a warning. If the order of a key's
// calls or results matters, use KeyedAsyncMap.
//
// The options are AsyncLimit, AsyncUnordered, AsyncTimeout, AsyncRetry, AsyncFailuresTo,
// RecordCodec and MigrateRecords. All of them may change between a snapshot and its restore.
func AsyncMap[A, B any](s Stream[A], id string, f func(ctx context.Context, v A) (B, error), opts ...Option) Stream[B] {
	return Stream[B](async.Add(begin(id, "async-map", opts, s.input()), f))
}

// KeyedAsyncMap is AsyncMap with at most one call per key in flight, for calls whose order matters,
// such as upserts. A record's call starts after the call for the key's previous record has returned
// from its last attempt, even if that call ignores its timeout. The wait does not count toward
// AsyncTimeout. The calls and the results of a key keep their order across a restore at any
// parallelism; a restore repeats the calls whose outcomes have not been emitted, in their order.
//
// The options are those of AsyncMap, and AsyncRetryLater and AsyncFailExpired, with which a failing
// key holds up no other. With AsyncUnordered, a result can overtake only the results of other keys.
// A KeyedAsyncMap restores the snapshot of an AsyncMap with the same id. The stored form of a record
// must contain its key.
func KeyedAsyncMap[K comparable, A, B any](s Keyed[K, A], id string, f func(ctx context.Context, v A) (B, error), opts ...Option) Stream[B] {
	return Stream[B](async.Add(begin(id, "async-map", opts, s.input()), f))
}

// AsyncLimit sets the largest number of calls in flight in each subtask of an AsyncMap. n must be
// at least 1, and the default is 100. A call that waits for its next attempt is in flight.
func AsyncLimit(n int) Option { return asyncOption("AsyncLimit", n) }

// AsyncUnordered lets an AsyncMap emit each result as soon as it is available, but never across a
// watermark. By default, each subtask emits its results in the order of its input.
func AsyncUnordered() Option { return asyncOption("AsyncUnordered", nil) }

// AsyncTimeout limits the time that an AsyncMap spends on one record, from the start of the first
// attempt and including all retries. d must be positive, and the default is 20 seconds. The record
// then fails with ErrAsyncTimeout, and a result that arrives later is ignored.
func AsyncTimeout(d time.Duration) Option { return asyncOption("AsyncTimeout", d) }

// ErrAsyncTimeout is wrapped by the error of a record that has exceeded AsyncTimeout. That error
// also wraps the last error of the function, if there is one.
var ErrAsyncTimeout = async.ErrTimeout

// AsyncRetry is the Option that makes an AsyncMap call its function again after an error. Without
// it there is one attempt. Retries are logged, and counted as asyncRetries.
type AsyncRetry struct {
	// Attempts is the largest number of calls for one record, including the first. It must be at
	// least 1. A restore starts the count again. AsyncRetryLater changes both rules.
	Attempts int
	// Delay is the wait before the second attempt, 100 ms if it is zero. Each further wait is twice
	// as long, up to MaxDelay. If MaxDelay is zero, it is 5 seconds, or Delay if that is longer.
	Delay, MaxDelay time.Duration
	// If reports whether an error is retried. It must be safe for concurrent use. If it is nil, all
	// errors are retried.
	If func(error) bool
}

func (r AsyncRetry) declared() declare.Option {
	return asyncOption("AsyncRetry", async.Retry(r)).declared()
}

// AsyncRetryLater lets the records of a failing key wait in the keyed state of a KeyedAsyncMap, so
// that other keys keep their rate. The key's oldest record is retried, and the rest follow in order
// once it has an outcome. Waiting records are part of snapshots, and can exceed memory with the lsm
// backend.
//
// within is the time for a record, from its arrival at the operator and including downtime. Each
// record gets at least one call, except with AsyncFailExpired. When its time is over, it fails with
// ErrAsyncTimeout. That error wraps the last error of the function, or a copy of it, with which
// errors.Is works but errors.As does not. A subtask applies back-pressure while maxWaiting of its
// records wait. The records that it has begun by then, at most twice AsyncLimit, can still join them.
//
// The option changes the other options:
//
//   - It implies AsyncUnordered, and a result can also overtake a watermark.
//   - AsyncTimeout limits one call, and a timeout is always retried.
//   - AsyncRetry is optional. It supplies Delay, MaxDelay and If, and Attempts limits the calls only
//     if it is not zero. The count of attempts continues after a restore.
//   - No record occupies a slot of AsyncLimit between its calls. Retries take at most a tenth of
//     the slots, and at least one. If they have several slots, the keys whose last call has timed
//     out leave a fifth of those, and at least one, to other keys.
//
// A waiting record does not hold back event time, so a job is refused if a later operator needs
// event time. Move that operator before the call, or assign the time of the call with
// AssignEventTime. A stop keeps the waiting records. A drain and the end of the input wait for their
// outcomes. A job can gain the option at any restore, and can drop it if no record waits. A shorter
// time or delay also applies to the restored records.
func AsyncRetryLater(within time.Duration, maxWaiting int) Option {
	later := async.Later{Within: within, MaxWaiting: maxWaiting}
	return option{Name: "AsyncRetryLater", Owners: "KeyedAsyncMap", Value: later}
}

// AsyncFailExpired lets the records of a hanging key fail without a call. While the last call of a
// key has exceeded AsyncTimeout, all its records whose time of AsyncRetryLater is over fail at the
// key's next retry, in their order. The first record that has time left gets the call. After any
// other outcome of a call, expired records get a call again. A restore keeps that outcome.
//
// By default each record gets at least one call, so a key that hangs permanently loses only one
// record in each AsyncTimeout. If it receives more, its records reach the limit of AsyncRetryLater
// and hold up all keys.
//
// The error of a record without a call names this option, and wraps ErrAsyncTimeout and a copy of
// the key's last error. Its AsyncFailure has 0 Attempts.
//
// Without AsyncRetryLater, the option is a build error. If a failure would fail the job, as without
// AsyncFailuresTo, the option has no effect, and the job warns. It may change at any restore.
func AsyncFailExpired() Option { return option{Name: "AsyncFailExpired", Owners: "KeyedAsyncMap"} }

// AsyncFailure is a record for which the function of an AsyncMap has produced no result.
type AsyncFailure[T any] struct {
	Record T
	// Err is the error of the last attempt, or an error that wraps ErrAsyncTimeout.
	Err error
	// Attempts is the number of calls for the record since the job was last restored. With
	// AsyncRetryLater it includes the earlier calls that the snapshot has counted. It can be 0 with
	// AsyncFailExpired.
	Attempts int
	// ErrText is the message of Err, as in Failure.
	ErrText string `json:",omitempty"`
}

// AsyncFailuresTo sends the failures of an AsyncMap to a side output, with the event times of their
// records. T is the type of the operator's input. Read the failures with SideOutput; without a
// consumer, a failure still fails the attempt of the job.
func AsyncFailuresTo[T any](tag Tag[AsyncFailure[T]]) Option {
	return asyncOption("AsyncFailuresTo", async.FailureTag{
		Side: declare.Side{Tag: tag.name, Records: erased.Of[AsyncFailure[T]]()}, Input: reflect.TypeFor[T](),
		Wrap: func(v erased.Ref, o async.Outcome) erased.Ref {
			return erased.RefTo(&AsyncFailure[T]{*erased.As[T](v), o.Err, o.Attempts, errText(o.Err)})
		},
	})
}

func asyncOption(name string, value any) Option {
	return option{Name: name, Owners: "AsyncMap", Value: value}
}
