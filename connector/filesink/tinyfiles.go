package filesink

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// The sink warns if it closes tinyFileCount files below tinyFileBytes within tinyPeriod.
const (
	tinyFileCount = 100
	tinyPeriod    = 5 * time.Minute
	tinyFileBytes = 64 << 10
)

// tinyFiles warns if the checkpoints that a source requests close many tiny files. The checkpoint interval does not
// limit their number, so the user does not expect them.
type tinyFiles struct {
	// count is the number of such files from the time since on.
	count int
	since time.Time
}

// observe counts the files of a commit.
func (t *tinyFiles) observe(ctx context.Context, committables []Committable, now time.Time) {
	if !jobcontext.From(ctx).CheckpointsOnDemand {
		return
	}
	if now.Sub(t.since) > tinyPeriod {
		*t = tinyFiles{since: now}
	}
	for _, c := range committables {
		// A file with a previous length has outlived a checkpoint, so something else has closed it.
		if f := c.file; !f.Open && f.Previous == 0 && f.Length < tinyFileBytes {
			t.count++
		}
	}
	if t.count >= tinyFileCount {
		health.WarnOnce(ctx, "this sink writes many tiny files, because a source requests a checkpoint whenever a record waits, and checkpoints close files: "+
			"keep the files open with filesink.RollAge, or for Parquet take fewer checkpoints with execution.checkpointing.min-pause")
	}
}
