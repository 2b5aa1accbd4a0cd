package watermark

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Strategy assigns timestamps to records of type T and generates the watermarks of a source. The
// zero value keeps the source's timestamps and generates no watermarks. A Strategy is immutable:
// its methods return a modified copy. Invalid arguments are reported when the job is built.
type Strategy[T any] struct {
	_ [0]*T
	// config is nil in the zero value. Nothing else in a Strategy depends on T, so the engine uses
	// it with the type argument erased.Opaque, and passes the records as an erased.Slice.
	config *config
}

// config is a Strategy without its type. It is not changed once a Strategy refers to it.
type config struct {
	// assign replaces the source timestamps of the records. It is nil if they keep them.
	assign func(vals erased.Slice, times []int64)
	// assignName is the declaredName of the user's function behind assign.
	assignName string
	generate   func() splittime.Generator
	records    *erased.Type
	bound      time.Duration
	idle       int64
	maxAhead   int64
	limited    bool
	align      Alignment
	// wallLag is the argument of FollowWallClock in milliseconds, or 0.
	wallLag  int64
	excluded bool
	// name describes the constructor.
	name string
	err  error
}

// clone returns a copy of c, which may be nil.
//
//go:noinline
func (c *config) clone() *config { return new(*cmp.Or(c, &config{})) }

// orZero returns c for reading, or the zero config if c is nil.
func (c *config) orZero() *config {
	if c == nil {
		return &zeroConfig
	}
	return c
}

// zeroConfig is never changed.
var zeroConfig config

//go:noinline
func assignTimes[T any](assign func(T) time.Time) func(erased.Slice, []int64) {
	if assign == nil {
		return nil
	}
	return func(records erased.Slice, times []int64) {
		vals := erased.Values[T](records)
		times = times[:len(vals)]
		for i := range vals {
			times[i] = toMillis(assign(vals[i]))
		}
	}
}

// Monotonous returns a strategy for splits whose timestamps never decrease. The watermark is one
// millisecond behind the greatest timestamp. A smaller timestamp is tolerated, but its record may
// be late. See Bounded for assign.
func Monotonous[T any](assign func(T) time.Time) Strategy[T] {
	s := Bounded(0, assign)
	s.config.name = "monotonous"
	return s
}

// Bounded returns a strategy for splits whose records are at most d out of order. The watermark is
// d plus one millisecond behind the greatest timestamp. d must be a whole number of milliseconds
// and not negative.
//
// assign returns the event time of a record, or the zero Time if the record has none. If assign is
// nil, records keep the timestamp that the source gave them.
func Bounded[T any](d time.Duration, assign func(T) time.Time) Strategy[T] {
	return Strategy[T]{config: newBounded(d, erased.Of[T](), assignTimes(assign), declaredName(assign))}
}

func newBounded(d time.Duration, records *erased.Type, assign func(erased.Slice, []int64), assignName string) *config {
	bound, err := millis("out-of-orderness", d)
	return &config{
		assign:     assign,
		assignName: assignName,
		generate:   func() splittime.Generator { return splittime.NewBounded(bound) },
		records:    records,
		bound:      d,
		name:       fmt.Sprintf("bounded(%v)", d),
		err:        err,
	}
}

// Custom returns a strategy that calls generator once per split to create the split's Generator.
// See Bounded for assign.
func Custom[T any](generator func() Generator[T], assign func(T) time.Time) Strategy[T] {
	c := &config{assign: assignTimes(assign), generate: generatorsOf(generator), records: erased.Of[T](), name: "custom"}
	c.assignName = declaredName(assign)
	if generator == nil {
		c.err = errors.New("watermark.Custom: the generator function is nil")
	}
	return Strategy[T]{config: c}
}

// NoEventTime returns a strategy for an input that takes no part in event time, such as a stream of
// rules. The input never holds back the windows and timers of the other inputs, whether or not it
// has records. Its records keep the timestamps of the source. An operator with windows or
// event-time timers needs another input that has event time.
func NoEventTime[T any]() Strategy[T] {
	return Strategy[T]{config: &config{excluded: true, name: "no event time"}}
}

// WithTimestamps replaces the timestamp assigner with a function that also receives the source's
// timestamp, or None if there is none. assign returns milliseconds since the epoch, or None for a
// record without event time.
//
//go:noinline
func (s Strategy[T]) WithTimestamps(assign func(v T, source int64) int64) Strategy[T] {
	c := s.config.clone()
	c.assign, c.assignName = nil, declaredName(assign)
	if assign != nil {
		c.assign = func(records erased.Slice, times []int64) {
			vals := erased.Values[T](records)
			times = times[:len(vals)]
			for i := range vals {
				times[i] = assign(vals[i], times[i])
			}
		}
	}
	return Strategy[T]{config: c}
}

// Idle excludes a split from the minimum once it has had nothing to read for d. Without Idle, a
// quiet split holds back event time, as does a watched folder without new files. d must be a positive whole number of milliseconds.
//
// The Kafka and file sources confirm that a split is empty, so a backlog, an unreachable server or
// a paused process never makes a split idle. If the reader does not implement
// connector.CatchUpReporter, the timeout runs while the reader is polled and returns no record of
// the split.
func (s Strategy[T]) Idle(d time.Duration) Strategy[T] {
	return Strategy[T]{config: s.config.clone().withIdle(d)}
}

func (c *config) withIdle(d time.Duration) *config {
	var err error
	if c.idle, err = millis("idle timeout", d); err == nil && d == 0 {
		err = fmt.Errorf("idle timeout 0s: it must be positive")
	}
	return c.failed(err)
}

