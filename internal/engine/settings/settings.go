// Package settings holds the settings of the engine that apply to a whole job, and their defaults.
//
// They travel as one value. The runner writes them to the graph, and a host completes them once, with
// graph.Graph.WithSettings. The plan, each task and the context of each operator then hold the whole value. A new
// setting therefore needs only a field here and an assignment in the runner.
package settings

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// The defaults of the fields of [Settings] whose zero value is not their default.
const (
	DefaultBufferTimeout     = 10 * time.Millisecond
	DefaultWatermarkInterval = 200 * time.Millisecond
)

// Settings are the same in all processes of a job, and do not change while it runs.
type Settings struct {
	// BufferTimeout bounds how long a record waits for its batch to fill.
	BufferTimeout time.Duration
	// WatermarkInterval is the period of watermarks. A source that has nothing to read is polled as often.
	WatermarkInterval time.Duration
	// Reprocess holds the times that the configuration sets. The times that apply are those of recovery.Attempt,
	// which include stored times.
	Reprocess snapshot.Reprocess
	// DiscardLabel is the value of snapshot.DiscardEventTimeKey. A restore discards event time if the label is neither
	// empty nor that of the snapshot.
	DiscardLabel string
	// StateRequired is as in recovery.StartOptions.
	StateRequired bool
	// CommitPace is as in coord.Config.
	CommitPace string
	// LocalCopyDir is the directory in which each process keeps a copy of the newest checkpoint, or empty.
	LocalCopyDir string
	// ScheduledRun is true if the job stops once it has processed the backlog of its start. Only the embedded host
	// supports that.
	ScheduledRun bool
	// FailsIfInterrupted is true if a stop before the job has caught up or finished is an error.
	FailsIfInterrupted bool
	// OvertakesQuietInputs is the argument of inputtime.Combiner.OvertakeQuiet. Only a scheduled run sets it.
	OvertakesQuietInputs bool
}

// EnsureDefaults sets each field that is zero to its default.
func (s *Settings) EnsureDefaults() {
	s.BufferTimeout = cmp.Or(s.BufferTimeout, DefaultBufferTimeout)
	s.WatermarkInterval = cmp.Or(s.WatermarkInterval, DefaultWatermarkInterval)
}
