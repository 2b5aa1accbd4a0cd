//go:build long

package local_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
)

// A standby takes over when the running job has died, and resumes from its last checkpoint.
func TestRule16StandbyTakesOver(t *testing.T) {
	expect.SkipWithoutLocks(t)
	t.Parallel()
	dir := t.TempDir()
	gate := jobtest.NewGate()
	out := collect.NewExactlyOnce[string]()
	build := countJob(out, script(records("a", "b"), hold(gate), records("a")))
	first := launch(t, dir, local.Options{}, build)
	first.reach(gate)
	standby := launch(t, dir, local.Options{Standby: true}, build)
	e := standby.wait(local.StandingBy)
	held := (*file.LockedError)(nil)
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if !errors.As(e.Err, &held) || held.Holder != fmt.Sprintf("host %s, pid %d", host, os.Getpid()) {
		t.Errorf("the holder is %v", e.Err)
	}
	if s := standby.job.Status().State; s != "standing by" {
		t.Errorf("the standby is %q", s)
	}
	chk := first.checkpoint() // it is not disturbed
	first.kill()
	gate.Open()
	standby.wait(local.TakingOver)
	if e := standby.wait(local.Started); e.Checkpoint != chk || e.Attempt != 2 {
		t.Errorf("attempt %d from checkpoint %d, want 2 from %d", e.Attempt, e.Checkpoint, chk)
	}
	standby.end()
	want(t, "output", out.Values(), "a=1", "b=1", "a=2")
}

// A standby that is stopped has done nothing, and leaves the lock alone.
func TestRule16StandbyIsStopped(t *testing.T) {
	expect.SkipWithoutLocks(t)
	t.Parallel()
	dir := t.TempDir()
	gate := jobtest.NewGate()
	out := collect.NewExactlyOnce[string]()
	build := countJob(out, script(records("a"), hold(gate), records("b")))
	first := launch(t, dir, local.Options{}, build)
	first.reach(gate)
	standby := launch(t, dir, local.Options{Standby: true}, build)
	standby.wait(local.StandingBy)
	standby.suspend()
	standby.wait(local.Suspended)
	canceled := launch(t, dir, local.Options{Standby: true}, build)
	canceled.wait(local.StandingBy)
	canceled.kill()
	if s := canceled.job.Status().State; s != "canceled" {
		t.Errorf("the canceled standby is %q", s)
	}
	first.checkpoint()
	gate.Open()
	first.end()
	want(t, "output", out.Values(), "a=1", "b=1")
}
