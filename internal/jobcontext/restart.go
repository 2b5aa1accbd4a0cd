package jobcontext

// RestartRule decides where a source begins if the job or a region restarts before a snapshot has stored its positions.
type RestartRule int

const (
	// KeepStart returns to the first position, so that no record is lost. It is the rule with periodic checkpoints.
	KeepStart RestartRule = iota
	// KeepStartOrCommitted is the rule without periodic checkpoints. It differs from KeepStart for a source that
	// starts at offsets which the program can commit itself: later committed offsets apply.
	KeepStartOrCommitted
)

// RepeatedInputWarning is logged by a source that starts at "latest" when it restarts under KeepStartOrCommitted.
const RepeatedInputWarning = "the job has no checkpoints, so this restart repeats the source's input since the job " +
	"started, and the output for it; enable checkpoints with --checkpoint-dir to resume where the job was"

// RestartRule returns the rule for a source's restarts. A dry run has no checkpoints only because it is a rehearsal,
// and committed offsets belong to the job that runs beside it.
func (v Values) RestartRule() RestartRule {
	if v.DryRun && v.OnRestart == KeepStartOrCommitted {
		return KeepStart
	}
	return v.OnRestart
}
