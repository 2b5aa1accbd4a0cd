package endpoint

import (
	"math"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// sinkTimes applies --publish-from in a subtask of a sink, and measures the event times of the
// results that pass.
type sinkTimes struct {
	snapshot.Published
	c *stage.Context
	// from is the time of --publish-from. Without the flag it is math.MinInt64, and the tallies are nil.
	from                  int64
	held, heldAfterWarmUp *stage.Tally
	warnedUntimed         bool
	// backfills is true if a restore has reset event time after the warm-up.
	backfills bool
}

func newSinkTimes(c *stage.Context) sinkTimes {
	s := sinkTimes{Published: snapshot.Published{Newest: math.MinInt64, Watermark: math.MinInt64}, c: c, from: math.MinInt64}
	if c.Restore != nil && c.Restore.Published != nil {
		s.Published = *c.Restore.Published
	}
	if c.PublishFrom != nil {
		s.from, s.held = *c.PublishFrom, c.Tally(health.HeldBack).Exported()
		s.heldAfterWarmUp = c.Tally(health.HeldBackAfterWarmUp)
		s.backfills = s.Newest >= s.from && s.Watermark == math.MinInt64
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
	s.Newest = newest
	if held > 0 {
		s.countHeld(times, int64(held))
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

// countHeld counts the n results of a batch that are held back. After the warm-up it also warns,
// because the replaced job may never have seen their records.
func (s *sinkTimes) countHeld(times []int64, n int64) {
	if s.Watermark < s.from && !s.backfills {
		s.held.Add(n, nil)
		return
	}
	s.heldAfterWarmUp.Add(n, func() (string, string) {
		return "a result at " + humanize.EventTime(times[slices.IndexFunc(times, s.holds)]),
			"--publish-from " + humanize.EventTime(s.from) + " also holds back late and backfilled results after the " +
				"warm-up; to publish such results, restart with an earlier --publish-from"
	})
}

// admit returns the results of a batch that the sink writes. It does not change the batch, which
// other consumers may share.
func (s *sinkTimes) admit(b *stage.Rows) (vals erased.Slice, times []int64) {
	held := s.measure(b.Times)
	if held == 0 {
		return b.Vals, b.Times
	}
	vals, times = b.Layout.Records.Make(b.Len()-held), make([]int64, 0, b.Len()-held)
	for i, at := range b.Times {
		if !s.holds(at) {
			b.Layout.Records.Append(&vals, b.Val(i))
			times = append(times, at)
		}
	}
	return vals, times
}
