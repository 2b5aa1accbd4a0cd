package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// On Flink, the job's processes are children of the cluster, so the driver cannot tell them from
// other processes. Instead, it creates the file killRequest in its work directory. The worker that
// removes the file writes its process id to the file killedWorker, and kills itself.
const (
	killRequest  = "kill-request"
	killedWorker = "killed-worker"
)

// isFlinkWorker reports whether the job's arguments are those with which Flink starts a worker.
func isFlinkWorker(args []string) bool {
	return len(args) >= 3 && slices.Equal(args[:3], []string{"flink", "child", "worker"})
}

// workerMain is main for a worker process on Flink.
func (j *job) workerMain() {
	runner.Main("quickstart", func(s *stream.Job) {
		j.build(s)
		if j.errorFile != "" {
			go dieOnRequest(filepath.Dir(j.errorFile)) // It ends with the process.
		}
	}, runner.Flags(j.define))
}

func dieOnRequest(work string) {
	for os.Remove(filepath.Join(work, killRequest)) != nil {
		time.Sleep(20 * time.Millisecond)
	}
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = os.WriteFile(filepath.Join(work, killedWorker), []byte(strconv.Itoa(self.Pid)), 0o644)
	}
	if err == nil {
		err = self.Kill()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "ERROR the worker cannot kill itself:", err)
		os.Exit(1)
	}
}

// killWorker makes one worker process kill itself, and waits until Flink restarts the job.
func (c *child) killWorker(ctx context.Context) error {
	before := c.currentHistory()
	c.logf("kill       asking a worker to send itself SIGKILL; the last checkpoint is %d", before.last)
	if err := os.WriteFile(filepath.Join(c.work, killRequest), nil, 0o644); err != nil {
		return err
	}
	if err := c.await(ctx, func(h *history) bool { return h.failures > before.failures }); err != nil {
		return fmt.Errorf("waiting for the death of a worker: %w", err)
	}
	pid, err := os.ReadFile(filepath.Join(c.work, killedWorker))
	if err != nil {
		return fmt.Errorf("the job restarted before a worker was killed: %w", err)
	}
	c.update(func(h *history) { h.kills++ })
	c.logf("kill       the killed worker was process %s", pid)
	return nil
}

// flinkCommand runs a command such as "job flink stop URL".
func (c *child) flinkCommand(ctx context.Context, command string, args ...string) error {
	self, err := executable()
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, self, append([]string{"job", "flink", command, c.flink}, args...)...).CombinedOutput()
	if err != nil {
		return errors.Join(context.Cause(ctx), fmt.Errorf("flink %s: %w\n%s", command, err, out))
	}
	return nil
}

// cancelOnFlink cancels the job if a failed run has left it on the cluster.
func (c *child) cancelOnFlink() error {
	if !c.currentHistory().runsOnFlink {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return c.flinkCommand(ctx, "cancel")
}
