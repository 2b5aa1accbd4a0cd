//go:build long

package upgrade

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// processTimeout is the time after which a process is killed, which fails the test that waits for it.
const processTimeout = 3 * time.Minute

// process is one run of a binary.
type process struct {
	t    *testing.T
	name string
	cmd  *exec.Cmd
	// err is valid once done is closed.
	done chan struct{}
	err  error
}

// startProcess starts a binary, whose output the test logs if it fails.
func startProcess(t *testing.T, binary string, args ...[]string) *process {
	ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
	t.Cleanup(cancel)
	p := &process{t: t, name: filepath.Base(binary), cmd: exec.CommandContext(ctx, binary, slices.Concat(args...)...), done: make(chan struct{})}
	var output bytes.Buffer
	p.cmd.Stdout, p.cmd.Stderr = &output, &output
	// A job would read the variables of the tests as its configuration.
	p.cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "WEIR_") })
	check(t, p.cmd.Start())
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		<-p.done
		if t.Failed() {
			t.Logf("the output of %s:\n%s", p.name, &output)
		}
	})
	return p
}

// wait fails the test unless the process ends successfully.
func (p *process) wait() {
	p.t.Helper()
	<-p.done
	if p.err != nil {
		p.t.Fatalf("%s: %v", p.name, p.err)
	}
}

// stop suspends the job with a final snapshot.
func (p *process) stop() {
	p.t.Helper()
	check(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.wait()
}
