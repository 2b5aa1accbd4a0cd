//go:build long || killpoints

package killmatrix

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

var stateMiB = flag.Int64("state-mib", 1024, "size of the state whose checkpoints are compared between Flink and the embedded runner")

// With large state on disk and few changing keys, a checkpoint writes about as much on Flink as in
// the embedded runner.
func TestFlinkCheckpointSize(t *testing.T) {
	f := startFlink(t)
	size := *stateMiB << 20
	// A worker process on Flink runs one subtask, and the embedded process runs both.
	flags := func(dir string, memory int64) []string {
		return []string{
			"-bulk", fmt.Sprint(size / bulkValue), "-filled", filepath.Join(dir, "filled"), "--parallelism", "2",
			"--checkpoint-dir", filepath.Join(dir, "checkpoints"), "--checkpoint-interval", "1s",
			"--state-backend", "lsm", "-Dstate.backend.lsm.dir=" + filepath.Join(dir, "state"), fmt.Sprint("-Dstate.backend.lsm.memory=", memory),
		}
	}

	dir := t.TempDir()
	embedded := exec.Command(os.Args[0], append([]string{"run", "--http", "off", "--quiet"}, flags(dir, size/8)...)...)
	embedded.Stderr, embedded.SysProcAttr = os.Stderr, withTest()
	if err := embedded.Start(); err != nil {
		t.Fatal(err)
	}
	end := func() {
		_ = embedded.Process.Kill() // Both calls fail the second time.
		_ = embedded.Wait()
	}
	defer end()
	want := steadyCheckpointSize(t, dir, size)
	end()

	dir = t.TempDir()
	j := f.submit(t, os.Args[0], filepath.Join(dir, "checkpoints"), flags(dir, size/16)...)
	got := steadyCheckpointSize(t, dir, size)
	j.wantNoFailures()
	t.Logf("with %d MiB of state, a checkpoint writes %d bytes on Flink and %d bytes embedded", *stateMiB, got, want)
	if got > 2*want || got > size/20 {
		t.Errorf("a checkpoint writes %d bytes on Flink, want about %d", got, want)
	}
}

// steadyCheckpointSize waits until the bulk job in dir has stored its keys and has compacted them. It returns the
// median of the bytes that the following checkpoints write.
func steadyCheckpointSize(t *testing.T, dir string, stateSize int64) int64 {
	t.Helper()
	const measured, maxUnsteady = 11, 200
	w := &checkpointWatcher{dir: filepath.Join(dir, "checkpoints"), known: map[string]bool{}}
	for !exists(filepath.Join(dir, "filled")) {
		w.next(t)
	}

	// The compactions of the load last longer on a busy machine, and checkpoints upload their output. A checkpoint
	// that is larger than quiet contains more than the hot keys.
	const quiet = 10 * hotKeys * bulkValue
	var unsteady []int64
	for len(unsteady) < measured || median(unsteady[len(unsteady)-measured:]) > quiet {
		if len(unsteady) == maxUnsteady {
			t.Fatalf("the checkpoints after the load do not become small; they write these bytes: %v", unsteady)
		}
		written, _ := w.next(t)
		unsteady = append(unsteady, written)
	}

	var steady []int64
	for range measured {
		written, whole := w.next(t)
		if whole < stateSize {
			t.Fatalf("checkpoint %d has %d bytes, want at least %d", w.last, whole, stateSize)
		}
		steady = append(steady, written)
	}
	t.Logf("after the load, the checkpoints write %v and then %v bytes", unsteady, steady)
	return median(steady)
}

func median(sizes []int64) int64 { return slices.Sorted(slices.Values(sizes))[len(sizes)/2] }

// checkpointWatcher follows the checkpoints of a running job.
type checkpointWatcher struct {
	dir string
	// last is the id of the newest checkpoint seen, and known has the data files of all checkpoints seen.
	last  int64
	known map[string]bool
}

// next waits for a checkpoint. It returns the bytes of its data files that no earlier one had, and of all its files.
func (w *checkpointWatcher) next(t *testing.T) (written, whole int64) {
	t.Helper()
	var m *snapshot.Metadata
	var at string
	if !eventually(func() bool { m, at = newestCheckpoint(t, w.dir); return m.ID > w.last }) {
		t.Fatalf("no checkpoint follows checkpoint %d", w.last)
	}
	w.last = m.ID
	for _, f := range m.Files {
		name := filepath.Join(at, f.Name)
		if !w.known[name] {
			written += f.Size
		}
		w.known[name] = true
		whole += f.Size
	}
	return written, whole
}
