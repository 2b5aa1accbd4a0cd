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

// steadyCheckpointSize waits until the bulk job in dir has stored its keys, and returns the median
// size of the data files that a checkpoint does not share with the checkpoint before.
func steadyCheckpointSize(t *testing.T, dir string, stateSize int64) int64 {
	t.Helper()
	const skipped, measured = 5, 11
	var sizes []int64
	last, known := new(snapshot.Metadata), map[string]bool{}
	for len(sizes) < skipped+measured {
		var m *snapshot.Metadata
		var at string
		if !eventually(func() bool { m, at = newestCheckpoint(t, filepath.Join(dir, "checkpoints")); return m.ID > last.ID }) {
			t.Fatalf("no checkpoint follows checkpoint %d", last.ID)
		}
		var written, whole int64
		for _, f := range m.Files {
			name := filepath.Join(at, f.Name)
			if !known[name] {
				written += f.Size
			}
			known[name] = true
			whole += f.Size
		}
		last = m
		if !exists(filepath.Join(dir, "filled")) {
			continue
		}
		if sizes = append(sizes, written); len(sizes) > skipped && whole < stateSize {
			t.Fatalf("checkpoint %d has %d bytes, want at least %d", m.ID, whole, stateSize)
		}
	}
	return slices.Sorted(slices.Values(sizes[skipped:]))[measured/2]
}
