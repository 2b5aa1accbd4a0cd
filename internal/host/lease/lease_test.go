package lease

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

const (
	// silence is the argument of Await.
	silence = 2 * time.Minute
	// long is far longer than any wait of the protocol.
	long = 5 * time.Minute
	// takeover is the longest time from the death of a holder to the start of a standby.
	takeover = expiry + pollEvery
)

var (
	errDown = errors.New("the storage is down")
	allOps  = []storagetest.Op{storagetest.Get, storagetest.List, storagetest.Put, storagetest.PutIfAbsent, storagetest.Delete}
)

// world is a storage with the processes of one job, in virtual time.
type world struct {
	*testing.T
	blobs storage.Blobs
	// latency delays each request of the processes that start from now on.
	latency time.Duration
	records int
}

func inWorld(t *testing.T, test func(*world)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(&world{T: t, blobs: mem.New()}) })
}

// pass advances the time, and lets all processes run until they wait.
func (w *world) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (w *world) write(name string, data []byte) {
	w.Helper()
	err := w.blobs.Put(w.Context(), "job/"+name, func(to io.Writer) error {
		_, err := to.Write(data)
		return err
	})
	if err != nil {
		w.Fatal(err)
	}
}

// appendRecord appends a record to the ledger.
func (w *world) appendRecord(kind string, attempt int, process string) {
	w.Helper()
	w.records++
	body := fmt.Sprintf(`{"version":1,"kind":%q,"attempt":%d,"process":%q,"host":%[3]q,"pid":1}`+"\n", kind, attempt, process)
	w.write(fmt.Sprintf("ledger/%010d", w.records), withChecksum(body))
}

func (w *world) wantFiles(want ...string) {
	w.Helper()
	var got []string
	err := w.blobs.List(w.Context(), "job/lease/", func(name string, _ int64) error {
		got = append(got, strings.TrimLeft(strings.TrimPrefix(name, "job/lease/"), "0"))
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		w.Errorf("files %v, %v; want %v", got, err, want)
	}
}

// process gets the lease and holds it. Each process has its own faults.
type process struct {
	*storagetest.Faulty
	w       *world
	lease   *Lease
	monitor *health.Monitor
	cancel  context.CancelFunc
	done    chan struct{}

	mu sync.Mutex
	// state is "starting", "waits for HOLDER", "holds", or the error with which the process ended.
	state string
	log   strings.Builder
}

func (p *process) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(line)
}

func (p *process) become(state string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = state
}

func (p *process) is(prefix string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.HasPrefix(p.state, prefix)
}

func (p *process) want(part string) {
	p.w.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !strings.Contains(p.state, part) {
		p.w.Fatalf("%s: %s; want %s", p.lease.self.Process, p.state, part)
	}
}

func (p *process) wantLog(part string, n int) {
	p.w.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if strings.Count(p.log.String(), part) != n {
		p.w.Errorf("want %q %d times in the log:\n%s", part, n, &p.log)
	}
}

func (p *process) wantProblems(n int) {
	p.w.Helper()
	if got := p.monitor.Problems(); len(got) != n {
		p.w.Errorf("%s has the problems %v, want %d", p.lease.self.Process, got, n)
	}
}

// kill ends the process without a release.
func (p *process) kill() {
	p.cancel()
	<-p.done
}

// stop ends the process with a release.
func (p *process) stop() {
	p.w.Helper()
	p.kill()
	if err := p.lease.Release(p.w.Context()); err != nil {
		p.w.Fatal(err)
	}
}

// block makes the operations hang until end is closed.
func (p *process) block(end <-chan struct{}, ops ...storagetest.Op) {
	for _, op := range ops {
		p.Script(storagetest.Fault{Op: op, Times: -1, Wait: end})
	}
}

// atOnce is the Turn of a standby that never lets others go first.
type atOnce struct{}

func (atOnce) Free() time.Duration { return 0 }
func (atOnce) Held()               {}

func (w *world) start(name string, standby bool, faults ...storagetest.Fault) *process {
	p := &process{Faulty: storagetest.NewFaulty(storagetest.Slow{Blobs: w.blobs, Latency: w.latency}), w: w, done: make(chan struct{}), state: "starting"}
	p.Script(faults...)
	log := slog.New(slog.NewTextHandler(p, nil))
	p.lease, p.monitor = New(Config{Blobs: p.Faulty, Job: "job", Process: name, Host: name, PID: 1, Logger: log}), health.NewMonitor(log)
	ctx, cancel := context.WithCancel(health.NewContext(w.Context(), p.monitor))
	p.cancel = cancel
	w.Cleanup(p.kill)
	go func() {
		defer close(p.done)
		var err error
		if standby {
			err = p.lease.Await(ctx, silence, atOnce{}, func(holder string) { p.become("waits for " + holder) })
		} else {
			err = p.lease.Seize(ctx)
		}
		if err == nil {
			p.become("holds")
			err = p.lease.Hold(ctx, func() {})
		}
		p.become(fmt.Sprint("ended: ", err))
	}()
	return p
}

