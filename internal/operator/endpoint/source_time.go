package endpoint

import (
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// sharedTime is a source subtask's side of the source's frontier. The subtask reports the event time of its own splits,
// and passes on that of the whole source.
type sharedTime struct {
	ctx *stage.Context
	// generates is true if the strategy makes watermarks, and mayIdle if it has Idle.
	generates, mayIdle bool
	bounded            bool
	// wallLag is the argument of FollowWallClock, or 0.
	wallLag time.Duration

	// seq is the number of the last event from the enumerator.
	seq      int64
	reported frontier.Report
	// emitted is the watermark that the subtask has passed on.
	emitted int64
	// reached is the last frontier.Progress.Reached that shareQuietTime has seen.
	reached int64
	// hasRead is true once the subtask has had a split.
	hasRead bool
	// awaitsEnumerator is true while the subtask has a watermark but the enumerator has not started. If the subtask read
	// on, a restore would move a punctuated watermark behind records that follow it.
	awaitsEnumerator bool
	withoutSplits
}

func (s *sharedTime) join(c *stage.Context, strategy *splittime.Strategy, bounded bool) {
	*s = sharedTime{
		ctx: c, generates: strategy.Generates(), mayIdle: strategy.Idle > 0, bounded: bounded,
		wallLag: time.Duration(strategy.WallLag) * time.Millisecond,
		emitted: watermark.None, reached: watermark.None,
	}
	s.floor = watermark.None
	c.Frontier.Join(c.Subtask, s.generates, c.Wake)
}

// owesReport reports whether the event time of the source waits for the subtask to report an event of the enumerator.
func (s *sharedTime) owesReport() bool { return s.generates && s.reported.Seq < s.seq }

// advance reports the event time of the subtask's splits, and returns the event
// time that the subtask passes on. A limit below watermark.End keeps the subtask active, at that watermark.
func (s *sharedTime) advance(splits *splittime.Tracker, limit int64) (wm int64, idle bool) {
	s.shareQuietTime(splits)
	slowest, reads := s.report(splits, limit)

	// Without watermarks there is nothing to share, and the status only matters to a later assigner.
	wm, idle = watermark.None, splits.Idle()
	if s.generates {
		wm, slowest.AwaitsDiscovery, idle = s.sourceTime()
		isWithheld := wm == watermark.None && slowest.Watermark != watermark.None
		s.awaitsEnumerator = isWithheld && !s.ctx.Frontier.Progress(s.ctx.Subtask).Started
	}
	if !slowest.AwaitsRedelivery {
		wm, idle = s.follow(splits, wm, idle)
	}
	s.emitted = max(s.emitted, wm)

	if reads {
		publishSlowest(s.ctx.Metrics, slowest, true)
	} else {
		s.publishWait(slowest.AwaitsDiscovery, idle)
	}
	return s.emitted, idle
}

// report passes the event time of the subtask's splits to the frontier. reads is false if none of them holds event time.
func (s *sharedTime) report(splits *splittime.Tracker, limit int64) (slowest stage.SlowestSplit, reads bool) {
	slowest.ID, slowest.Watermark, reads = splits.Slowest()
	if splits.Len() > 0 { // A reader can also begin a split with its first record.
		s.wait = frontier.NotWaiting
	} else if splits.Idle() {
		slowest.Watermark = max(slowest.Watermark, splits.Finished())
	}
	if limit < watermark.End {
		slowest.Watermark = min(slowest.Watermark, limit)
		slowest.AwaitsRedelivery = true
		reads = true
	}
	r := frontier.Report{Lowest: slowest.Watermark, Idle: !reads, Seq: s.seq, Wait: s.wait, Floor: s.floor, HasRead: s.hasRead}
	r.HasSplits = splits.Len() > 0
	if r != s.reported {
		s.reported = r
		s.ctx.Frontier.Report(s.ctx.Subtask, r)
	}
	return slowest, reads
}

// sourceTime returns the event time of the whole source. awaitsDiscovery is true if no split keeps it from being higher.
func (s *sharedTime) sourceTime() (wm int64, awaitsDiscovery, idle bool) {
	wm, awaitsDiscovery, isQuiet := s.ctx.Frontier.Released(s.ctx.Subtask)
	if isQuiet && s.wallLag > 0 {
		// No split is left whose watermark could follow the wall clock.
		if at := s.ctx.Frontier.QuietAt(s.wallLag); !at.IsZero() {
			wm = max(wm, at.Add(-s.wallLag).UnixMilli()-1)
		}
	}
	// Even a source without any split holds event time, because its first split may have old records.
	idle = isQuiet && s.mayIdle
	if idle && s.bounded {
		// Without splits, the source is about to end. If another input overtook it meanwhile, the results that its end
		// releases would be late.
		idle = s.ctx.Frontier.Progress(s.ctx.Subtask).HasSplits
	}
	return wm, awaitsDiscovery, idle
}

// publishWait stores in the metrics why a subtask without an active split holds event time. It stores nothing while
// another subtask reads, because the slowest split of that subtask is the better explanation.
func (s *sharedTime) publishWait(awaitsDiscovery, idle bool) {
	p := s.ctx.Frontier.Progress(s.ctx.Subtask)
	holds := !idle && p.Quiet
	wait := stage.SlowestSplit{Watermark: s.emitted, AwaitsDiscovery: awaitsDiscovery, AwaitsInput: !awaitsDiscovery, Folder: p.Folder}
	publishSlowest(s.ctx.Metrics, wait, holds)
}

// leave is called when the input of the subtask has ended.
func (s *sharedTime) leave() {
	s.ctx.Frontier.Leave(s.ctx.Subtask)
	s.ctx.Metrics.Slowest.Store(nil)
}
