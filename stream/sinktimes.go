package stream

import (
	"math"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// sinkTimes applies --publish-from in a subtask of a sink, and measures the event times of the
// results that pass.
type sinkTimes struct {
	snapshot.Published
	c *stage.Context
	// from is the time of --publish-from. Without the flag it is math.MinInt64, and held is nil.
	from          int64
	held          *atomic.Int64
	warnedUntimed bool
}

func newSinkTimes(c *stage.Context) sinkTimes {
	s := sinkTimes{Published: snapshot.Published{Newest: math.MinInt64, Watermark: math.MinInt64}, c: c, from: math.MinInt64}
	if c.Restore != nil && c.Restore.Published != nil {
		s.Published = *c.Restore.Published
	}
	if c.PublishFrom != nil {
		s.from, s.held = *c.PublishFrom, c.Metrics.Counter("recordsHeldBack")
	}
	return s
}

// holds reports whether the result with this event time is held back.
func (s *sinkTimes) holds(at int64) bool { return at < s.from && at != connector.NoTimestamp }

// measure records a batch, and returns the number of its results that are held back.
func (s *sinkTimes) measure(times []int64) (held int) {
	oldest, newest := int64(math.MaxInt64), s.Newest
	for _, at := range times {
		if s.holds(at) {
			held++
			continue
		}
		oldest, newest = min(oldest, at), max(newest, at)
	}
	if s.Newest = newest; held > 0 {
		s.held.Add(int64(held))
	}
	switch {
	case held == len(times):
	case oldest == connector.NoTimestamp || s.Watermark == math.MaxInt64:
		s.Untimed = true
	case oldest <= s.Watermark:
		s.Lag = max(s.Lag, s.Watermark-oldest+1)
	}
	if oldest == connector.NoTimestamp && s.held != nil && !s.warnedUntimed {
		s.warnedUntimed = true
		s.c.Logger.Warn("--publish-from cannot hold back results without a timestamp, so the sink publishes them; give the source a watermark strategy with a timestamp function")
	}
	return held
}

// admit returns the results of a batch that the sink writes. It does not change the batch, which
// other consumers may share.
func admit[T any](s *sinkTimes, b *stage.Rows[T]) (vals []T, times []int64) {
	held := s.measure(b.Times)
	if held == 0 {
		return b.Vals, b.Times
	}
	vals, times = make([]T, 0, len(b.Vals)-held), make([]int64, 0, len(b.Vals)-held)
	for i, at := range b.Times {
		if !s.holds(at) {
			vals, times = append(vals, b.Vals[i]), append(times, at)
		}
	}
	return vals, times
}
