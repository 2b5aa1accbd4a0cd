//go:build long

package embedded_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/testutil/jobtest"
)

// A local disk failure during a snapshot fails the attempt, however many failed checkpoints are
// tolerated, because the state on that disk may be lost.
func TestALostLocalDiskFailsTheAttempt(t *testing.T) {
	t.Parallel()
	o := lsm(t)
	o.Checkpoint.TolerableFailures = checkpoint.Unlimited
	gate := jobtest.NewGate()
	r := launch(t, t.TempDir(), o, countJob(collect.New[string](), script(records(numbered("k", 300)...), batchEnd, records(numbered("l", 300)...), hold(gate))))
	r.reach(gate)
	r.checkpoint() // all databases are open now
	left, err := filepath.Glob(filepath.Join(o.LSMDir, "*"))
	if err != nil || len(left) != 1 {
		t.Fatalf("local directories: %v, %v", left, err)
	}
	if err := os.RemoveAll(left[0]); err != nil {
		t.Fatal(err)
	}
	if id, err := r.job.TakeCheckpoint(r.ctx); err == nil {
		t.Errorf("checkpoint %d is complete without the disk", id)
	}
	gate.Open()
	if err := <-r.done; !errors.Is(err, heap.ErrTier) || !strings.Contains(err.Error(), left[0]) {
		t.Errorf("the job ended with %v", err)
	}
}
