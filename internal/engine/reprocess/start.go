package reprocess

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Resolve returns the times of an attempt, and logs their effect. stored are the times of the run
// that the attempt continues. restores is true if the attempt restores a snapshot. Resolve returns
// an error if a start from scratch would publish a partial window, total or table.
func Resolve(g *graph.Graph, stored snapshot.Reprocess, restores bool, log *slog.Logger) (snapshot.Reprocess, error) {
	asked := g.Reprocess
	if restores && asked.StartAt != nil {
		if stored.StartAt == nil || *stored.StartAt != *asked.StartAt {
			log.Warn("ignoring --start-at, because the job resumes from a snapshot; it applies only to a start with empty state, as with --fresh", "start_at", Format(*asked.StartAt))
		}
		asked.StartAt = nil
	}
	r := asked.Or(stored)
	if !restores && r.StartAt != nil {
		if err := startFromScratch(g, &r, log); err != nil {
			return r, err
		}
	}
	if r.PublishFrom == nil {
		return r, nil
	}
	if restores && stored.PublishFrom != nil && *r.PublishFrom < *stored.PublishFrom {
		log.Warn("--publish-from was lowered, but the results that the job has already held back are never published", "from", Format(*stored.PublishFrom), "to", Format(*r.PublishFrom))
	}
	if i := slices.IndexFunc(g.Nodes, followsWallClock); i >= 0 {
		log.Warn("processing-time windows give their results the current time, so --publish-from does not hold back the results of old records", "operator", g.Nodes[i].ID)
	}
	log.Info("the sinks publish only results with this event time or a later one", "publish_from", Format(*r.PublishFrom))
	return r, nil
}

// startFromScratch selects the sources of r.StartAt, and validates r.PublishFrom or sets its default.
func startFromScratch(g *graph.Graph, r *snapshot.Reprocess, log *slog.Logger) error {
	r.Sources = nil
	// complete holds the event time from which the output of a node misses no skipped record.
	complete, latest := map[*graph.Node]int64{}, *r.StartAt
	var limiting string
	var unbounded []string
	for _, n := range g.Nodes {
		from := *r.StartAt
		for _, e := range n.Inputs {
			from = max(from, complete[e.From])
		}
		switch {
		case n.Role == graph.Source && n.EventTime != graph.NoEventTime:
			r.Sources = append(r.Sources, n.ID)
			if err := CheckTotals(g, n); err != nil && n.Input().StartsAtTime() {
				return err
			}
		case hasFixedWindows(n):
			for w := range n.Windows.Assigner.Windows(from - 1) {
				from = w.End
			}
		case hasCustomWindows(n) && (r.PublishFrom == nil || r.Derived):
			return fmt.Errorf("with --start-at %s, operator %q would publish partial windows, and only its function knows when they end: "+
				"also pass --publish-from, with a time that is at least the longest window after the start", Format(*r.StartAt), n.ID)
		case needsAllRecords(n): // CheckTotals decides.
		case n.Role == graph.Operator && n.Stateful && !n.Asynchronous && !n.ReplacesEventTime():
			unbounded = append(unbounded, n.ID)
		}
		complete[n] = from
		if from > latest {
			latest, limiting = from, fmt.Sprintf(", because a window of operator %q begins before the start", n.ID)
		}
	}
	if r.PublishFrom == nil || r.Derived {
		r.PublishFrom, r.Derived = &latest, true
	}
	if *r.PublishFrom < latest {
		return fmt.Errorf("with --start-at %s, results are complete only from %s%s, but --publish-from is %s: start earlier, or publish later",
			Format(*r.StartAt), Format(latest), limiting, Format(*r.PublishFrom))
	}
	if len(unbounded) > 0 {
		log.Warn("the results of these operators are incomplete where they depend on records before --start-at, as broadcast rules, long sessions and the state of functions can",
			"operators", unbounded, "start_at", Format(*r.StartAt))
	}
	return nil
}

// hasFixedWindows reports whether n has event-time windows whose bounds do not depend on the records.
func hasFixedWindows(n *graph.Node) bool {
	if n.Windows == nil {
		return false
	}
	spec := n.Windows.Assigner.Spec()
	return spec.EventTime() && spec.Kind != windowkind.Session && spec.Kind != windowkind.Custom
}

// hasCustomWindows reports whether n has event-time windows of window.By.
func hasCustomWindows(n *graph.Node) bool {
	return n.Windows != nil && n.Windows.Assigner.Spec().EventTime() && n.Windows.Assigner.Spec().Kind == windowkind.Custom
}

func followsWallClock(n *graph.Node) bool {
	return n.Windows != nil && n.Windows.Assigner.Spec().Processing
}
