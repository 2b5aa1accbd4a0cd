package master

import (
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// warnOfExpiredState names the operators with a state that has expired completely since the snapshot. A time to live
// follows the wall clock, so the backlog of a longer pause meets no state: with 10 minutes and hourly runs, a duplicate
// passes although it was written a second after its original.
func warnOfExpiredState(r *worker.Restored, g *graph.Graph, from *snapshot.Metadata, now time.Time, log *slog.Logger) {
	downtime := now.Sub(time.UnixMilli(from.Triggered))
	for _, n := range g.Nodes {
		body, ok := n.Body.(interface {
			ShortestTTL(*snapshot.Operator) (string, time.Duration)
		})
		if !ok || r.Operator(n.ID) == nil {
			continue
		}
		if name, ttl := body.ShortestTTL(r.Operator(n.ID)); ttl > 0 && downtime > ttl {
			log.Warn("the job was down for longer than a time to live, so that state has expired and results can differ "+
				"from those of a continuous job; raise the time to live, or expire state in event time, as "+
				"stream.DedupeInEventTime does",
				"operator", n.ID, "state", name, "ttl", ttl, "downtime", downtime.Round(time.Millisecond))
		}
	}
}
