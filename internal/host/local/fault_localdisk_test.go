//go:build long

package local_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// A local disk failure during a snapshot fails the attempt, however many failed checkpoints are
// tolerated, because the state on that disk may be lost.
func TestALostLocalDiskFailsTheAttempt(t *testing.T) {
	expect.SkipOnWindows(t, "the removal of open files")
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

// A region that restarted alone would keep the directory that has failed.
func TestAFailureOfTheLocalDiskRestartsAllRegions(t *testing.T) {
	t.Parallel()
	var failed atomic.Bool
	r := launch(t, t.TempDir(), local.Options{Parallelism: 2, Restart: soon}, func(j *stream.Job) {
		in := jobtest.Splits(j, "in", 0, script(records("a")), script(records("b")))
		stream.To(stream.TryMap(in, func(v string) (string, error) {
			if !failed.Swap(true) {
				panic(heap.ErrTier) // A store reports the failure in this way.
			}
			return v, nil
		}), "out", collect.New[string]())
	})
	if e := r.wait(local.Failed); !errors.Is(e.Err, heap.ErrTier) {
		t.Errorf("the attempt failed with %v", e.Err)
	}
	r.end()
}
