//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// newCountedCampaign selects a job of buildCounted. The function returns the number of records that it has counted.
func newCountedCampaign(t *testing.T, name string) (*campaign, func() int64) {
	c := newFlinkCampaign(t, 1)
	tally := filepath.Join(c.dir, "tally")
	c.flags = []string{"-counted", name, "-tally", tally}
	return c, func() int64 {
		info, err := os.Stat(tally)
		if err != nil { // No record has arrived yet.
			return 0
		}
		return info.Size()
	}
}

func TestFlinkScaledAssigner(t *testing.T) {
	f := startFlink(t)
	var vertex string
	for _, tasks := range []int{3, 2, 4} {
		t.Run(fmt.Sprint(tasks), func(t *testing.T) {
			if vertex != "" {
				f.jobSettings = map[string]string{"pipeline.jobvertex-parallelism-overrides": fmt.Sprint(vertex, ":", tasks)}
			}
			c, counted := newCountedCampaign(t, "backlog")
			j := c.runJar(f, c.jar(3), "")
			j.awaitFinished()
			j.wantNoFailures()
			v := j.vertices()[2]
			vertex = v.ID
			if v.Name != "time" || v.Parallelism != tasks || counted() != backlogRecords {
				t.Errorf("with the vertex %+v, the windows count %d of %d records", v, counted(), backlogRecords)
			}
		})
	}
}

func TestFlinkFrozenMaster(t *testing.T) {
	f := startFlink(t)
	c, _ := newCountedCampaign(t, "wide")
	c.interval = 5 * time.Second
	j := c.submit(f, 2, "-Dexecution.checkpointing.timeout=35s")
	attempt := j.awaitCheckpoints(1).Attempt
	frozen := j.awaitChildren(masterRole)[0]
	signalAll(syscall.SIGSTOP, frozen.pid)
	j.awaitRecovery(attempt)
	if failures := strings.Join(j.failures(), "\n"); !strings.Contains(failures, "master has sent nothing for 35 s") {
		t.Errorf("the failures are:\n%s", failures)
	}
	if slices.Contains(f.children(masterRole), frozen) {
		t.Error("the frozen master still exists")
	}
}

// The pause outlasts the deadline for a silent master, which is paused too, as in a frozen container.
func TestFlinkFrozenJobManager(t *testing.T) {
	t.Setenv("FLINK_BENCHMARK", "1") // for Flink's default heartbeat timeout of 50 s
	f := startFlink(t)
	c, counted := newCountedCampaign(t, "wide")
	c.interval = time.Hour
	j := c.submit(f, 2, "-Dexecution.checkpointing.timeout=15s")
	awaitInput := func(seconds int64) {
		t.Helper()
		want := counted() + seconds*wideRate
		if !eventually(func() bool { return counted() >= want }) {
			t.Fatalf("%d records have arrived, want %d", counted(), want)
		}
	}
	awaitInput(10)
	paused := []int{f.pid("jobmanager-1"), j.awaitChildren(masterRole)[0].pid}
	signalAll(syscall.SIGSTOP, paused...)
	defer signalAll(syscall.SIGCONT, paused...)
	awaitInput(33)
	signalAll(syscall.SIGCONT, paused...)
	awaitInput(5)
	j.wantNoFailures()
}
