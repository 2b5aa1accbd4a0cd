package watermark

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
)

// The methods of a Strategy are compiled for each type of records, so they leave their work to functions without a type.

// Idle excludes a split from the minimum once it has had nothing to read for d. Without Idle, a
// quiet split holds back event time, as does a watched folder without new files. d must be a positive whole number of milliseconds.
//
// The Kafka and file sources confirm that a split is empty, so a backlog, an unreachable server or
// a paused process never makes a split idle. If the reader does not implement
// connector.CatchUpReporter, the timeout runs while the reader is polled and returns no record of
// the split.
func (s Strategy[T]) Idle(d time.Duration) Strategy[T] {
	return strategyFor[T](withIdle(s.untyped(), d))
}

func withIdle(old *splittime.Strategy, d time.Duration) *splittime.Strategy {
	s := *old
	var err error
	if s.Idle, err = millis("idle timeout", d); err == nil && d == 0 {
		err = errors.New("idle timeout 0s: it must be positive")
	}
	s.Err = cmp.Or(s.Err, err, checkIdleOrFollowing(&s))
	return &s
}

// FollowWallClock closes the last windows of a quiet input. Once a split has had
// nothing to read for lag, in the sense of Idle, its watermark follows the wall
// clock at that distance until the split has records again. A record that is then
// written more than lag after its event time is late, so results depend on when
// records arrive. The option replaces Idle and cannot be combined with it. lag is a
// positive whole number of milliseconds.
func (s Strategy[T]) FollowWallClock(lag time.Duration) Strategy[T] {
	return strategyFor[T](withFollowWallClock(s.untyped(), lag))
}

func withFollowWallClock(old *splittime.Strategy, lag time.Duration) *splittime.Strategy {
	s := *old
	var err error
	s.WallLag, err = millis("watermark.FollowWallClock", lag)
	switch {
	case err != nil:
	case lag == 0:
		err = errors.New("watermark.FollowWallClock 0s: the lag must be positive")
	case !s.Generates():
		err = errors.New("watermark.FollowWallClock: " + noWatermarks)
	}
	s.Err = cmp.Or(s.Err, err, checkIdleOrFollowing(&s))
	return &s
}

const noWatermarks = "the strategy makes no watermarks; begin with watermark.Bounded, Monotonous or Custom"

func checkIdleOrFollowing(s *splittime.Strategy) error {
	if s.Idle > 0 && s.WallLag > 0 {
		return errors.New("watermark.FollowWallClock and Idle exclude each other, because an idle split has no watermark: remove Idle")
	}
	return nil
}

// MaxAhead sets how far the event time of a record may be ahead of the time at which the record was written. That is
// the source's timestamp, such as Kafka's, or the wall clock if that is earlier or the source has no timestamps. The
// default is one second.
//
// A record that is further ahead is processed, but does not advance event time, so it makes no other record late. If no
// correct record follows in its split, it advances event time when the clock gets there. Give a simulation or a forecast,
// whose times are meant to be in the future, a d that covers them.
func (s Strategy[T]) MaxAhead(d time.Duration) Strategy[T] {
	return strategyFor[T](withMaxAhead(s.untyped(), d))
}

func withMaxAhead(old *splittime.Strategy, d time.Duration) *splittime.Strategy {
	s := *old
	var err error
	s.MaxAhead, err = millis("watermark.MaxAhead", d)
	s.LimitsAhead = true
	s.Err = cmp.Or(s.Err, err)
	return &s
}

// Align pauses reading while the watermark is more than drift ahead of the minimum watermark of a
// group. The group consists of all splits, in all subtasks, of the job's sources that name it.
// Alignment bounds the state of an operator that joins a fast and a slow source.
//
// Idle splits and sources that have ended do not count. A source that has no watermark yet holds
// back the others, and so does a quiet source without an Idle timeout. The records of one batch may
// exceed the drift.
//
// group must not be empty. drift must be a whole number of milliseconds and not negative.
func (s Strategy[T]) Align(group string, drift time.Duration) Strategy[T] {
	return strategyFor[T](withAlign(s.untyped(), group, drift))
}

// alignInterval is the default of AlignInterval.
const alignInterval = time.Second

func withAlign(old *splittime.Strategy, group string, drift time.Duration) *splittime.Strategy {
	s := *old
	var err error
	s.Alignment.Group = group
	s.Alignment.Drift, err = millis("drift of a watermark alignment", drift)
	if s.Alignment.Interval == 0 {
		s.Alignment.Interval = alignInterval.Milliseconds()
	}
	switch {
	case err != nil:
	case group == "":
		err = errors.New("a watermark alignment needs the name of a group")
	case !s.Generates():
		err = fmt.Errorf("watermark alignment %q: %s", group, noWatermarks)
	}
	s.Err = cmp.Or(s.Err, err)
	return &s
}

// AlignInterval sets the longest time between two comparisons of a group's watermarks. They are
// also compared whenever a watermark has advanced by the drift. The default is 1 s. Call it after
// Align.
func (s Strategy[T]) AlignInterval(d time.Duration) Strategy[T] {
	return strategyFor[T](withAlignInterval(s.untyped(), d))
}

func withAlignInterval(old *splittime.Strategy, d time.Duration) *splittime.Strategy {
	s := *old
	var err error
	if s.Alignment.Interval, err = millis("interval of a watermark alignment", d); err == nil && d == 0 {
		err = errors.New("interval 0s of a watermark alignment: it must be positive")
	}
	s.Err = cmp.Or(s.Err, err)
	return &s
}

// AlignUnalignedSplits accepts a source whose readers cannot pause individual splits. The source is
// then aligned as a whole, by the minimum watermark of its splits. Without this option, such a
// source fails as soon as one of its splits is ahead. Call it after Align.
func (s Strategy[T]) AlignUnalignedSplits() Strategy[T] {
	return strategyFor[T](withUnalignedSplits(s.untyped()))
}

func withUnalignedSplits(old *splittime.Strategy) *splittime.Strategy {
	s := *old
	s.Alignment.UnalignedSplits = true
	return &s
}

func millis(what string, d time.Duration) (int64, error) {
	if d < 0 || d%time.Millisecond != 0 {
		return 0, fmt.Errorf("%s %v: it must be a whole number of milliseconds, not negative", what, d)
	}
	return d.Milliseconds(), nil
}
