// Package stall finds operators whose event time stands still, and names the cause.
package stall

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// An operator is stalled once records have arrived for stallAfter while its event
// time stood still. The time between warnings then doubles up to maxStallInterval.
const (
	stallAfter       = 20 * time.Second
	maxStallInterval = 10 * time.Minute
)

// Detector finds operators with windows or event timers whose event time stands still although
// records arrive. It is not safe for concurrent use.
type Detector struct {
	log       *slog.Logger
	operators map[string]*eventTimeProgress
}

// NewDetector returns a detector that logs its warnings to log.
func NewDetector(log *slog.Logger) *Detector {
	return &Detector{log: log, operators: map[string]*eventTimeProgress{}}
}

// Stall is an operator whose event time stands still.
type Stall struct {
	Operator string
	Since    time.Time
	// Cause names the source or split that holds event time, with a remedy.
	Cause string
	// Source is the time origin that holds event time, and Split is the responsible split, if there is one. Both are empty if
	// the watermarks are only queued behind a slow operator.
	Source, Split string
	// Folder is the folder that the source watches, if no split is responsible.
	Folder string
}

type eventTimeProgress struct {
	watermark, records int64
	// since is when the first record arrived at this watermark; zero before that.
	since time.Time
	// next is the earliest time for a warning, and interval the time until the one after.
	next     time.Time
	interval time.Duration
	stalled  bool
}

// Check logs the warnings that are due and returns the current stalls. metrics are
// those of the running attempt, by operator and subtask.
func (d *Detector) Check(g *graph.Graph, metrics map[string][]*stage.Metrics, now time.Time) []Stall {
	var stalls []Stall
	for _, n := range g.Nodes {
		waits := slices.ContainsFunc(metrics[n.ID], func(m *stage.Metrics) bool { return m.Gauge(stage.WaitingGauge) > 0 })
		if n.EventTime != graph.UsesEventTime || waits {
			continue
		}
		p, arrived := d.update(n.ID, metrics[n.ID], now)
		due := arrived && !now.Before(p.next)
		if !due && !p.stalled {
			continue
		}
		s := eventTimeHolder(n, metrics, p.watermark)
		p.stalled = s.Cause != ""
		if !p.stalled {
			continue
		}
		if due {
			p.interval = min(2*p.interval, maxStallInterval)
			p.next = now.Add(p.interval)
			d.log.Warn("records arrive but event time stands still, so no window or event timer fires",
				"operator", n.ID, "watermark", humanize.EventTime(p.watermark), "for", now.Sub(p.since).Round(time.Second), "cause", s.Cause)
		}
		s.Operator, s.Since = n.ID, p.since
		stalls = append(stalls, s)
	}
	return stalls
}

// update records the progress of an operator and reports whether records have
// arrived since the last call.
func (d *Detector) update(operator string, subtasks []*stage.Metrics, now time.Time) (p *eventTimeProgress, arrived bool) {
	watermark, records := int64(math.MaxInt64), int64(0)
	for _, m := range subtasks {
		watermark, records = min(watermark, m.Watermark.Load()), records+m.RecordsIn.Load()
	}
	p = d.operators[operator]
	if p == nil || watermark != p.watermark || records < p.records {
		p = &eventTimeProgress{watermark: watermark, records: records}
		d.operators[operator] = p
	}
	arrived, p.records = records > p.records, records
	if arrived && p.since.IsZero() {
		p.since = now
		p.next = now.Add(stallAfter)
		p.interval = stallAfter
	}
	return p, arrived
}

// eventTimeHolder describes the source or split that holds the event time of an
// operator, with a remedy. The cause is "" if standing still is expected, as
// before the end of a bounded source without watermarks.
func eventTimeHolder(n *graph.Node, metrics map[string][]*stage.Metrics, watermark int64) Stall {
	type holder struct {
		source  *graph.Node
		subtask int
		*stage.SlowestSplit
	}
	var holders []holder
	for _, source := range n.TimeOrigins() {
		for subtask, m := range metrics[source.ID] {
			if slowest := m.Slowest.Load(); slowest != nil {
				holders = append(holders, holder{source, subtask, slowest})
			}
		}
	}
	if len(holders) == 0 {
		return Stall{}
	}
	h := slices.MinFunc(holders, func(a, b holder) int { return cmp.Compare(a.Watermark, b.Watermark) })
	source := fmt.Sprintf("%s %q (%s)", h.source.Role, h.source.ID, h.source.Site)
	s := Stall{Source: h.source.ID, Folder: h.Folder.Name}
	// A source that keeps up waits for its next discovery most of the time, so that alone explains no stall.
	hasSentMore := metrics[h.source.ID][h.subtask].Watermark.Load() > watermark
	switch {
	case h.source.EventTime == graph.HoldsUntilEnd:
	case h.source.EventTime == graph.HoldsForever:
		s.Cause = source + " has no watermark strategy; give it watermark.Bounded, or watermark.NoEventTime if it takes no part in event time"
	case h.AwaitsRedelivery:
		s.Cause = source + " waits for its queue to repeat the messages of the previous run (RedeliveryDelay); this ends by itself"
	case h.Folder.GrowingFile != "" && h.Watermark <= watermark:
		s.Cause = fmt.Sprintf("%s waits until the file %q has stopped growing, and is older than any file.QuietFor; rotate the file, or exclude it with file.Ignore",
			source, h.Folder.GrowingFile)
	case h.AwaitsDiscovery && !hasSentMore:
		s.Cause = source + " waits for a discovery of new splits to finish; check that discovery succeeds and that its interval is short"
	case h.Watermark > watermark:
		s.Source, s.Cause = "", "the watermarks of the sources are queued behind a slow operator; see which stage is busy"
	case metrics[h.source.ID][h.subtask].CounterValue(health.Ahead.Describe().Counter) > 0:
		s.Split = h.ID
		s.Cause = fmt.Sprintf("subtask %d of %s has %s, and has had records that are ahead of the clock by more than MaxAhead, "+
			"which wait until the clock gets there; check their timestamps, or raise MaxAhead in the watermark strategy; "+
			"if its input is quiet, add Idle or FollowWallClock", h.subtask, source, describeWatermark(h.Watermark))
	case h.AwaitsInput && s.Folder != "":
		s.Cause = fmt.Sprintf("%s waits for the next file in %s; add Idle or FollowWallClock to the watermark strategy to limit that", source, s.Folder)
	case h.AwaitsInput:
		s.Cause = source + " has nothing to read, and waits for its next file or partition; add Idle or FollowWallClock to the watermark strategy to limit that"
	case h.source.ReplacesEventTime() && h.ID == "":
		s.Cause = fmt.Sprintf("subtask %d of %s has %s; if the subtask gets no records, add Idle or FollowWallClock to the watermark strategy, otherwise check the timestamps of its records",
			h.subtask, source, describeWatermark(h.Watermark))
	case h.ID == "":
		s.Cause = fmt.Sprintf("subtask %d of %s is waiting for a split", h.subtask, source)
	default:
		s.Split = h.ID
		s.Cause = fmt.Sprintf("split %q of %s has %s; if the split is quiet, add Idle or FollowWallClock to the watermark strategy, otherwise check the timestamps of its records",
			h.ID, source, describeWatermark(h.Watermark))
	}
	return s
}

func describeWatermark(millis int64) string {
	if millis == math.MinInt64 {
		return "no watermark yet"
	}
	return "the watermark " + humanize.EventTime(millis)
}
