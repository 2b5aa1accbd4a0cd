package master

import (
	"context"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/jobcontext"
)

// CheckStart returns the refusals that need no claim. A host calls it before it takes a lease or calls Recover, so that
// such a refusal fences no running job and writes nothing. Recover repeats the checks.
func (m *Master) CheckStart(ctx context.Context) error {
	o := m.cfg.Start
	o.Job = m.cfg.Graph.Job
	o.StateRequired = m.cfg.Graph.StateRequired
	if err := recovery.CheckRequiredState(ctx, o); err != nil {
		return err
	}
	return m.checkBackend(ctx)
}

// sourceStart returns what the enumerator of a source needs in order to begin without stored positions.
func (m *Master) sourceStart(source *graph.Node, config Source) jobcontext.SourceStart {
	return jobcontext.SourceStart{
		Resolved:   m.cfg.ResolvedStarts.Within(source.ID),
		OnRestart:  m.restartRule(),
		NoProgress: !m.attempt.Restored.HasProgress(),
		CheckpointStart: func() {
			// Batch mode has an interval even if the user sets none, and would publish a small first part of its output.
			if !config.Config.Batch {
				m.coordinator.WantEarlyCheckpoint()
			}
		},
	}
}

// restartRule returns where the sources begin after a restart without stored positions. It depends on the interval and
// not on the directory, because only periodic checkpoints bound what a restart repeats.
func (m *Master) restartRule() jobcontext.RestartRule {
	if m.cfg.Checkpoint.Interval > 0 {
		return jobcontext.KeepStart
	}
	return jobcontext.KeepStartOrCommitted
}
