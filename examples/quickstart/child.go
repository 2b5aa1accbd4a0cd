package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// event is a line that the job prints with --output json.
type event struct {
	Event      string `json:"event"`
	RecordsIn  int64  `json:"records_in"`
	Checkpoint int64  `json:"checkpoint"`
	Error      string `json:"error"`
	JobID      string `json:"job_id"`
}

// history summarizes the job's events across all its processes.
type history struct {
	starts, kills int
	// failures counts the errors after which the job restarted within its process, or on Flink.
	failures    int
	checkpoints int
	// last is the id of the newest checkpoint. sinceFailure and sinceStart count the checkpoints
	// since the last failure and since the current process started.
	last, sinceFailure, sinceStart int64
	// readEarlier is the number of records that earlier processes reported reading, and readCurrent
	// the number that the current process has read.
	readEarlier, readCurrent int64
	// runsOnFlink is true from the submission of the job until its end.
	runsOnFlink bool
}

func (h *history) records() int64 { return h.readEarlier + h.readCurrent }

// restarts returns the number of restarts within a process plus the number of process restarts.
func (h *history) restarts() int { return h.failures + max(0, h.starts-1) }

// child runs the job as a child process and tracks its events. With Flink, the process submits the
// job and prints the same events.
type child struct {
	args []string
	// flink is the URL of the cluster, or "".
	flink      string
	work       string
	savepoints string
	logFile    string
	// fail aborts the run if the process exits unexpectedly.
	fail context.CancelCauseFunc
	logf func(format string, args ...any)

	process *exec.Cmd
	ended   chan struct{} // closed when the process has exited and its output is read

	mu           sync.Mutex
	history      history
	exitExpected bool          // the driver is stopping the process
	changed      chan struct{} // closed and replaced on every update
}

// newChild prepares the command line that runs this executable as the job.
func newChild(b *broker, o *options, work string, fail context.CancelCauseFunc, logf func(string, ...any)) *child {
	savepoints := filepath.Join(work, "savepoints")
	// A request may write to the job's own directory even if WEIR_HTTP_SAVEPOINT_DIRS does not list it.
	command := []string{"job", "run", "--http", "0", "-D", "execution.checkpointing.savepoint-dir=" + savepoints}
	if o.flink != "" {
		command = []string{"job", "flink", "submit", o.flink}
	}
	return &child{
		args: append(command,
			"--output", "json", "--log-level", "info",
			"--parallelism", fmt.Sprint(o.parallelism),
			"--checkpoint-dir", filepath.Join(work, "checkpoints"),
			"--bootstrap-servers", b.servers,
			"--clicks", b.topics.clicks, "--results", b.topics.results, "--late", b.topics.late,
			"--error-file", filepath.Join(work, "error-raised"),
		),
		flink: o.flink, work: work, savepoints: savepoints,
		logFile: filepath.Join(work, "job.log"),
		fail:    fail, logf: logf,
		changed: make(chan struct{}),
	}
}

// start starts the job's process. The command line is the same every time.
func (c *child) start() error {
	self, err := executable()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(c.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(self, c.args...)
	cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+c.work) // The job announces its address there; see discover.
	cmd.Stderr = log
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("starting the job: %w", err)
	}
	c.process, c.ended = cmd, make(chan struct{})
	c.update(func(h *history) {
		h.starts++
		h.readEarlier = h.records()
		h.readCurrent = 0
		h.sinceStart = 0
		c.exitExpected = false
	})
	go c.follow(cmd, stdout, c.ended)
	return nil
}

// executable returns the command that starts this program. It prefers os.Args[0], because under an emulator only
// that path can be executed; see scripts/qemu-arm64.sh.
func executable() (string, error) {
	if filepath.IsAbs(os.Args[0]) {
		return os.Args[0], nil
	}
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("locating the quickstart executable: %w", err)
	}
	return self, nil
}

// follow handles the process's events until the process exits, and then closes ended.
func (c *child) follow(cmd *exec.Cmd, stdout io.Reader, ended chan<- struct{}) {
	defer close(ended)
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		var e event
		// A kill can truncate the last line.
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			c.handleEvent(e)
		}
	}
	err := cmd.Wait()
	c.mu.Lock()
	expected := c.exitExpected
	c.mu.Unlock()
	if !expected {
		c.fail(fmt.Errorf("the job exited unexpectedly (%s); last lines of its log:\n%s", describe(err), tail(c.logFile)))
	}
}

func (c *child) handleEvent(e event) {
	c.update(func(h *history) {
		h.readCurrent = max(h.readCurrent, e.RecordsIn)
		switch e.Event {
		case "submitted":
			h.runsOnFlink = true
			c.logf("job        submitted to Flink at %s as job %s", c.flink, e.JobID)
		case "end":
			h.runsOnFlink = false
		case "checkpoint":
			h.checkpoints++
			h.sinceFailure++
			h.sinceStart++
			h.last = e.Checkpoint
		case "failed":
			c.logf("job        failed: %s", firstLine(e.Error))
		case "restarting":
			h.failures++
			h.sinceFailure = 0
			if c.flink == "" {
				c.logf("job        restarting within its process")
			} else {
				c.logf("job        restarting on Flink")
			}
		case "started":
			if e.Checkpoint > 0 {
				c.logf("job        restored from checkpoint %d", e.Checkpoint)
			}
		}
	})
}

func (c *child) update(change func(*history)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.history)
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *child) currentHistory() history {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.history
}

// await blocks until done returns true or ctx is canceled.
func (c *child) await(ctx context.Context, done func(*history) bool) error {
	for {
		c.mu.Lock()
		ok, changed := done(&c.history), c.changed
		c.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// kill simulates a crash: it sends SIGKILL, so the process cannot clean up.
func (c *child) kill() error {
	c.expectExit()
	if err := c.process.Process.Kill(); err != nil {
		return fmt.Errorf("killing the job: %w", err)
	}
	<-c.ended
	c.update(func(h *history) { h.kills++ })
	return nil
}

// suspend stops the job with a savepoint, through the REST API of the job or of Flink, and waits for
// the process to exit.
func (c *child) suspend(ctx context.Context) (err error) {
	c.expectExit()
	if c.flink == "" {
		err = c.requestStop(ctx, c.savepoints)
	} else {
		err = c.flinkCommand(ctx, "stop", c.savepoints)
	}
	if err != nil {
		return fmt.Errorf("suspending the job: %w", err)
	}
	select {
	case <-c.ended:
	case <-ctx.Done():
		return errors.Join(context.Cause(ctx), c.kill())
	}
	if code := c.process.ProcessState.ExitCode(); code != 0 {
		return fmt.Errorf("suspending the job: it exited with code %d; last lines of its log:\n%s", code, tail(c.logFile))
	}
	return nil
}

// expectExit records that the driver is about to stop the process.
func (c *child) expectExit() { c.update(func(*history) { c.exitExpected = true }) }

// stop kills the process if it is still running, and cancels the job that it leaves on Flink.
func (c *child) stop() error {
	if c.process == nil {
		return nil
	}
	c.expectExit()
	// Kill fails if the process has already exited.
	_ = c.process.Process.Kill()
	<-c.ended
	return c.cancelOnFlink()
}

func describe(err error) string {
	if err == nil {
		return "exit status 0"
	}
	return err.Error()
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

// tail returns the last lines of a file, or the text of the read error.
func tail(path string) string {
	const lines = 20
	data, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
