package server

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestDisposalByAnotherName(t *testing.T) {
	h, dir := newHarness(t), t.TempDir()
	t.Chdir(dir)
	expect.Symlink(t, dir, "link")
	h.job.history.LastRestored = &local.RestoredStatus{Path: dir, Time: start}
	for _, path := range []string{".", "_metadata", "link/", dir + "/link/_metadata"} {
		h.refused("POST", "/savepoint-disposal", fmt.Sprintf(`{"savepoint-path":%q}`, path), 409, "is still needed")
	}
}

func TestIncrementalIsNotCalledFull(t *testing.T) {
	for _, change := range []func(*Config){
		func(c *Config) { c.StateBackend = "lsm" },
		func(c *Config) { c.Checkpoints.Incremental = true },
	} {
		h := newHarness(t, change)
		h.refused("POST", "/jobs/JOB/checkpoints", `{"checkpointType":"FULL"}`, 400, "CONFIGURED or INCREMENTAL")
		h.job.history.Snapshots = []local.SnapshotStatus{
			{ID: 2, State: local.SnapshotCompleted, Savepoint: true, Native: true},
			{ID: 1, State: local.SnapshotCompleted, Bytes: 10, FullBytes: 70},
		}
		h.want("GET", "/jobs/JOB/checkpoints", "", 200, map[string]any{
			"latest.savepoint.savepointFormat": "NATIVE", "summary.state_size.max": 70,
			"latest.completed.checkpointed_size": 10, "latest.completed.state_size": 70,
		})
	}
}