// FollowWallClock closes the last windows of a quiet input. Once a split has had
// nothing to read for lag, in the sense of Idle, its watermark follows the wall
// clock at that distance until the split has records again. A record that is then
// written more than lag after its event time is late, so results depend on when
// records arrive. The option replaces Idle and cannot be combined with it. lag is a
// positive whole number of milliseconds.
func (s Strategy[T]) FollowWallClock(lag time.Duration) Strategy[T] {
	return Strategy[T]{config: s.config.clone().withFollowWallClock(lag)}
}

func (c *config) withFollowWallClock(lag time.Duration) *config {
	var err error
	if c.wallLag, err = millis("watermark.FollowWallClock", lag); err == nil && lag == 0 {
		err = fmt.Errorf("watermark.FollowWallClock 0s: the lag must be positive")
	}
	return c.failed(err).needsGenerator("FollowWallClock")
}

func (c *config) needsGenerator(option string) *config {
	if c.generate != nil {
		return c
	}
	return c.failed(fmt.Errorf("watermark.%s: the strategy makes no watermarks; begin with watermark.Bounded, Monotonous or Custom", option))
}

// MaxAhead sets how far the event time of a record may be ahead of the time at which the record was written. That is
// the source's timestamp, such as Kafka's, or the wall clock if that is earlier or the source has no timestamps. The
// default is one second.
//
// A record that is further ahead is processed, but does not advance event time, so it makes no other record late. If no
// correct record follows in its split, it advances event time when the clock gets there. Give a simulation or a forecast,
// whose times are meant to be in the future, a d that covers them.
func (s Strategy[T]) MaxAhead(d time.Duration) Strategy[T] {
	return Strategy[T]{config: s.config.clone().withMaxAhead(d)}
}

func (c *config) withMaxAhead(d time.Duration) *config {
	var err error
	c.maxAhead, err = millis("watermark.MaxAhead", d)
	c.limited = true
	return c.failed(err)
}

func (c *config) failed(err error) *config {
	c.err = cmp.Or(c.err, err)
	return c
}

func millis(what string, d time.Duration) (int64, error) {
	if d < 0 || d%time.Millisecond != 0 {
		return 0, fmt.Errorf("%s %v: it must be a whole number of milliseconds, not negative", what, d)
	}
	return d.Milliseconds(), nil
}

// TimestampsOnly returns the strategy without watermarks, idleness and alignment. Records keep
// their event times, and event time does not advance until the input ends. Batch mode reads sources
// this way.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) TimestampsOnly() Strategy[T] {
	c := s.config.orZero()
	return Strategy[T]{config: &config{assign: c.assign, err: c.err}}
}

// Err returns an error if the strategy was created with invalid arguments or conflicting options.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) Err() error { return s.config.orZero().check() }

func (c *config) check() error {
	if c.err == nil && c.idle > 0 && c.wallLag > 0 {
		return fmt.Errorf("watermark.FollowWallClock and Idle exclude each other, because an idle split has no watermark: remove Idle")
	}
	return c.err
}

// String describes the strategy and its options, as the graph command shows them.
func (s Strategy[T]) String() string { return s.config.orZero().describe() }

func (c *config) describe() string {
	text := cmp.Or(c.name, "none")
	option := func(set bool, name string, ms int64) {
		if set {
			text += fmt.Sprintf(" %s(%v)", name, time.Duration(ms)*time.Millisecond)
		}
	}
	option(c.idle > 0, "idle", c.idle)
	option(c.wallLag > 0, "follow-wall-clock", c.wallLag)
	option(c.limited, "max-ahead", c.maxAhead)
	option(c.align.Group != "", "align:"+c.align.Group, c.align.Drift)
	return text
}

// HasEventTime returns false for NoEventTime and true for all other strategies.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) HasEventTime() bool { return !s.config.orZero().excluded }

// AssignsTimestamps reports whether the strategy has a timestamp function.
func (s Strategy[T]) AssignsTimestamps() bool { return s.config.orZero().assign != nil }

// OutOfOrderness returns the argument d of Bounded, and 0 for all other strategies.
func (s Strategy[T]) OutOfOrderness() time.Duration { return s.config.orZero().bound }

// WallClockLag returns the lag of FollowWallClock in milliseconds, or 0 if it is not set.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) WallClockLag() int64 { return s.config.orZero().wallLag }

// Generates reports whether the strategy generates watermarks. The zero Strategy does not.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) Generates() bool { return s.config.orZero().generate != nil }

// IdleTimeout returns the idle timeout in milliseconds, or 0 if it is not set.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) IdleTimeout() int64 { return s.config.orZero().idle }

// Assign returns the event time of v, or None if it has none. source is the timestamp that the
// source gave to v.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
//
//go:noinline
func (s Strategy[T]) Assign(v T, source int64) int64 {
	times := []int64{source}
	s.AssignAll([]T{v}, times)
	return times[0]
}

// AssignAll replaces the source timestamps in times with the event times of vals.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) AssignAll(vals []T, times []int64) {
	s.config.assignAll(erased.SliceOf(vals), times)
}

func (c *config) assignAll(vals erased.Slice, times []int64) {
	if c != nil && c.assign != nil {
		c.assign(vals, times)
	}
}

func toMillis(t time.Time) int64 {
	if t.IsZero() {
		return None
	}
	return t.UnixMilli()
}
