package stream

import (
	"context"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/async"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// AsyncMap is TryMap for a function that waits, for example for a request to a service. It calls f
// for many records at once, each on a goroutine of its own. A result keeps its record's event time,
// and a watermark is passed on only after the results of all earlier records.
//
// f must be safe for concurrent use, must not change v, and must return when ctx ends. ctx ends at
// the timeout, when the attempt of the job ends, and after f has returned.
//
// Each record has exactly one outcome: a result or a failure. A failure is an error that is not
// retried, or a timeout. It fails the attempt of the job unless AsyncFailuresTo is given. A panic
// always fails the attempt.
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
	n := &graph.Node{ID: id, Inputs: edges(s)}
	return addAsync(s.job, n, f, upstreamKeyHash[A](n.Inputs), nil, opts)
}

// addAsync adds an asynchronous operator. hash is nil if the keys of the records are unknown.
// keyedInput returns the receiver of a KeyedAsyncMap, and is nil for an AsyncMap.
func addAsync[A, B any](j *Job, n *graph.Node, f func(context.Context, A) (B, error), hash func(A) uint32,
	keyedInput func(*asyncMapper[A, B]) any, opts []Option) Stream[B] {
	spec := declareAsync(j, n, reflect.TypeFor[A](), f == nil, opts)
	checkStorable[A](spec.set, 0)
	spec.config.Keyed, n.Calls.Ordered = keyedInput != nil, !spec.config.Unordered
	if hash != nil {
		n.Calls.KeyHashes = func(lists []snapshot.ListState) ([]uint32, error) { return storedKeyHashes(spec, hash, lists) }
	}
	declareAsyncState[A](spec.registry, spec.stored)
	spec.complete(j, n, func(sides operator.Sides) stage.Operator {
		o := &asyncMapper[A, B]{asyncBase: asyncBase{spec: spec}, Outputs: operator.NewOutputs[B](sides), f: f, hash: hash}
		if o.input = o; keyedInput != nil {
			o.input = keyedInput(o)
		}
		return o
	})
	return from[B](j, j.add(n))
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
	// least 1. A restore starts the count again.
	Attempts int
	// Delay is the wait before the second attempt, 100 ms if it is zero. Each further wait is twice
	// as long, up to MaxDelay. If MaxDelay is zero, it is 5 seconds, or Delay if that is longer.
	Delay, MaxDelay time.Duration
	// If reports whether an error is retried. It must be safe for concurrent use. If it is nil, all
	// errors are retried.
	If func(error) bool
}

func (r AsyncRetry) apply(s *settings) { asyncOption("AsyncRetry", r).apply(s) }

// AsyncFailure is a record for which the function of an AsyncMap has produced no result.
type AsyncFailure[T any] struct {
	Record T
	// Err is the error of the last attempt, or an error that wraps ErrAsyncTimeout.
	Err error
	// Attempts is the number of calls for the record since the job was last restored.
	Attempts int
	// ErrText is the message of Err, as in Failure.
	ErrText string `json:",omitempty"`
}

// AsyncFailuresTo sends the failures of an AsyncMap to a side output, with the event times of their
// records. T is the type of the operator's input. Read the failures with SideOutput; without a
// consumer, a failure still fails the attempt of the job.
func AsyncFailuresTo[T any](tag Tag[AsyncFailure[T]]) Option {
	return asyncOption("AsyncFailuresTo", asyncFailureTag{tag.name, reflect.TypeFor[T](), operator.NewSide[AsyncFailure[T]]})
}

// asyncFailureTag is the value of AsyncFailuresTo.
type asyncFailureTag struct {
	name    string
	records reflect.Type
	newSide func() operator.Side
}

func asyncOption(name string, value any) Option {
	return specificOption{name: name, owners: "AsyncMap", value: value}
}

// asyncSpec is the declaration of an AsyncMap. All subtasks share it.
type asyncSpec struct {
	set    *settings
	config async.Config
	// failures has no newSide without the option AsyncFailuresTo.
	failures asyncFailureTag
	registry *state.Registry
	// stored are the options of the state that holds the records.
	stored []state.Option
}

