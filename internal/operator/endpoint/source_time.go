package endpoint

import (
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// sharedTime is a source subtask's side of the source's frontier.
type sharedTime struct {
	ctx *stage.Context
	// awaitDiscovery and wallLag are the options of the strategy that depend on discovery.
	awaitDiscovery bool
	wallLag        time.Duration

	// seq is the number of the last event from the enumerator.
	seq      int64
	reported frontier.Report
	// emitted is the watermark that the subtask has passed on.
	emitted int64
	// reached is the last frontier.Progress.Reached that shareQuietTime has seen.
	reached int64
	// hasRead is true once the subtask has had a split.
	hasRead bool
	withoutSplits
}

func (s *sharedTime) join(c *stage.Context, awaitDiscovery bool, wallLagMillis int64) {
	*s = sharedTime{
		ctx: c, awaitDiscovery: awaitDiscovery, wallLag: time.Duration(wallLagMillis) * time.Millisecond,
		emitted: watermark.None, reached: watermark.None,
	}
	s.floor = watermark.None
	c.Frontier.Join(c.Subtask, awaitDiscovery || wallLagMillis > 0)
}

// advance reports the event time of the subtask's splits, and returns the event
// time that the subtask passes on. A limit below watermark.End keeps the subtask active, at that watermark.
func (s *sharedTime) advance(splits *splittime.Tracker, limit int64) (wm int64, idle bool) {
	s.shareQuietTime(splits)
	f := s.ctx.Frontier
	id, lowest, active := splits.Slowest()
	wm, idle = splits.Watermark(), splits.Idle()
	if splits.Len() > 0 { // A reader can also begin a split with its first record.
		s.wait = frontier.NotWaiting
	} else if idle {
		lowest = max(lowest, splits.Finished())
		if s.wait == frontier.NotWaiting {
			wm = max(wm, lowest)
		}
	}
	limited := limit < watermark.End
	if limited {
		lowest = min(lowest, limit)
		wm = min(wm, limit)
		active = true
		idle = false
	}
	slowest := stage.SlowestSplit{ID: id, Watermark: lowest, AwaitsRedelivery: limited}
	if !s.awaitDiscovery {
		s.emitted = max(s.emitted, wm)
	}
	r := frontier.Report{Lowest: lowest, Emitted: s.emitted, Idle: !active, Seq: s.seq, Wait: s.wait, Floor: s.floor}
	r.HasRead = s.hasRead
	if r != s.reported {
		s.reported = r
		f.Report(s.ctx.Subtask, r)
	}
	if s.awaitDiscovery {
		wm, slowest.AwaitsDiscovery, idle = f.Released()
		if slowest.AwaitsDiscovery {
			slowest.Watermark, active = wm, true
		}
	}
	if idle && s.wallLag > 0 {
		// No split is left whose watermark could follow the wall clock.
		if at := f.QuietAt(s.wallLag); !at.IsZero() {
			wm, idle = at.Add(-s.wallLag).UnixMilli()-1, false
		}
	}
	if !limited {
		wm, idle = s.follow(splits, wm, idle)
	}
	s.emitted = max(s.emitted, wm)
	if s.wait == frontier.ForInput && !active && !idle {
		slowest = stage.SlowestSplit{Watermark: s.emitted, AwaitsInput: true}
		active = true
	}
	publishSlowest(s.ctx.Metrics, slowest, active)
	return s.emitted, idle
}

// leave is called when the input of the subtask has ended.
func (s *sharedTime) leave() {
	s.ctx.Frontier.Leave(s.ctx.Subtask)
	s.ctx.Metrics.Slowest.Store(nil)
}
