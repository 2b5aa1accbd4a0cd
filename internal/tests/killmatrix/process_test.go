//go:build unix && (long || killpoints)

package killmatrix

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
)

// eventTimeout is how long a process may report nothing before the test fails.
const eventTimeout = 3 * time.Minute

// event is a line that a process prints, or a change of its state.
type event struct {
	kind   string // standing, started, failed, completed; paused, exited, silence
	status syscall.WaitStatus
	// goroutines is the goroutine count of the process, set in completed events.
	goroutines int
}

// process is a running child process (a victim).
type process struct {
	pid    int
	log    string
	events chan event
	exited bool
	// killed is true if the test sent SIGKILL.
	killed bool
}

// launch starts a victim. point is the kill point at which it dies or pauses, or "".
func launch(t *testing.T, program, log, point string, args ...string) *process {
	t.Helper()
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd := exec.Command(program, append([]string{"victim"}, args...)...)
	cmd.Env = append(os.Environ(), killpoint.Variable+"="+point)
	cmd.Stderr, cmd.SysProcAttr = out, withTest()
	words, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &process{pid: cmd.Process.Pid, log: log, events: make(chan event, 1<<16)}
	if err := cmd.Process.Release(); err != nil { // watch waits for it
		t.Fatal(err)
	}
	heard := make(chan struct{})
	go func() {
		defer close(heard)
		p.listen(words)
	}()
	go p.watch(heard)
	t.Cleanup(p.end)
	return p
}

func (p *process) listen(words io.ReadCloser) {
	defer words.Close()
	lines := bufio.NewScanner(words)
	for lines.Scan() {
		word, n, _ := strings.Cut(lines.Text(), " ")
		goroutines, _ := strconv.Atoi(n)
		p.events <- event{kind: word, goroutines: goroutines}
	}
}

// watch waits for the process to stop and to exit.
func (p *process) watch(heard <-chan struct{}) {
	for {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(p.pid, &status, syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err == nil && status.Stopped():
			p.events <- event{kind: "paused"}
		default:
			<-heard
			p.events <- event{kind: "exited", status: status}
			return
		}
	}
}

// next waits for the next event.
func (p *process) next(t *testing.T) event {
	t.Helper()
	e := p.within(eventTimeout)
	if e.kind == "silence" {
		t.Fatalf("process %d has done nothing for %v\n%s", p.pid, eventTimeout, p.tail())
	}
	return e
}

// within waits for the next event, up to a timeout.
func (p *process) within(d time.Duration) event {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case e := <-p.events:
		p.exited = p.exited || e.kind == "exited"
		return e
	case <-timer.C:
		return event{kind: "silence"}
	}
}

// await waits for an event of a kind, and returns it, or the exit.
func (p *process) await(t *testing.T, kind string) event {
	t.Helper()
	for {
		if e := p.next(t); e.kind == kind || e.kind == "exited" {
			return e
		}
	}
}

// awaitCompleted waits for n completed checkpoints. It returns false if the process exits first.
func (p *process) awaitCompleted(t *testing.T, n int) bool {
	t.Helper()
	for range n {
		if p.await(t, "completed").kind == "exited" {
			return false
		}
	}
	return true
}

func (p *process) signal(s syscall.Signal) {
	if !p.exited {
		_ = syscall.Kill(p.pid, s)
	}
}

// kill sends SIGKILL and waits for the end.
func (p *process) kill(t *testing.T) event {
	t.Helper()
	p.killed = true
	p.signal(syscall.SIGKILL)
	return p.await(t, "exited")
}

// live lets the process run for a time and then kills it, unless it has already ended. It passes
// the events until then to on, and returns the exit event.
func (p *process) live(t *testing.T, d time.Duration, on func(event)) event {
	t.Helper()
	over := time.After(d)
	for {
		select {
		case <-over:
			return p.kill(t)
		case e := <-p.events:
			if e.kind == "exited" {
				p.exited = true
				return e
			}
			on(e)
		}
	}
}

// end cleans up the process.
func (p *process) end() {
	p.signal(syscall.SIGKILL)
	for !p.exited && p.within(eventTimeout).kind != "silence" {
	}
}

// code is the exit code, -1 for a process that died of SIGKILL.
func (e event) code() int {
	if e.status.Signaled() && e.status.Signal() == syscall.SIGKILL {
		return -1
	}
	if e.status.Exited() {
		return e.status.ExitStatus()
	}
	return exitFailed
}

func (p *process) tail() []byte {
	data, err := os.ReadFile(p.log)
	if err != nil {
		return []byte(err.Error())
	}
	lines := bytes.SplitAfter(data, []byte("\n"))
	return bytes.Join(lines[max(0, len(lines)-40):], nil)
}

// stacks ends a process that hangs, and returns the stacks of its goroutines.
func (p *process) stacks(t *testing.T) []byte {
	t.Helper()
	p.signal(syscall.SIGQUIT)
	p.await(t, "exited")
	data, err := os.ReadFile(p.log)
	if err != nil {
		t.Fatal(err)
	}
	_, stacks, _ := bytes.Cut(data, []byte("SIGQUIT"))
	return stacks
}
