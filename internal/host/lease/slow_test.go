package lease

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// slowLeader starts a leader with a latency, which also applies to the processes that start later.
func (w *world) slowLeader(latency time.Duration) *process {
	w.Helper()
	w.latency = latency
	a := w.start("a", false)
	w.pass(time.Minute)
	a.want("holds")
	w.appendRecord("claim", 1, "a")
	w.appendRecord("restored", 1, "")
	return a
}

func TestSlowStorage(t *testing.T) {
	for _, latency := range []time.Duration{time.Second, 2500 * time.Millisecond, 3500 * time.Millisecond} {
		t.Run(latency.String(), func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.slowLeader(latency), w.start("b", true)
				w.pass(long)
				a.want("holds")
				b.want("waits for host a")
				a.wantProblems(0)
				b.wantProblems(0)
				a.kill()
				w.pass(40 * latency)
				b.want("holds")
			})
		})
	}
}

func TestSlowHolderKeepsTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.slowLeader(time.Second)
		w.latency = 0
		b := w.start("b", true)
		w.pass(time.Minute)
		never := make(chan struct{})
		a.Script(storagetest.Fault{Op: storagetest.Put, Times: 2, Wait: never}, storagetest.Fault{Op: storagetest.Get, Wait: never})
		w.pass(long)
		a.want("holds")
		b.want("waits")
	})
}

func TestSlowListingOfSnapshots(t *testing.T) {
	inWorld(t, func(w *world) {
		w.appendRecord("claim", 1, "old")
		w.latency = time.Second
		listed := make(chan struct{})
		b := w.start("b", true, storagetest.Fault{Op: storagetest.List, Name: "job", Times: -1, Wait: listed})
		for range 20 {
			w.pass(inspectEvery + 12*time.Second) // Each listing takes longer than maxGap.
			select {
			case listed <- struct{}{}:
			default:
			}
		}
		b.want("holds")
	})
}

func TestHolderWithoutAStandbyHasNoProblems(t *testing.T) {
	for _, latency := range []time.Duration{2 * time.Second, 5 * time.Second} {
		t.Run(latency.String(), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.leader("old", 1).stop()
				a := w.slowLeader(latency)
				w.pass(long)
				a.wantProblems(0)
				w.wantFiles("3")
				end := make(chan struct{})
				a.block(end, allOps...)
				w.pass(long)
				a.wantProblems(0)
				close(end)
				a.stop()
				a.wantLog("WARN", 0)
			})
		})
	}
}

func TestFailedStartsKeepTheHolderOfTheNewestClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		w.slowLeader(time.Second).kill()
		for i := range 3 * maxPrevious {
			p := w.start(fmt.Sprint("p", i), i%3 == 2)
			w.pass(silence / 2)
			p.want("holds")
			p.stop()
			if n := len(p.lease.self.Previous); n > maxPrevious {
				w.Fatalf("%d earlier holders", n)
			}
		}
	})
}

func TestStoppedHolderIsReplacedAtAnyLatency(t *testing.T) {
	for _, latency := range []time.Duration{3500 * time.Millisecond, 6 * time.Second} {
		t.Run(latency.String(), func(t *testing.T) {
			inWorld(t, func(w *world) {
				a := w.slowLeader(latency)
				w.appendRecord("stopped", 1, "")
				a.stop()
				b := w.start("b", true)
				w.pass(50 * latency)
				b.want("holds")
			})
		})
	}
}

func TestStandbyKeepsReportingAStorageThatIsTooSlow(t *testing.T) {
	inWorld(t, func(w *world) {
		w.slowLeader(maxGap + time.Second).kill()
		b := w.start("b", true)
		w.pass(long)
		for range 100 {
			w.pass(time.Second)
			b.wantProblems(1)
		}
	})
}