// leader starts a process without --standby that claims the job as the given attempt.
func (w *world) leader(name string, attempt int) *process {
	w.Helper()
	p := w.start(name, false)
	p.want("holds")
	w.appendRecord("claim", attempt, name)
	w.appendRecord("restored", attempt, "")
	return p
}

// pair starts the leader a and its standby b.
func (w *world) pair() (a, b *process) {
	w.Helper()
	a, b = w.leader("a", 1), w.start("b", true)
	w.pass(time.Minute)
	b.want("waits for host a, pid 1")
	return a, b
}

func TestStandbyTakesOverOnlyFromADeadHolder(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		w.pass(long)
		b.want("waits")
		w.wantFiles("1", "1-renewal", "1-watched")
		a.kill()
		w.pass(expiry - renewEvery - time.Millisecond)
		b.want("waits")
		w.pass(renewEvery + pollEvery + time.Millisecond)
		b.want("holds")
		w.wantFiles("2")
	})
}

// While a renewal is late, a standby writes and deletes a trial file in every round.
func TestNoNameIsChangedMoreThanOnceASecond(t *testing.T) {
	inWorld(t, func(w *world) {
		w.blobs = &storagetest.WriteLimited{Blobs: w.blobs}
		a, b := w.pair()
		a.kill()
		w.pass(takeover + time.Millisecond)
		b.want("holds")
	})
}

func TestReleaseHandsOverAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.stop()
		w.pass(pollEvery)
		b.want("holds")
		b.stop() // b has not claimed the job, so the newest claim is that of an earlier holder.
		w.start("c", true).want("holds")
		w.wantFiles("5")
	})
}

// The numbers are those of docs/internals/format/lease.md, per minute.
func TestRequests(t *testing.T) {
	inWorld(t, func(w *world) {
		calls := func(p *process) (n [5]int) {
			for i, op := range allOps {
				n[i] = p.Calls(op)
			}
			return n
		}
		want := func(p *process, want [5]int) {
			w.Helper()
			w.pass(time.Minute)
			before := calls(p)
			w.pass(time.Minute)
			for i, n := range calls(p) {
				if n-before[i] != want[i] {
					w.Errorf("%d calls of %s, want %d", n-before[i], allOps[i], want[i])
				}
			}
		}
		a := w.leader("a", 1)
		want(a, [5]int{59, 1})
		want(w.start("b", true), [5]int{120})
		want(a, [5]int{29, 1, 30})
	})
}

func TestOneOfSeveralStandbysTakesOver(t *testing.T) {
	inWorld(t, func(w *world) {
		var all []*process
		for i := range 6 {
			all = append(all, w.start(fmt.Sprint("p", i), true))
		}
		for attempt := 1; len(all) > 0; attempt++ {
			w.pass(takeover + pollEvery)
			i := slices.IndexFunc(all, func(p *process) bool { return p.is("holds") })
			if i < 0 {
				w.Fatal("no process holds the lease")
			}
			holder := all[i]
			all = slices.Delete(all, i, i+1)
			w.appendRecord("claim", attempt, holder.lease.self.Process)
			w.pass(time.Minute)
			holder.want("holds")
			for _, p := range all {
				p.want("waits")
			}
			if attempt%2 == 0 {
				holder.stop()
			} else {
				holder.kill()
			}
		}
	})
}

// The loser, started again as a standby, does not take the job back.
func TestSeizeTakesTheLeaseFromALiveHolder(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		c := w.leader("c", 2)
		w.pass(renewEvery)
		a.want("another process has taken the job's lease (host c, pid 1)")
		a.stop()
		again := w.start("a2", true)
		w.pass(long)
		c.want("holds")
		b.want("waits")
		again.want("waits for host c")
	})
}

// The holder is cut off for so long that the term after its own is deleted.
func TestHolderThatReturnsHasLostTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		back := make(chan struct{})
		a.block(back, allOps...)
		w.pass(takeover + 2*requestLimit)
		b.want("holds")
		a.wantProblems(1)
		c := w.leader("c", 2)
		close(back)
		w.pass(renewEvery)
		a.want("taken the job's lease (host c, pid 1)")
		w.pass(long)
		c.want("holds")
	})
}

// The standby is paused after it has decided to take a term, until that term has been deleted.
func TestDeletedTermIsNotTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		wake := make(chan struct{})
		b.block(wake, storagetest.PutIfAbsent)
		a.stop()
		w.pass(pollEvery)
		w.leader("c", 2).kill()
		d := w.leader("d", 3)
		close(wake)
		w.pass(long)
		b.want("waits")
		d.want("holds")
	})
}

