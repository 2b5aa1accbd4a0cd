package filesink

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// The sink warns if tinyCommits commits within tinyPeriod have each closed a file below tinyFileBytes.
const (
	tinyCommits   = 50
	tinyPeriod    = 5 * time.Minute
	tinyFileBytes = 64 << 10
)

// tinyFiles warns if the checkpoints that a source requests close many tiny files. The checkpoint interval does not
// limit their number, so the user does not expect them.
type tinyFiles struct {
	// count is the number of such commits from the time since on.
	count int
	since time.Time
	// requests is the number of requests for a checkpoint at the last commit.
	requests int64
}

// observe counts a commit that follows a new request and closes a tiny file.
func (t *tinyFiles) observe(ctx context.Context, committables []Committable, now time.Time) {
	requests := jobcontext.From(ctx).CheckpointRequests
	if requests == t.requests {
		return
	}
	t.requests = requests
	if now.Sub(t.since) > tinyPeriod {
		t.count, t.since = 0, now
	}
	for _, c := range committables {
		// A file with a previous length has outlived a checkpoint, so something else has closed it.
		if f := c.file; !f.Open && f.Previous == 0 && f.Length < tinyFileBytes {
			t.count++
			break
		}
	}
	if t.count >= tinyCommits {
		health.WarnOnce(ctx, "this sink writes many tiny files, because a source requests a checkpoint whenever a record waits, and checkpoints close files: "+
			"keep the files open with filesink.RollAge, or for Parquet take fewer checkpoints with execution.checkpointing.min-pause")
	}
}
