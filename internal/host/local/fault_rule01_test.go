//go:build long

package local_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage/mem"
)

// TestRule01KilledAtEveryStep kills a process at each of its steps in turn,
// before and after the effect, and starts the job again.
func TestRule01KilledAtEveryStep(t *testing.T) {
	t.Parallel()
	var seen []string
	for _, after := range []bool{false, true} {
		for n := 1; ; n++ {
			c, blobs := newCrashJob(3), mem.New()
			first := killedAt(n, after)
			err := c.run(t, blobs, first, 2)
			if !first.hasHalted() && err != nil {
				t.Fatalf("an undisturbed run: %v", err)
			}
			c.finish(t, blobs, 3, first.String())
			if !first.hasHalted() {
				seen = first.names
				break
			}
		}
	}
	wantEveryStep(t, seen)
}

// TestRule01PausedAtEveryStep pauses a process at each of its steps, lets another process run the
// job to its end, and then resumes the first process.
func TestRule01PausedAtEveryStep(t *testing.T) {
	t.Parallel()
	for _, after := range []bool{false, true} {
		for n := 1; ; n++ {
			c, blobs := newCrashJob(3), mem.New()
			zombie := pausedAt(n, after)
			ended := c.launch(t, blobs, zombie, 2)
			halted := wait(zombie, ended)
			c.finish(t, blobs, 3, zombie.String())
			close(zombie.resume)
			<-ended
			c.checkOutput(t, "after the zombie, which stood at "+zombie.String())
			if !halted {
				break
			}
		}
	}
}

// TestRule01TwoZombies pauses a process at a step, pauses or kills a second process at one of its
// steps, and resumes them in either order, sometimes while a third process runs.
func TestRule01TwoZombies(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 5))
		c, blobs := newCrashJob(3), mem.New()
		first := pausedAt(1+r.IntN(120), r.IntN(2) == 0)
		firstEnded := c.launch(t, blobs, first, 1+r.IntN(3))
		wait(first, firstEnded)
		if r.IntN(2) == 0 {
			c.openAll()
		}
		second := pausedAt(1+r.IntN(80), r.IntN(2) == 0)
		killed := r.IntN(2) == 0
		if killed {
			second = killedAt(1+r.IntN(80), r.IntN(2) == 0)
		}
		secondEnded := c.launch(t, blobs, second, 1+r.IntN(3))
		wait(second, secondEnded)
		when := fmt.Sprintf("seed %d, zombies at %v and %v", seed, first, second)

		zombies := []func(){
			func() { close(first.resume); <-firstEnded },
			func() {
				if !killed {
					close(second.resume)
				}
				<-secondEnded
			},
		}
		c.openAll()
		var third chan error
		if r.IntN(2) == 0 { // all three at once
			third = c.launch(t, blobs, unlimited(), 2)
		}
		for _, i := range r.Perm(2) {
			zombies[i]()
		}
		if third != nil {
			<-third
		}
		if err := c.run(t, blobs, unlimited(), 2); err != nil && !errors.Is(err, recovery.ErrFinished) {
			t.Fatalf("%s: the last run: %v", when, err)
		}
		c.checkOutput(t, when)
	}
}

// TestRule01KilledRepeatedly kills several processes in a row, each at a
// random step.
func TestRule01KilledRepeatedly(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 3))
		c, blobs := newCrashJob(3), mem.New()
		for range 1 + r.IntN(6) {
			s := killedAt(1+r.IntN(60), r.IntN(2) == 0)
			err := c.run(t, blobs, s, 1+r.IntN(3))
			if err != nil && !s.hasHalted() && !errors.Is(err, recovery.ErrFinished) {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		c.finish(t, blobs, 2, fmt.Sprintf("seed %d", seed))
	}
}

// wait waits until a process has halted or ended.
func wait(s *steps, ended chan error) (halted bool) {
	select {
	case <-s.halted:
		return true
	case err := <-ended:
		ended <- err
		return false
	}
}

// wantEveryStep checks that the runs covered the steps that the rules refer to.
func wantEveryStep(t *testing.T, names []string) {
	t.Helper()
	for _, step := range []string{
		`list test/ledger/`, `create test/ledger/0000000001`, `list test/`, `create test/ledger/0000000002`, // claim, scan, restored
		`list open transactions`, `abort open transactions`, `open a writer`,
		`flush`, `pre-commit`, `put test/chk-\d+/.*`, `create test/chk-\d+/_metadata`, `get test/ledger/0000000003`, // still the newest claim?
		`commit .*`, `delete test/chk-\d+/.*`, `create .*/_committed`, `create test/ledger/0000000003`, `create test/ledger/0000000004`, // stopping, stopped
	} {
		if !slices.ContainsFunc(names, regexp.MustCompile("^"+step+"$").MatchString) {
			t.Errorf("no run halted at a step like %q; the steps are %q", step, names)
		}
	}
}
