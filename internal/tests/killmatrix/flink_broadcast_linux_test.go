//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// A broadcast table of 10 MB at parallelism 16 does not pass through the master, is written once, and each worker
// restores only its own copy.
func TestFlinkLargeBroadcastState(t *testing.T) {
	const rows, maxPeak, maxRead = 10_000, 150 << 20, 11e6
	f := startFlink(t, "slots=8")
	self, err := os.Executable()
	expect.NoError(t, err)
	dir := t.TempDir()
	j := f.submit(t, self, dir, "-broadcast", fmt.Sprint(rows), "--installed-binary", self, "-p", "16",
		"--checkpoint-dir", dir, "--checkpoint-interval", "2s", "-Dexecution.checkpointing.incremental=true")
	tables := func(m *snapshot.Metadata) []snapshot.File {
		return slices.DeleteFunc(m.Files, func(f snapshot.File) bool { return !f.IsList() || f.Size < rows*broadcastRowBytes })
	}
	j.await("the table", func() bool { return len(tables(j.newest())) == 16 })
	m := j.awaitCheckpoints(3)
	stored := tables(m)
	masterPeak := func() int64 { return procNumber(t, j.awaitChildren(masterRole)[0], "status", "VmHWM:") << 10 }
	peak := masterPeak()
	j.wantNoFailures()

	expect.NoError(t, syscall.Kill(j.awaitChildren(workerRole)[0].pid, syscall.SIGKILL))
	j.awaitRecovery(m.Attempt)
	var read int64
	for _, worker := range j.awaitChildren(workerRole) {
		read = max(read, procNumber(t, worker, "io", "rchar:"))
	}
	if now := tables(j.awaitCheckpoints(2)); !slices.Equal(now, stored) {
		t.Errorf("the unchanged table has moved from %v to %v", stored, now)
	}
	peak = max(peak, masterPeak())
	t.Logf("the master's peak is %d MiB, and a restored worker has read at most %.1f MB", peak>>20, float64(read)/1e6)
	if peak > maxPeak || read > maxRead {
		t.Errorf("want at most %d MiB and %.0f MB", maxPeak>>20, maxRead/1e6)
	}
}

// procNumber returns the number after a label in a file of /proc/PID.
func procNumber(t *testing.T, process flinkChild, file, label string) (n int64) {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", process.pid, file))
	expect.NoError(t, err)
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &n)
	expect.NoError(t, err)
	return n
}
