//go:build unix && (long || killpoints)

package killmatrix

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

var takeovers = flag.Int("takeovers", 3, "how often the leader is killed beside a standby")

// replicas is a job with checkpoints on S3 that runs as a leader and a standby, both with the same flags.
type replicas struct {
	*campaign
	files           fileOutput
	leader, standby *process
}

func (r *replicas) start() *process {
	r.Helper()
	r.output.observe()
	args := append(r.jobFlags(), "-standby", "-dir", strings.Replace(r.files.url, "%s", "checkpoints", 1),
		"-parallelism", fmt.Sprint(1+r.random.IntN(4)), "-interval", r.interval.String())
	return launch(r.T, os.Args[0], filepath.Join(r.dir, "job.log"), "", args...)
}

// expect fails the test unless the next event of a process, apart from checkpoints, has the kind.
func (r *replicas) expect(p *process, kind string) {
	r.Helper()
	e := p.next(r.T)
	for e.kind == "completed" {
		e = p.next(r.T)
	}
	if e.kind != kind {
		r.Fatalf("process %d: event %s, want %s\n%s", p.pid, e.kind, kind, p.tail())
	}
}

// startBoth starts two processes at once. One must run the job, and the other must stand by.
func (r *replicas) startBoth() {
	r.Helper()
	r.leader, r.standby = r.start(), r.start()
	first, second := r.leader.next(r.T).kind, r.standby.next(r.T).kind
	if first == "standing" {
		r.leader, r.standby, first, second = r.standby, r.leader, second, first
	}
	if first != "started" || second != "standing" {
		r.Fatalf("the processes report %s and %s\n%s", first, second, r.leader.tail())
	}
}

// replaceLeader sends a signal to the leader at a random moment, and waits until the standby has
// published output of its own. It returns the former leader.
func (r *replicas) replaceLeader(signal syscall.Signal) *process {
	r.Helper()
	old := r.leader
	<-time.After(r.interval + r.life())
	old.signal(signal)
	sent := time.Now()
	r.leader, r.standby = r.standby, nil
	r.expect(r.leader, "started")
	started := time.Since(sent)
	// Recovery has published the output of the restored checkpoint by now, so later files are new output.
	before, _ := r.files.list("numbered")
	for now := before; len(now) == len(before); now, _ = r.files.list("numbered") {
		if e := r.leader.within(20 * time.Millisecond); e.kind != "silence" && e.kind != "completed" || time.Since(sent) > eventTimeout {
			r.Fatalf("no output after the takeover, but the event %s\n%s", e.kind, r.leader.tail())
		}
	}
	r.Logf("leader %v: the standby ran after %.1f s, and its first output was committed after %.1f s", signal, started.Seconds(), time.Since(sent).Seconds())
	return old
}

// replace waits for the end of a former leader, and starts a standby as a supervisor would.
func (r *replicas) replace(old *process, code int) {
	r.Helper()
	r.want(old, old.await(r.T, "exited"), code)
	r.standby = r.start()
	r.expect(r.standby, "standing")
}

// A standby on S3 takes over from a leader that is paused, killed or stopped, and the output is exact.
func TestStandbyOnS3(t *testing.T) {
	needSink(t, s3Files)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 15_000+8_000**takeovers)
		r := &replicas{campaign: c, files: c.output.(fileOutput)}
		c.interval, c.checkpointDir, c.onDisk = time.Second, filepath.Join(r.files.dir, "checkpoints"), false
		r.startBoth()

		paused := r.replaceLeader(syscall.SIGSTOP)
		paused.signal(syscall.SIGCONT)
		r.replace(paused, exitFenced)
		all.zombies.Add(1)
		for range *takeovers {
			r.replace(r.replaceLeader(syscall.SIGKILL), -1)
			all.kills.Add(1)
		}
		r.replace(r.replaceLeader(suspendSignal), exitStopped)
		all.halts.Add(1)

		c.feeder.rest(t)
		for _, p := range []*process{r.leader, r.standby} {
			c.want(p, p.await(t, "exited"), exitFinished)
		}
		c.wantExact()
	})
}
