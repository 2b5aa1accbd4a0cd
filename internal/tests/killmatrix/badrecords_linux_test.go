//go:build long || killpoints

package killmatrix

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
)

// At the slow rate the input outlasts all kills. The last process reads the rest at the fast rate.
const (
	badInput           = 20_000
	slowRate, fastRate = 200, 1_000_000
)

// badCampaign runs the job with bad records.
type badCampaign struct {
	*testing.T
	dir    string
	random *rand.Rand
}

func (c badCampaign) checkpointDir() string { return filepath.Join(c.dir, "checkpoints") }

// flags selects a random parallelism, and one of two directories for each operator.
func (c badCampaign) flags(rate int) []string {
	flags := []string{"--bad-rate", fmt.Sprint(rate), "--records", fmt.Sprint(badInput), "--target", filepath.Join(c.dir, "numbered"),
		"--parallelism", fmt.Sprint(1 + c.random.IntN(4)), "--checkpoint-dir", c.checkpointDir(), "--checkpoint-interval", "50ms"}
	for _, id := range []string{"in", "map-2", "count"} {
		flags = append(flags, fmt.Sprintf("-Dbad-records.%s.dir=%s/bad/%d", id, c.dir, c.random.IntN(2)), "-Dbad-records."+id+".max-per-hour=-1")
	}
	return flags
}

// start starts a process. wait returns when it has ended with a code, which is -1 after a kill.
func (c badCampaign) start(rate int, point string) (p *os.Process, wait func(code int)) {
	c.Helper()
	var log bytes.Buffer
	cmd := exec.CommandContext(c.Context(), os.Args[0], append([]string{"run", "--http", "off", "-Drestart-strategy.type=none"}, c.flags(rate)...)...)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = append(os.Environ(), killpoint.Variable+"="+point), &log, withTest()
	if err := cmd.Start(); err != nil {
		c.Fatal(err)
	}
	return cmd.Process, func(code int) {
		c.Helper()
		err := cmd.Wait()
		if cmd.ProcessState.ExitCode() != code {
			c.Fatalf("kill point %q: got %v, want the exit code %d\n%s", point, err, code, &log)
		}
	}
}

func (c badCampaign) killAtRandom() {
	c.Helper()
	before, _ := newestCheckpoint(c.T, c.checkpointDir())
	p, wait := c.start(slowRate, "")
	if !eventually(func() bool { m, _ := newestCheckpoint(c.T, c.checkpointDir()); return m.ID > before.ID }) {
		c.Error("the job has completed no checkpoint")
	}
	<-time.After(time.Duration(c.random.Int64N(int64(100 * time.Millisecond))))
	signalAll(syscall.SIGKILL, p.Pid)
	wait(-1)
}

// conclude finishes the job, and checks that each reading is once in the place where it belongs.
func (c badCampaign) conclude() {
	c.Helper()
	_, wait := c.start(fastRate, "")
	wait(exitFinished)
	for i := range 2 { // Staged files stay in a directory that an operator has stopped using.
		if err := os.RemoveAll(fmt.Sprintf("%s/bad/%d/_weir", c.dir, i)); err != nil {
			c.Fatal(err)
		}
	}
	type line struct {
		Operator string
		Record   reading
	}
	out := fileOutput{campaign: &campaign{T: c.T}, dir: c.dir}
	seen := map[line]int{}
	for _, l := range readLines[line](out, "bad") {
		seen[l]++
	}
	for _, n := range readLines[numbered](out, "numbered") {
		seen[line{"", n.Reading}]++
	}
	for i := range int64(badInput) {
		r := badReading(i)
		if want := (line{failsIn[r.Value], r}); seen[want] != 1 {
			c.Fatalf("%+v occurs %d times", want, seen[want])
		}
	}
	if len(seen) != badInput {
		c.Errorf("got %d different records, want %d", len(seen), badInput)
	}
}

func TestBadRecordsAreSetAsideOnce(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := badCampaign{t, t.TempDir(), rand.New(rand.NewPCG(seed, 0))}
		for range min(*kills, 50) {
			c.killAtRandom()
		}
		if killpoint.On {
			for _, point := range []string{"precommit.done,5", "metadata.store,3", "metadata.stored,3", "commit.send,3", "filesink.placed,3", "commit.sent,3"} {
				_, wait := c.start(slowRate, point)
				wait(-1)
			}
		}
		c.conclude()
	})
}

func TestFlinkBadRecords(t *testing.T) {
	f := startFlink(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := badCampaign{t, t.TempDir(), rand.New(rand.NewPCG(*seed, 0))}
	j := f.submit(t, self, c.checkpointDir(), append(c.flags(slowRate), "--installed-binary", self)...)
	for _, role := range []string{workerRole, masterRole} {
		attempt := j.awaitCheckpoints(5).Attempt
		signalAll(syscall.SIGKILL, j.awaitChildren(role)[0].pid)
		j.awaitRecovery(attempt)
	}
	j.await("records that are set aside", func() bool {
		files, _ := filepath.Glob(c.dir + "/bad/*/*.jsonl")
		return len(files) > 0
	})
	j.abandon()
	c.conclude()
}