// declareAsync applies and checks the options. missing is true if the user function is nil.
func declareAsync(j *Job, n *graph.Node, records reflect.Type, missing bool, opts []Option) *asyncSpec {
	n.Kind, n.Role, n.Stateful, n.Asynchronous = "async-map", graph.Operator, true, true
	set := applyWithoutWindows(j, n, opts)
	fail := func(format string, args ...any) {
		j.failf(n.Site, "operator %q: %s", n.ID, fmt.Sprintf(format, args...))
	}
	if missing {
		fail("its function is nil")
	}
	spec := &asyncSpec{
		config: async.Config{Limit: 100, Timeout: 20 * time.Second, Attempts: 1},
		set:    set, registry: state.NewRegistry(n.ID), stored: set.recordOptions(records),
	}
	c := &spec.config
	_, c.Unordered = set.take("AsyncUnordered")
	if v, ok := set.take("AsyncLimit"); ok {
		if c.Limit = v.(int); c.Limit < 1 {
			fail("AsyncLimit(%d): the limit must be at least 1", c.Limit)
		}
	}
	if v, ok := set.take("AsyncTimeout"); ok {
		if c.Timeout = v.(time.Duration); c.Timeout <= 0 {
			fail("AsyncTimeout(%v): the timeout must be positive", c.Timeout)
		}
	}
	if v, ok := set.take("AsyncRetry"); ok {
		if err := v.(AsyncRetry).configure(c); err != nil {
			fail("AsyncRetry: %v", err)
		}
	}
	if v, ok := set.take("AsyncFailuresTo"); ok {
		if spec.failures = v.(asyncFailureTag); spec.failures.records != records {
			fail("the tag of AsyncFailuresTo is for records of type %v, but the records have the type %v", spec.failures.records, records)
		}
	}
	n.Options = map[string]string{
		"limit": strconv.Itoa(c.Limit), "ordered": strconv.FormatBool(!c.Unordered),
		"timeout": c.Timeout.String(), "attempts": strconv.Itoa(c.Attempts),
	}
	return spec
}

// configure sets the retry options of c, with their defaults. c.Timeout must be set.
func (r AsyncRetry) configure(c *async.Config) error {
	if r.Delay == 0 {
		r.Delay = 100 * time.Millisecond
		if r.MaxDelay > 0 {
			r.Delay = min(r.Delay, r.MaxDelay)
		}
	}
	if r.MaxDelay == 0 {
		r.MaxDelay = max(r.Delay, 5*time.Second)
	}
	c.Attempts, c.Delay, c.MaxDelay, c.Retryable = r.Attempts, r.Delay, r.MaxDelay, r.If
	switch {
	case r.Attempts < 1:
		return fmt.Errorf("the field Attempts is %d, but it includes the first call and must be at least 1", r.Attempts)
	case r.Delay < 0:
		return fmt.Errorf("the Delay %v is negative", r.Delay)
	case r.MaxDelay < r.Delay:
		return fmt.Errorf("the MaxDelay %v is shorter than the Delay %v", r.MaxDelay, r.Delay)
	case r.Attempts > 1 && c.Timeout > 0 && r.Delay >= c.Timeout:
		return fmt.Errorf("the Delay %v leaves no time for a retry within the timeout of %v; shorten it or raise AsyncTimeout", r.Delay, c.Timeout)
	}
	return nil
}

// complete gives the node its factory, once the states are declared.
func (s *asyncSpec) complete(j *Job, n *graph.Node, newOperator func(operator.Sides) stage.Operator) {
	if err := s.registry.Err(); err != nil {
		j.failf(n.Site, "%w; AsyncMap stores its input in snapshots, with the codec of stream.RecordCodec if that is given", err)
	}
	f := operator.NewUnkeyedFactory(operator.RegistryStates(s.registry), newOperator)
	f.SetEvolution(operator.Evolution{Migration: migrateRecords, Complete: "results are complete for the records that arrive after the restore"})
	n.Body = f
	if s.failures.newSide != nil {
		if err := f.DeclareSide(s.failures.name, s.failures.newSide); err != nil {
			j.failf(n.Site, "operator %q: AsyncFailuresTo: %w", n.ID, err)
		}
	}
	f.AcceptSide = func(tag string) error {
		if s.failures.newSide == nil || tag != s.failures.name {
			return fmt.Errorf("AsyncMap emits nothing to the tag %q; pass the tag to its option AsyncFailuresTo", tag)
		}
		return nil
	}
}
