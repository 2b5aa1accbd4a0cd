//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// One jar moves from the oldest version of Flink to the newest, and its job then to the embedded
// runner. Each step has a new checkpoint directory, so that only the savepoint carries the state.
func TestFlinkUpgrade(t *testing.T) {
	needFlink(t)
	out, err := exec.Command(flinkScript, "versions").Output()
	if err != nil {
		t.Fatal(err)
	}
	versions := strings.Fields(string(out))
	c := newFlinkCampaign(t, 240)
	c.flags = []string{"-all-state"}
	jar, location := c.jar(1), ""
	for i, version := range []string{versions[0], versions[len(versions)-1]} {
		t.Setenv("FLINK_VERSION", version)
		f := startFlink(t)
		var overview struct {
			Version string `json:"flink-version"`
		}
		if err := f.call(http.MethodGet, "/overview", nil, &overview); err != nil || overview.Version != version {
			t.Fatalf("the cluster runs Flink %q, want %s: %v", overview.Version, version, err)
		}
		c.checkpointDir = t.TempDir()
		j := c.runJar(f, jar, location, "--checkpoint-dir", c.checkpointDir, "-p", fmt.Sprint(2+i))
		j.wantParallelism(2 + i)
		j.killEachKind()
		location = j.stop(false)
		readings, _ := c.committedReadings()
		t.Logf("%d of %d readings are committed after Flink %s", len(readings), len(c.readings), version)
		f.script("stop")
	}

	c.checkpointDir = t.TempDir()
	embedded := exec.Command(os.Args[0], append([]string{"run", "--http", "off", "-s", weirSavepoint(location)}, c.runFlags(1)...)...)
	embedded.Stderr, embedded.SysProcAttr = t.Output(), withTest()
	if err := embedded.Start(); err != nil {
		t.Fatal(err)
	}
	restored := eventually(func() bool { m, _ := newestCheckpoint(t, c.checkpointDir); return m.ID > 0 })
	signalAll(syscall.SIGKILL, embedded.Process.Pid)
	if err := embedded.Wait(); !restored {
		t.Fatalf("the embedded runner took no checkpoint: %v", err)
	}
	all.kills.Add(1)
	c.finish(2)
	c.wantExact()
}

// killEachKind kills a worker, the master and a TaskManager, and waits for each recovery.
func (j *flinkJob) killEachKind() {
	j.Helper()
	for _, role := range []string{workerRole, masterRole, "TaskManager"} {
		attempt := j.awaitCheckpoints(2).Attempt
		if role == "TaskManager" {
			process := j.awaitChildren(workerRole)[0].parent
			j.cluster.script("kill", process)
			j.cluster.script("restart", process)
		} else {
			signalAll(syscall.SIGKILL, j.awaitChildren(role)[0].pid)
		}
		all.kills.Add(1)
		j.awaitRecovery(attempt)
	}
}
