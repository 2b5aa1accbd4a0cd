//go:build unix && (long || killpoints)

package killmatrix

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// longest is the maximum time that a process runs before a random kill. Startup and restore take
// part of it, and a checkpoint is due every 100 ms.
const longest = 1500 * time.Millisecond

// campaign is one job with its topics, killed many times.
type campaign struct {
	*testing.T
	random   *rand.Rand
	address  string
	names    topics
	readings []reading
	feeder   *feeder
	output   output
	dir      string
	// checkpointDir is the local path of the checkpoint directory.
	checkpointDir string
	// onDisk selects the lsm backend.
	onDisk bool
	// program is the test binary that runs the job.
	program string
	// flags are further flags of the job.
	flags []string
	// shared makes the victims run without the directory lock.
	shared      bool
	atLeastOnce bool
	interval    time.Duration // of checkpoints
	// transactionTimeout is that of the Kafka sinks, or 0 for their default.
	transactionTimeout time.Duration
	// parallelism is used for every process; 0 means a random value from 1 to 4.
	parallelism int
}

// usualRate is the rate in records per second at which input is written.
const usualRate = 600

// newCampaign starts to write an input of n records.
func newCampaign(t *testing.T, seed uint64, n int) *campaign {
	t.Helper()
	return newCampaignAt(t, seed, n, usualRate)
}

func newCampaignAt(t *testing.T, seed uint64, n, rate int) *campaign {
	t.Helper()
	c := newCampaignWithoutInput(t, seed, n)
	c.feed(rate)
	return c
}

func newCampaignWithoutInput(t *testing.T, seed uint64, n int) *campaign {
	t.Helper()
	c := &campaign{T: t, random: rand.New(rand.NewPCG(seed, 0x6b69_6c6c)), dir: t.TempDir(), program: os.Args[0], interval: 100 * time.Millisecond}
	c.checkpointDir, c.onDisk = filepath.Join(c.dir, "checkpoints"), *onDisk
	c.address, c.names = startBroker(t)
	kind, ok := sinkKinds[*sinkName]
	if !ok {
		t.Fatalf("-sink %s is unknown; docs/internals/kill-matrix.md lists the sinks", *sinkName)
	}
	c.output = kind.create(c)
	c.readings = newReadings(n, c.random)
	return c
}

// feed starts to write the input.
func (c *campaign) feed(rate int) {
	c.Helper()
	if s, ok := c.output.(*streams); ok {
		c.feeder = feedWith(c.T, s.produce, c.readings, rate)
	} else {
		c.feeder = feed(c.T, c.address, c.names.in, c.readings, rate)
	}
}

// local returns the location of the state on local disk, if the job uses the disk.
func (c *campaign) local() string { return filepath.Join(c.dir, "state") }

// jobFlags returns the flags that job.define declares.
func (c *campaign) jobFlags() []string {
	return append([]string{
		"-servers", c.address, "-records", fmt.Sprint(len(c.readings)),
		"-in", c.names.in, "-numbered", c.names.numbered, "-totals", c.names.totals,
		"-sink", *sinkName, "-target", c.output.target(), "-transaction-timeout", c.transactionTimeout.String(),
	}, c.flags...)
}

// start starts the job. point is the kill point at which it dies or pauses.
func (c *campaign) start(point string) *process {
	c.Helper()
	parallelism := c.parallelism
	if parallelism == 0 {
		parallelism = 1 + c.random.IntN(4)
	}
	args := append(c.jobFlags(), "-dir", c.checkpointDir, "-parallelism", fmt.Sprint(parallelism), "-interval", c.interval.String())
	c.output.observe()
	if c.shared {
		args = append(args, "-shared")
	}
	if c.onDisk {
		args = append(args, "-local", c.local(), "-spills")
	}
	if c.atLeastOnce {
		args = append(args, "-at-least-once")
	}
	return launch(c.T, c.program, filepath.Join(c.dir, "job.log"), point, args...)
}

// want checks how a process has ended.
func (c *campaign) want(p *process, e event, codes ...int) {
	c.Helper()
	for _, code := range codes {
		if e.code() == code {
			return
		}
	}
	c.Fatalf("process %d ended with code %d, status %v, want one of %v\n%s", p.pid, e.code(), e.status, codes, p.tail())
}

