package endpoint

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/watermark"
)

// This file has what sources and assigners do about records that are ahead; see splittime.Ahead.

// sourceTimes keeps the source's timestamps of a batch, which the timestamp function replaces.
type sourceTimes struct {
	// times is empty if the batch has no such timestamps.
	times []int64
}

// keep is called before the timestamp function. A source gives timestamps to all its records or to none, apart from
// single bad ones, so the two ends of a batch tell.
func (s *sourceTimes) keep(times []int64) {
	s.times = s.times[:0]
	if n := len(times); n > 0 && (times[0] != watermark.None || times[n-1] != watermark.None) {
		s.times = append(s.times, times...)
	}
}

// compact follows a stamper that diverts; kept is its result.
func (s *sourceTimes) compact(kept []int) {
	if len(s.times) == 0 {
		return
	}
	for to, from := range kept {
		s.times[to] = s.times[from]
	}
	s.times = s.times[:len(kept)]
}

// last returns the timestamps of the last n records of the batch, or nil.
func (s *sourceTimes) last(n int) []int64 {
	if len(s.times) == 0 {
		return nil
	}
	return s.times[len(s.times)-n:]
}

// getsSourceTimes reports whether all records reach a node with the timestamps that their sources gave them. Any other
// time, such as that of an earlier strategy, does not tell when a record was written.
func getsSourceTimes(n *graph.Node) bool {
	return !slices.ContainsFunc(n.Inputs, func(e graph.Edge) bool {
		switch from := e.From; from.Kind {
		case "source":
			return from.AssignsTimestamps
		case "map", "filter", "flatmap", "async-map":
			return !getsSourceTimes(from)
		}
		return true
	})
}

// releaseAhead calls Tracker.ReleaseAhead. backlogRead is true once a scheduled run has read all that was written before
// the start of the clock.
func releaseAhead(c *stage.Context, splits *splittime.Tracker, clock *pollClock, backlogRead bool) {
	if !splits.HasAhead() {
		return
	}
	readUntil := watermark.None
	if backlogRead {
		readUntil = clock.start.UnixMilli()
	}
	splits.ReleaseAhead(c.Now(), readUntil)
}

// aheadCount reports the records that were ahead.
type aheadCount struct {
	// published is the part of the tracker's count that has been reported. tally is nil before the first record.
	published int64
	tally     *stage.Tally
}

// publish reports the records that the tracker has counted since the last call.
func (a *aheadCount) publish(c *stage.Context, splits *splittime.Tracker) {
	n := splits.Ahead() - a.published
	if n == 0 {
		return
	}
	a.published += n
	if unit, _ := wrongUnit(splits.LastAhead(), c.Now); unit != "" { // That reason has a better remedy.
		c.Metrics.Counter(health.Ahead.Describe().Counter).Add(n)
		return
	}
	if a.tally == nil {
		a.tally = c.Tally(health.Ahead)
	}
	a.tally.Add(n, nil)
}
