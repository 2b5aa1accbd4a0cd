//go:build unix && (long || killpoints)

package killmatrix

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
)

var (
	kills = flag.Int("kills", 10, "how often each seed kills its job at random moments")
	seeds = flag.Uint64("seeds", 1, "how many seeds are tried")
	seed  = flag.Uint64("seed", 1, "the first seed: of the input, the order and the moments of the kills")
	logs  = flag.String("logs", "", "directory to keep the logs and snapshots of a job that failed")
)

// eachSeed runs a campaign for each seed, one after the other.
func eachSeed(t *testing.T, campaign func(t *testing.T, seed uint64)) {
	t.Helper()
	if testing.Short() {
		t.Skip("kills child processes for seconds")
	}
	for s := *seed; s < *seed+*seeds; s++ {
		t.Run(fmt.Sprintf("seed-%d", s), func(t *testing.T) { campaign(t, s) })
	}
}

func needKillPoints(t *testing.T) {
	t.Helper()
	if !killpoint.On {
		t.Skip("kill points are not compiled in: go test -tags killpoints")
	}
}

// keep saves the files of a failed campaign.
func (c *campaign) keep() {
	c.Helper()
	if *logs == "" {
		return
	}
	to := filepath.Join(*logs, strings.ReplaceAll(c.Name(), "/", "-"))
	if err := os.CopyFS(to, os.DirFS(c.dir)); err != nil {
		c.Logf("keeping %s: %v", c.dir, err)
	}
	c.Logf("kept in %s; topics %+v", to, c.names)
}

func TestKillsAtRandomMoments(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 20_000+400**kills)
		for range *kills {
			c.killAtRandom()
		}
		c.conclude()
	})
}

func TestKillsAtEveryPoint(t *testing.T) {
	needKillPoints(t)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 150_000)
		list := killCases()
		c.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		for _, b := range list {
			if !c.runKillCase(b) {
				t.Logf("not reached: %v", b)
				continue
			}
			all.at(b.label)
		}
		if c.killAtDiscard() {
			all.at(discardPoint)
		}
		c.conclude()
		if missing := all.missing(needed()); len(missing) > 0 {
			t.Errorf("not reached at any count: %v", missing)
		}
	})
}

// A stop commits the output of all records read before it returns, and the same command resumes
// after them.
func TestStopsAndResumes(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 20_000)
		for i := range 6 {
			signal, code := suspendSignal, exitStopped
			switch i % 3 {
			case 1:
				signal = stopSignal
			case 2:
				signal, code = cancelSignal, exitCanceled
			}
			c.halt(1+c.random.IntN(3), signal, code)
			if c.random.IntN(2) == 0 {
				c.killAtRandom()
			}
		}
		c.conclude()
	})
}

// A paused process that resumes after another process has replaced it changes nothing, and one of
// the two ends fenced. The test must pause a process at every label. Whether it also reaches a
// label's last count, during a stop, depends on what there is to commit.
func TestPausedProcessesAreFenced(t *testing.T) {
	needKillPoints(t)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 60_000)
		c.shared = true
		list := slices.DeleteFunc(pauses(), func(b killCase) bool { return !reachable(b.label) })
		c.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		paused := map[string]bool{}
		for _, b := range list {
			if !c.pauseAndReplace(b) {
				t.Logf("not reached: pause at %v", b)
				continue
			}
			paused[b.label] = true
		}
		c.conclude()
		for _, b := range list {
			if !paused[b.label] {
				t.Errorf("not reached at any count: pause at %s", b.label)
			}
		}
	})
}

// pauseAndReplace pauses a process, starts another process, and resumes the first. It reports
// whether the first process reached the point.
func (c *campaign) pauseAndReplace(b killCase) bool {
	c.Helper()
	var zombie *process
	c.retryUntilReached(func() bool { zombie = c.pause(b); return zombie != nil })
	if zombie == nil {
		return false
	}
	heir := c.start("")
	if c.random.IntN(3) == 0 { // run one more process in between
		heir.awaitCompleted(c.T, 1)
		heir.kill(c.T)
		all.kills.Add(1)
		heir = c.start("")
	}
	heir.awaitCompleted(c.T, 1+c.random.IntN(5))
	zombie.signal(syscall.SIGCONT)
	c.oneEnds(zombie, heir, b)
	all.zombies.Add(1)
	return true
}

// pause starts a process and returns it once it is paused. It returns nil if the process does not
// reach the point.
func (c *campaign) pause(b killCase) *process {
	c.Helper()
	c.prepareFor(b.label)
	point := ""
	if b.label != "" {
		point = fmt.Sprintf("%s,%d,stop", b.label, b.count)
	}
	p := c.start(point)
	if point == "" {
		<-time.After(c.life())
		p.signal(syscall.SIGSTOP)
	}
	for completed := 0; ; {
		switch e := p.next(c.T); e.kind {
		case "paused":
			return p
		case "completed":
			completed++
			if completed == 1 && b.nudge != 0 {
				p.signal(b.nudge)
			}
			if completed == tries && point != "" {
				p.end()
				return nil
			}
		case "exited":
			c.want(p, e, exitStopped)
			return nil
		}
	}
}

// oneEnds waits until one of two processes has ended fenced, and kills the other once that has
// completed checkpoints alone. A paused process that had almost finished a stop may end as stopped
// instead.
func (c *campaign) oneEnds(paused, heir *process, b killCase) {
	c.Helper()
	deadline := time.After(eventTimeout)
	for {
		var e event
		p, other := paused, heir
		select {
		case e = <-paused.events:
		case e = <-heir.events:
			p, other = heir, paused
		case <-deadline:
			c.Fatalf("paused at %v: neither process ended\n%s\n%s", b, paused.tail(), paused.stacks(c.T))
		}
		if e.kind != "exited" {
			continue
		}
		p.exited = true
		if p == paused && b.nudge != 0 {
			c.want(p, e, exitFenced, exitStopped)
		} else {
			c.want(p, e, exitFenced)
		}
		if !other.awaitCompleted(c.T, 2) {
			c.Fatalf("paused at %v: both processes have ended\n%s", b, paused.tail())
		}
		c.want(other, other.kill(c.T), -1)
		all.kills.Add(1)
		return
	}
}

// The comparison must detect the duplicates of an at-least-once sink. The job dies when all records
// of an interval are written and the checkpoint is not yet complete.
func TestAtLeastOnceIsNotEnough(t *testing.T) {
	needSink(t, kafkaExactlyOnce)
	needKillPoints(t)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 20_000)
		c.atLeastOnce = true
		for range 3 {
			if !c.killAt("metadata.store,3", 0) {
				t.Fatal("the job did not reach its third checkpoint")
			}
		}
		c.finish(0)
		found := map[string]int{}
		for _, f := range c.faults() {
			found[f.kind]++
		}
		if found["duplicated"] == 0 {
			t.Errorf("a sink that delivers at least once was killed 3 times, and no duplicate was found: %v", found)
		}
		if found["lost"] > 0 {
			t.Errorf("%d records are lost", found["lost"])
		}
	})
}
