package observe

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func (f *facts) failingCheckpoints() []rest.Finding {
	var failed []coord.Notice
	for _, n := range slices.Backward(f.snapshots) {
		if n.Kind == snapshot.Savepoint {
			continue
		}
		// A failed attempt aborts its checkpoints, and the failure has its own finding.
		if n.Err == nil || len(f.attempts) > 0 && n.Triggered < f.attempts[len(f.attempts)-1].Started {
			break
		}
		failed = append(failed, n)
	}
	if len(failed) == 0 {
		return nil
	}
	x := rest.Finding{
		Level: rest.LevelError, Rule: "checkpoints-failing", Summary: fmt.Sprintf("Checkpoints are failing: the last %d have failed", len(failed)),
		Advice: "Exactly-once output is not committed until a checkpoint completes. The last error: " + firstLine(failed[0].Err.Error()),
	}
	if len(failed) == 1 {
		x.Level, x.Summary = rest.LevelWarning, fmt.Sprintf("Checkpoint %d has failed", failed[0].ID)
	}
	return []rest.Finding{x}
}

func (f *facts) slowSnapshots() []rest.Finding {
	for _, n := range f.state.Pending {
		if !f.isOverdue(n.Triggered) {
			continue
		}
		x := rest.Finding{Level: rest.LevelWarning, Rule: "slow-snapshot"}
		awaited := "the checkpoint storage"
		if i := slices.IndexFunc(f.Stages, func(s rest.StageReport) bool { return n.Stages[s.ID].Acked < len(s.Subtasks) }); i >= 0 {
			x.Operator, awaited = f.Stages[i].ID, f.name(f.Stages[i].ID)
		}
		x.Summary = fmt.Sprintf("Slow snapshot: %s %d has run for %s and is waiting for %s", n.Kind.Noun(), n.ID, f.age(n.Triggered), awaited)
		return []rest.Finding{x}
	}
	return nil
}

func (f *facts) slowCommits() (all []rest.Finding) {
	for _, sink := range slices.Sorted(maps.Keys(f.state.CommitLags)) {
		if lag := f.state.CommitLags[sink]; lag >= max(slowCommit, f.state.CheckpointInterval) {
			all = append(all, rest.Finding{
				Level: rest.LevelWarning, Rule: "commit-lag", Operator: sink,
				Summary: fmt.Sprintf("Output is delayed: the commits of %s are %s behind", f.name(sink), humanize.Age(lag.Milliseconds())),
				Advice:  "Records become visible when they are committed. Check the sink's destination, or raise the checkpoint interval to commit fewer files or transactions.",
			})
		}
	}
	return all
}

// isOverdue reports whether a snapshot should have completed since the given time.
func (f *facts) isOverdue(since int64) bool {
	return f.Time-since >= max(slowSnapshot.Milliseconds(), 3*f.CheckpointInterval)
}

// overdueCheckpoint reports that the coordinator begins no checkpoints, as when commits do not return.
func (f *facts) overdueCheckpoint() []rest.Finding {
	since := f.runningSince
	if n := len(f.snapshots); n > 0 {
		since = max(since, f.snapshots[n-1].Triggered+f.snapshots[n-1].Duration.Milliseconds())
	}
	if f.CheckpointInterval == 0 || len(f.state.Pending) > 0 || f.regionsDown > 0 || !f.isOverdue(since) {
		return nil
	}
	return []rest.Finding{{
		Level: rest.LevelWarning, Rule: "checkpoint-overdue", Summary: "No checkpoint has begun for " + f.age(since),
		Advice: "Checkpoints pause while commits are slow, or too many are outstanding. Check the systems that the sinks commit to.",
	}}
}
