//go:build long || killpoints

package killmatrix

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	flinkKills      = flag.Int("flink-kills", 30, "how many workers, TaskManagers and masters to kill on Flink")
	jobManagerKills = flag.Int("jobmanager-kills", 5, "how often to kill Flink's JobManager")
)

// newFlinkCampaign starts to write an input that lasts for about the given number of seconds.
func newFlinkCampaign(t *testing.T, seconds int) *campaign {
	t.Helper()
	c := newCampaign(t, *seed, seconds*usualRate)
	c.interval = 200 * time.Millisecond
	return c
}

func signalAll(s syscall.Signal, pids ...int) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, s) // The process may have ended.
	}
}

// killOnFlink kills a random worker, TaskManager or master. A third of the kills interrupt the
// recovery from the previous kill.
func (c *campaign) killOnFlink(j *flinkJob) {
	c.Helper()
	if c.random.IntN(3) > 0 {
		j.awaitCheckpoints(2)
	}
	<-time.After(c.life())
	c.output.observe()
	role := []string{workerRole, workerRole, masterRole, "TaskManager"}[c.random.IntN(4)]
	if role == "TaskManager" {
		workers := j.awaitChildren(workerRole)
		process := workers[c.random.IntN(len(workers))].parent
		c.Logf("killing %s after checkpoint %d", process, j.newest().ID)
		j.cluster.script("kill", process)
		j.cluster.script("restart", process)
	} else {
		children := j.awaitChildren(role)
		child := children[c.random.IntN(len(children))]
		c.Logf("killing %+v after checkpoint %d", child, j.newest().ID)
		signalAll(syscall.SIGKILL, child.pid)
	}
	all.kills.Add(1)
}

func TestFlinkKills(t *testing.T) {
	f := startFlink(t)
	c := newFlinkCampaign(t, 30+5**flinkKills)
	j := c.submit(f, 3)
	j.awaitCheckpoints(1)
	for range *flinkKills {
		c.killOnFlink(j)
	}
	j.awaitCheckpoints(2)
	c.concludeOn(j)
}

// The master and a worker die at each step between a barrier and the end of its commit, and of the
// recovery that follows.
func TestFlinkCommitPath(t *testing.T) {
	needKillPoints(t)
	f := startFlink(t)
	c := newFlinkCampaign(t, 150)
	j := c.submit(f, 2)
	for _, k := range []struct {
		role, label string
		count       int
	}{
		{workerRole, "precommit.flush", 3}, {workerRole, "precommit.done", 3}, {workerRole, "snapshot.written", 5},
		{masterRole, "snapshot.trigger", 3}, {masterRole, "metadata.store", 3}, {masterRole, "metadata.stored", 3},
		{masterRole, "metadata.reread", 3}, {masterRole, "complete.notified", 3},
		{masterRole, "commit.send", 9}, {masterRole, "commit.sent", 9}, {masterRole, "commit.end", 5},
		{masterRole, "start.claimed", 1}, {masterRole, "start.recorded", 1}, {masterRole, "resolve.committed", 1}, {masterRole, "resolve.swept", 1},
	} {
		if !reachable(k.label) {
			continue
		}
		// The restart after the kill starts the process that takes the kill point.
		attempt := j.awaitCheckpoints(2).Attempt
		point := filepath.Join(f.dir, k.role)
		if err := os.WriteFile(point, fmt.Appendf(nil, "%s,%d", k.label, k.count), 0o644); err != nil {
			t.Fatal(err)
		}
		signalAll(syscall.SIGKILL, j.awaitChildren(k.role)[0].pid)
		t.Logf("%s at %s", k.role, k.label)
		j.awaitRecovery(attempt + 1)
		all.kills.Add(2)
		all.at(k.label)
	}
	c.concludeOn(j)
}

