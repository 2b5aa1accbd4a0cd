package master

import (
	"context"

	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
)

// checkDestinations refuses the start if the destination of a sink has output that the attempt does not know. The
// committers must be open.
func (m *Master) checkDestinations(ctx context.Context, attempt *recovery.Attempt) error {
	var all []recovery.Destination
	for _, n := range m.cfg.Graph.Nodes {
		if n.Role == graph.Sink {
			finder, _ := m.committers[n.ID].(prior.Finder)
			all = append(all, recovery.Destination{Sink: n.ID, Table: n.WritesTable(), Finder: finder})
		}
	}
	firstCheckpoint := attempt.NextID
	if err := attempt.CheckDestinations(ctx, all, m.cfg.Graph.Bounded()); err != nil {
		return err
	}
	if attempt.NextID == firstCheckpoint {
		return nil
	}
	// A committer may have read the first checkpoint id when it was created.
	m.Close()
	return m.openCommitters(ctx, attempt)
}