// life returns how long a process runs before a random kill.
func (c *campaign) life() time.Duration { return time.Duration(c.random.Int64N(int64(longest))) }

// killAtRandom kills a process at a random moment. In some processes, an attempt fails and restarts
// before that.
func (c *campaign) killAtRandom() {
	c.Helper()
	p := c.start("")
	fail := c.random.IntN(3) == 0
	e := p.live(c.T, c.life(), func(e event) {
		if e.kind == "started" && fail {
			p.signal(failSignal)
			fail = false
		}
	})
	c.want(p, e, -1)
	all.kills.Add(1)
}

// tries is how many checkpoints a process may complete without reaching its kill point before it is
// killed anyway.
const tries = 15

// killAt makes a process die at a kill point. nudge is a signal that leads the process there and is
// sent after the first checkpoint, or 0. killAt returns false if the process did not reach the
// point, because it was killed elsewhere or has stopped.
func (c *campaign) killAt(point string, nudge syscall.Signal) (reached bool) {
	c.Helper()
	p := c.start(point)
	for completed := 0; ; {
		switch e := p.next(c.T); e.kind {
		case "completed":
			completed++
			if completed == 1 && nudge != 0 {
				p.signal(nudge)
			}
			if completed == tries {
				p.killed = true
				p.signal(syscall.SIGKILL)
			}
		case "failed":
			// On a busy machine, a transaction with a short timeout can expire while the job runs.
			if c.transactionTimeout == 0 {
				c.Errorf("an attempt failed\n%s", p.tail())
			}
		case "exited":
			if e.code() != -1 {
				c.want(p, e, exitStopped, exitCanceled)
				return false
			}
			all.kills.Add(1)
			return !p.killed
		}
	}
}

// halt makes a process exit on its own, by sending a signal after n checkpoints.
func (c *campaign) halt(n int, signal syscall.Signal, code int) {
	c.Helper()
	p := c.start("")
	p.awaitCompleted(c.T, n)
	p.signal(signal)
	c.want(p, p.await(c.T, "exited"), code)
	all.halts.Add(1)
	if code == exitStopped {
		// Every record that the process read is committed, and no transaction is left open.
		c.output.read()
	}
}

// finish writes the rest of the input, kills the job up to n times while it reads, and lets it run
// to completion.
func (c *campaign) finish(n int) {
	c.Helper()
	c.feeder.rest(c.T)
	for range n {
		p := c.start("")
		e := p.live(c.T, c.life(), func(event) {})
		c.want(p, e, -1, exitFinished)
		if e.code() == exitFinished {
			break
		}
		all.kills.Add(1)
	}
	// A job that has finished has nothing more to do.
	for range 2 {
		p := c.start("")
		c.want(p, p.await(c.T, "exited"), exitFinished)
	}
}

// faults compares the output with the input.
func (c *campaign) faults() []fault {
	c.Helper()
	if files, ok := c.output.(fileOutput); ok {
		files.wantAllMarked()
	}
	numbers, totals := c.output.read()
	faults := append(checkNumbered(c.readings, numbers), checkTotals(c.readings, totals)...)
	if c.shared && *sinkName == postgresUpsert && !*pooled {
		// The numbers depend on the order in which a process reads the partitions, and a paused
		// process can overwrite a row with its own number.
		faults = slices.DeleteFunc(faults, func(f fault) bool { return strings.HasPrefix(f.kind, "number ") })
	}
	return faults
}

// conclude runs the job to completion and checks that its output is exact.
func (c *campaign) conclude() {
	c.Helper()
	c.finish(2)
	if _, err := os.Stat(c.local()); c.onDisk != (err == nil) {
		c.Errorf("state on local disk: want %v, and its directory: %v", c.onDisk, err)
	}
	c.wantExact()
}

// wantExact checks the output and the checkpoint directory of a job that has finished.
func (c *campaign) wantExact() {
	c.Helper()
	c.wantNothingLeft()
	faults := c.faults()
	for i, f := range faults {
		if i == 20 {
			break
		}
		c.Error(f)
	}
	if c.Failed() {
		c.keep()
	}
	if len(faults) > 0 {
		c.Fatalf("%d faults", len(faults))
	}
	all.records.Add(int64(len(c.readings)))
}
