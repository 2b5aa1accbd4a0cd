package streamtest

import (
	"math"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// Source is an unbounded source that a test feeds while a job runs. It works with Start and with
// package runner. Its methods may be called from any goroutine, also while no job is running, and
// do not wait for the job. They report misuse with t.Error.
//
// Like a log, a Source keeps everything that it was given. A job that restarts reads the records
// and watermarks after its checkpoint again, in the same order. The job must therefore not modify
// data to which a record refers.
//
// The records that are pushed before the job starts are the initial load; see stream.LoadFirst.
//
// In a job that runner.Start runs, write the output to a sink of package connector/collect, and wait for it with the
// sink's method Wait.
type Source[T any] struct {
	log sourceLog
	// records has an element for each element of log.times, and is guarded by log.mu.
	records []T
}

// sourceLog is the part of a Source that does not depend on the type of its records. Its slices
// only grow.
type sourceLog struct {
	t testing.TB

	mu         sync.Mutex
	times      []int64
	watermarks []loggedWatermark
	ended      bool
	// readers holds the readers that are open.
	readers map[*logReader]bool
}

// loggedWatermark is a watermark and the number of records that precede it.
type loggedWatermark struct {
	millis int64
	after  int
}

// NewSource returns an empty source.
func NewSource[T any](t testing.TB) *Source[T] {
	return &Source[T]{log: sourceLog{t: t, readers: map[*logReader]bool{}}}
}

// Stream adds the source to a job, as stream.From does. One subtask reads all records.
//
// Without a strategy, the event times are those of PushAt, and only Watermark and End advance event
// time. With a strategy, such as the one that the job uses in production, the strategy generates
// the watermarks, and a call of Watermark fails the job.
func (s *Source[T]) Stream(j *stream.Job, id string, strategy ...watermark.Strategy[T]) stream.Stream[T] {
	c := &logSource[T]{source: s, scripted: len(strategy) == 0}
	if c.scripted {
		strategy = []watermark.Strategy[T]{fixedWatermark[T](&c.watermark)}
	}
	return stream.FromWith(j, id, c, []stream.Option{stream.Parallelism(1)}, strategy...)
}

// Push appends records that have no event time, unless the strategy passed to Stream assigns it.
func (s *Source[T]) Push(vals ...T) {
	s.log.t.Helper()
	s.PushAt(time.Time{}, vals...)
}

// PushAt appends records with the event time at.
func (s *Source[T]) PushAt(at time.Time, vals ...T) {
	s.log.t.Helper()
	s.log.change("Push", func() {
		s.records = append(s.records, vals...)
		for range vals {
			s.log.times = append(s.log.times, eventMillis(at))
		}
	})
}

// Watermark appends a watermark, which the source emits after the records pushed so far and before
// all later records. at must not be before the previous watermark.
func (s *Source[T]) Watermark(at time.Time) {
	s.log.t.Helper()
	s.log.watermark(at.UnixMilli())
}

// End ends the input after the records pushed so far. The source accepts no further call.
func (s *Source[T]) End() {
	s.log.t.Helper()
	s.log.change("End", func() { s.log.ended = true })
}

func (l *sourceLog) watermark(millis int64) {
	l.t.Helper()
	current := int64(math.MinInt64)
	l.change("Watermark", func() {
		if n := len(l.watermarks); n > 0 {
			current = l.watermarks[n-1].millis
		}
		if millis > current {
			l.watermarks = append(l.watermarks, loggedWatermark{millis, len(l.times)})
		}
	})
	if millis < current {
		l.t.Errorf("Watermark(%s) is before the current watermark %s; event time cannot go backward", formatMillis(millis), formatMillis(current))
	}
}

// change calls apply with the lock held, and wakes the readers. step names the caller in messages.
func (l *sourceLog) change(step string, apply func()) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		l.t.Errorf("%s after End: the source has ended", step)
		return
	}
	apply()
	for r := range l.readers {
		r.ctx.Wake()
	}
}