// The master dies at each step of a commit, and of the recovery that publishes copies. Flink restarts the job only
// after the brokers have aborted its transactions.
func TestFlinkOutages(t *testing.T) {
	needKillPoints(t)
	needSink(t, kafkaExactlyOnce)
	f := startFlink(t)
	c := newFlinkCampaign(t, 200)
	c.transactionTimeout = 3 * time.Second
	j := c.submit(f, 2, "-Drestart-strategy.fixed-delay.delay=5s")
	next := filepath.Join(f.dir, masterRole)
	// Each master takes the kill point that it finds, so the points follow each other without a healthy attempt.
	arm := func(point string) {
		if err := os.WriteFile(next, []byte(point), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	j.awaitCheckpoints(2)
	for i, point := range []string{
		"metadata.stored,3", "kafkacopy.aborted,1", "kafkalog.fenced,1", "kafkalog.produced,1", "kafkacopy.published,1",
		"commit.begin,4", "commit.send,14", "commit.sent,14", "kafkacopy.confirmed,5",
	} {
		arm(point)
		if i == 0 {
			signalAll(syscall.SIGKILL, j.awaitChildren(masterRole)[0].pid)
		}
		j.await("a master that takes the kill point "+point, func() bool { return !exists(next) })
		label, _, _ := strings.Cut(point, ",")
		all.kills.Add(1)
		all.at(label)
	}
	last := j.awaitChildren(masterRole)[0]
	j.await("the death of the last master", func() bool { return !slices.Contains(f.children(masterRole), last) })
	j.awaitCheckpoints(2)
	c.concludeOn(j)
}

func TestFlinkJobManagerKills(t *testing.T) {
	f := startFlink(t, "ha")
	c := newFlinkCampaign(t, 30+20**jobManagerKills)
	j := c.submit(f, 3)
	for range *jobManagerKills {
		attempt := j.awaitCheckpoints(2).Attempt
		<-time.After(c.life())
		leader := j.awaitChildren(masterRole)[0].parent
		t.Logf("killing %s in attempt %d", leader, attempt)
		f.script("kill", leader)
		f.script("restart", leader)
		all.kills.Add(1)
		j.awaitRecovery(attempt)
	}
	c.concludeOn(j)
}

// A JobManager that resumes after it has lost its lease neither ends the job nor changes its
// output, whether or not its master was paused with it.
func TestFlinkLostLease(t *testing.T) {
	// A JobManager that was paused while it added a checkpoint to ZooKeeper adds it again when it resumes. If the new
	// leader has deleted that checkpoint, the entry names a missing file, and Flink's next recovery fails. The new leader
	// completes about 15 checkpoints until then, so 100 keep the file.
	f := startFlink(t, "ha", "retained=100")
	c := newFlinkCampaign(t, 120)
	j := c.submit(f, 3)
	for _, withMaster := range []bool{true, false} {
		attempt := j.awaitCheckpoints(2).Attempt
		<-time.After(c.life())
		old := j.awaitChildren(masterRole)[0]
		paused := []int{f.pid(old.parent)}
		if withMaster {
			paused = append(paused, old.pid)
		}
		signalAll(syscall.SIGSTOP, paused...)
		j.awaitRecovery(attempt)
		j.awaitCheckpoints(2)
		signalAll(syscall.SIGCONT, paused...)
		j.await("the end of the old master", func() bool { return !slices.Contains(f.children(masterRole), old) })
		// The job may restart once, because the old JobManager disconnects the TaskManagers.
		j.awaitCheckpoints(10)
		all.zombies.Add(1)
		// Flink may exit when it finds that its session has expired.
		if !exists(fmt.Sprintf("/proc/%d/exe", paused[0])) {
			f.script("restart", old.parent)
		}
	}
	c.concludeOn(j)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// A failure in one of two disconnected pipelines restarts both, as one new attempt.
func TestFlinkDisconnectedPipelines(t *testing.T) {
	f := startFlink(t)
	c := newFlinkCampaign(t, 40)
	c.flags = []string{"-disconnected"}
	j := c.submit(f, 2)
	const failures = 3
	first := j.awaitCheckpoints(1).Attempt
	for range failures {
		attempt := j.awaitCheckpoints(2).Attempt
		<-time.After(c.life())
		for _, worker := range j.awaitChildren(workerRole) {
			signalAll(failSignal, worker.pid)
		}
		j.awaitRecovery(attempt)
	}
	if last := j.awaitCheckpoints(2).Attempt; last != first+failures {
		t.Errorf("attempt %d after %d failures in attempt %d", last, failures, first)
	}
	if got := strings.Join(j.failures(), "\n"); !strings.Contains(got, errAsked{}.Error()) {
		t.Errorf("Flink does not show the operator's error:\n%s", got)
	}
	c.concludeOn(j)
}
