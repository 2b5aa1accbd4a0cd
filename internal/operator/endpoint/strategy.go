package endpoint

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file has what sources and assigners both do with a watermark strategy.

// describeStrategy enters a strategy into its node. bounded is true if the input of the node ends.
func describeStrategy(n *graph.Node, s *splittime.Strategy, bounded bool) {
	n.AssignsTimestamps, n.OutOfOrderness = s.Assign != nil, s.OutOfOrderness
	n.StrategyID = s.Identity()
	if s.LimitsAhead {
		n.MaxAhead = new(s.MaxAhead)
	}
	n.AlignGroup = s.Alignment.Group
	n.AlignDrift = time.Duration(s.Alignment.Drift) * time.Millisecond
	n.Options = map[string]string{"watermarks": s.String()}
	switch {
	case s.Excluded:
		n.EventTime = graph.NoEventTime
	case s.Generates():
		n.EventTime = graph.MakesWatermarks
	case bounded:
		n.EventTime = graph.HoldsUntilEnd
	default:
		n.EventTime = graph.HoldsForever
	}
}

// publishSlowest stores the slowest split in the metrics, for the warning about event time that stands still.
func publishSlowest(m *stage.Metrics, slowest stage.SlowestSplit, active bool) {
	if !active {
		m.Slowest.Store(nil)
	} else if old := m.Slowest.Load(); old == nil || *old != slowest {
		m.Slowest.Store(new(slowest))
	}
}

// whyDiscarded returns why the event time of a stored subtask does not hold for a strategy, or "" if it holds.
func whyDiscarded(from *stage.Restore, s *snapshot.Subtask, strategy string) string {
	switch {
	case s.EventTime == nil:
		return "the snapshot has no watermarks, as after a drain or an upgrade, or the configuration has discarded them"
	case from.SourcesDiffer:
		return "the sources of the job have changed"
	case !s.EventTime.HoldsFor(strategy):
		return "the watermark strategy has changed"
	}
	return ""
}

// notAhead returns the watermarks that are at most limit, so that a restart cures one that a generator has set too far.
func notAhead(times []splittime.Split, limit int64) []splittime.Split {
	return slices.DeleteFunc(slices.Clone(times), func(t splittime.Split) bool { return t.Watermark > limit })
}

// latestWatermark returns the highest watermark that correct records can have caused by now.
func latestWatermark(c *stage.Context, splits *splittime.Tracker) int64 {
	strategy := splits.Strategy()
	return strategy.Limit(c.Now())
}