func TestOutageCausesNoTakeover(t *testing.T) {
	writes := []storagetest.Op{storagetest.Put, storagetest.PutIfAbsent, storagetest.Delete}
	outages := map[string]func(p *process) (end func()){
		"hangs": func(p *process) func() {
			end := make(chan struct{})
			p.block(end, allOps...)
			return func() { close(end) }
		},
		"writes hang": func(p *process) func() {
			end := make(chan struct{})
			p.block(end, writes...)
			return func() { close(end) }
		},
		"full": func(p *process) func() {
			p.FullAfter(0)
			return func() { p.FullAfter(-1) }
		},
	}
	for name, begin := range outages {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				for d := time.Second; d < time.Minute; d += d / 5 {
					w.blobs, w.records = mem.New(), 0
					a, b := w.pair()
					endA, endB := begin(a), begin(b)
					w.pass(d)
					if d > 45*time.Second {
						a.wantProblems(1)
						b.wantProblems(1)
					}
					endB() // The standby is the first to reach the storage again.
					w.pass(100 * time.Millisecond)
					endA()
					w.pass(2 * expiry)
					a.want("holds")
					b.want("waits")
					a.wantProblems(0)
					b.wantProblems(0)
					a.kill()
					w.pass(takeover)
					b.want("holds")
					b.kill()
				}
			})
		})
	}
}

// The lease would expire during the standby's trial write, which is slow but does not fail.
func TestSlowRoundDoesNotExpireTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.leader("a", 1)
		w.pass(pollEvery / 2)
		b := w.start("b", true)
		w.pass(10 * renewEvery) // b has just read a renewal.
		endA, endB := make(chan struct{}), make(chan struct{})
		a.block(endA, storagetest.Put)
		w.pass(expiry - 2*pollEvery - pollEvery/2)
		b.block(endB, storagetest.Put)
		w.pass(3 * pollEvery)
		close(endB)
		w.pass(pollEvery / 10)
		close(endA)
		w.pass(time.Minute)
		a.want("holds")
		b.want("waits")
	})
}

func TestHolderSurvivesARenewalThatHangs(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.Script(storagetest.Fault{Op: storagetest.Put, Wait: make(chan struct{})})
		w.pass(time.Minute)
		a.want("holds")
		b.want("waits")
	})
}

func TestStandbyWaitsOnlyOnceItHasReachedTheStorage(t *testing.T) {
	inWorld(t, func(w *world) {
		w.leader("a", 1)
		b := w.start("b", true, storagetest.Fault{Op: storagetest.Put, Times: 10, Err: errDown})
		w.pass(9 * pollEvery)
		b.want("starting")
		b.wantProblems(1)
		w.pass(pollEvery)
		b.want("waits for host a")
		b.wantProblems(0)
		w.start("c", true, storagetest.Fault{Op: storagetest.Put, Err: storage.ErrFatal}).want(storage.ErrFatal.Error())
	})
}

func TestResponseToTheTakeIsLost(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.start("a", true, storagetest.Fault{Op: storagetest.PutIfAbsent, After: true, Err: errDown})
		w.pass(pollEvery)
		a.want("holds")
		w.wantFiles("1")
	})
}

func TestProcessWithoutALease(t *testing.T) {
	// The process has fenced a holder, whose supervisor starts it again as a standby.
	begin := func(w *world) *process {
		w.Helper()
		a := w.leader("a", 1)
		w.appendRecord("claim", 2, "old")
		w.appendRecord("restored", 2, "")
		a.stop()
		b := w.start("b", true)
		for id := 1; id <= 5; id++ {
			w.pass(silence - inspectEvery)
			w.write(fmt.Sprintf("chk-%d/_metadata", id), nil)
		}
		b.want("waits for host old")
		b.wantLog("without a lease", 1)
		return b
	}
	t.Run("stops", func(t *testing.T) {
		inWorld(t, func(w *world) {
			b := begin(w)
			w.appendRecord("stopping", 2, "")
			w.pass(time.Minute)
			b.want("waits")
			w.appendRecord("stopped", 2, "")
			w.pass(pollEvery)
			b.want("holds")
		})
	})
	t.Run("dies", func(t *testing.T) {
		inWorld(t, func(w *world) {
			b := begin(w)
			w.pass(silence - pollEvery)
			b.want("waits")
			w.pass(2*inspectEvery + pollEvery)
			b.want("holds")
		})
	})
	t.Run("before any lease", func(t *testing.T) {
		inWorld(t, func(w *world) {
			w.appendRecord("claim", 1, "")
			b := w.start("b", true)
			w.pass(time.Minute)
			b.want("waits")
			w.wantFiles()
			w.appendRecord("stopped", 1, "")
			w.pass(pollEvery)
			b.want("holds")
		})
	})
}

func TestCorruptFiles(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.leader("a", 1)
		for _, name := range []string{"0000000001", "0000000001-renewal", "notes"} {
			w.write("lease/"+name, []byte("corrupt"))
		}
		b := w.start("b", true)
		w.pass(long)
		b.want("waits")
		b.wantLog("is corrupt", 2)
		a.kill()
		w.pass(takeover)
		b.want("holds")
		w.wantFiles("2", "notes")
	})
}

func TestNewerVersion(t *testing.T) {
	inWorld(t, func(w *world) {
		w.write("lease/0000000007", withChecksum(`{"version":2}`))
		w.start("a", true).want("job/lease/0000000007 was written by a newer version of Weir (lease version 2, this one reads up to 1): upgrade")
		w.leader("b", 1)
		w.wantFiles("8")
	})
}
