package observe

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// maxSnapshots is how many ended snapshots a recorder keeps.
const maxSnapshots = 100

// SnapshotEnded records a snapshot that has completed or failed.
func (r *Recorder) SnapshotEnded(n coord.Notice) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.snapshots = appendLimited(r.snapshots, n, maxSnapshots)
	if n.Err != nil || n.Kind == snapshot.Savepoint {
		return
	}
	took := n.Duration.Milliseconds()
	r.lastCheckpoint = &rest.LastCheckpoint{ID: n.ID, Completed: n.Triggered + took, Duration: took, Bytes: n.Bytes}
	r.stateBytes = n.StateBytes
}

// appendLimited appends v, and removes the oldest element if there are more than limit.
func appendLimited[T any](list []T, v T, limit int) []T {
	return append(slices.Delete(list, 0, max(len(list)+1-limit, 0)), v)
}

// Snapshots returns the snapshots in progress and those that have ended recently.
func (r *Recorder) Snapshots() rest.Snapshots {
	s := r.state()
	r.mu.Lock()
	ended := slices.Clone(r.snapshots)
	r.mu.Unlock()
	doc := rest.Snapshots{Snapshots: []rest.Snapshot{}}
	for _, n := range ended {
		doc.Snapshots = append(doc.Snapshots, describeSnapshot(s.Plan, n))
	}
	for _, n := range s.Pending {
		// The snapshot may have ended since the state was read.
		if !slices.ContainsFunc(ended, func(o coord.Notice) bool { return o.ID == n.ID && o.Triggered == n.Triggered }) {
			sn := describeSnapshot(s.Plan, n)
			sn.State, sn.Duration = "in progress", max(r.now().UnixMilli()-n.Triggered, 0)
			doc.Snapshots = append(doc.Snapshots, sn)
		}
	}
	slices.SortFunc(doc.Snapshots, func(a, b rest.Snapshot) int {
		return cmp.Or(cmp.Compare(b.Triggered, a.Triggered), cmp.Compare(b.ID, a.ID))
	})
	return doc
}

func describeSnapshot(plan *graph.Plan, n coord.Notice) rest.Snapshot {
	doc := rest.Snapshot{
		ID: n.ID, State: "completed", Savepoint: n.Kind == snapshot.Savepoint, Path: n.Path, Triggered: n.Triggered,
		Duration: n.Duration.Milliseconds(), Bytes: n.Bytes, FullBytes: n.FullBytes, Subtasks: n.Tasks, Acknowledged: n.Acked,
		Stages: []rest.SnapshotStage{},
	}
	if n.Err != nil {
		doc.State, doc.Failure = "failed", redact.Message(n.Err.Error())
	}
	millis := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	for _, s := range plan.Stages {
		p := n.Stages[s.ID]
		part := rest.SnapshotStage{Stage: s.ID, Subtasks: s.Parallelism, Acknowledged: p.Acked, Bytes: p.Bytes}
		if p.Acked > 0 {
			part.Slowest = &rest.SnapshotPhases{Subtask: p.Last, Wait: millis(p.Wait), Freeze: millis(p.Freeze), Write: millis(p.Write)}
		}
		doc.Stages = append(doc.Stages, part)
	}
	return doc
}
