//go:build long

package remote_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
)

var seeds = flag.Int("seeds", 1, "number of seeds for each state backend in TestExactlyOnceUnderFaults")

// injectedFailure matches the failures that the faults cause. Any other failure is a defect, which a
// restart would hide.
var injectedFailure = regexp.MustCompile(`^the connection to |fenced`)

// saboteur injects random faults, and releases a part of the input with each carrier.
type saboteur struct {
	random   *rand.Rand
	in       *feed
	released int64
	faults   int
	// until ends the faults early on a busy machine, where the restarts alone would use up the patience.
	until time.Time
}

// maxFaults lets the job end on a slow machine, where an attempt sends so many messages that one is always cut.
const maxFaults = 40

func (s *saboteur) inject(e testhost.Event) testhost.Fault {
	if e.Point == testhost.Offered {
		s.released += 100
		s.in.release(s.released)
	}
	if e.Point == testhost.ToMaster || e.Point == testhost.ToSubtask {
		// Cuts at these points also hit recovery and the last snapshot.
		return s.pick(400, testhost.CutMaster, testhost.CutWorker)
	}
	if s.released >= s.in.end {
		return testhost.None
	}
	if e.Point == testhost.Passed {
		return s.pick(60, testhost.Deny)
	}
	return s.pick(15, testhost.Deny, testhost.Deny, testhost.Deny, testhost.CutMaster, testhost.CutWorker, testhost.Supersede)
}

// pick returns one of the faults once in n calls.
func (s *saboteur) pick(n int, faults ...testhost.Fault) testhost.Fault {
	if s.random.IntN(n) > 0 || s.faults == maxFaults || time.Now().After(s.until) {
		return testhost.None
	}
	s.faults++
	return faults[s.random.IntN(len(faults))]
}

func TestExactlyOnceUnderFaults(t *testing.T) {
	t.Parallel()
	for i, backend := range []string{"heap", "incremental", "lsm", "packed heap", "packed incremental", "shared vertices"} {
		for n := range *seeds {
			seed := uint64(6*n + i)
			t.Run(fmt.Sprintf("%s/%d", backend, seed), func(t *testing.T) {
				f, in := newFixture(t), newFeed(3000)
				f.countAndSum(in)
				s := &saboteur{random: rand.New(rand.NewPCG(seed, 1)), in: in, until: time.Now().Add(*patience / 4)}
				f.host.Inject = s.inject
				f.host.Seed = seed
				f.host.Restarts = 1000
				f.host.MaxDelay = time.Duration(s.random.IntN(4)) * time.Millisecond
				f.job.Parallelism = 2 + s.random.IntN(2)
				if strings.HasPrefix(backend, "packed") {
					f.job.Parallelism = 5 // The job then has enough files to pack them.
				}
				f.job.ShareVertices = new(*shareVertices || backend == "shared vertices")
				c := &f.job.Checkpoint
				c.Interval, c.MaxConcurrent, c.TolerableFailures = 2*time.Millisecond, 1+s.random.IntN(3), checkpoint.Unlimited
				c.Incremental = strings.HasSuffix(backend, "incremental")
				f.job.LSM, f.job.LSMDir, f.job.LSMMemory = backend == "lsm", t.TempDir(), 1000
				if (n+i)%2 == 0 {
					f.job.Graph.LocalCopyDir = t.TempDir()
				}
				f.runWithRequests(frame.Checkpoint, frame.Savepoint, frame.Savepoint, frame.Stop)
				f.host.JobID = "second"
				f.runWithRequests(frame.Checkpoint, frame.Savepoint)
				f.wantCountsAndSums(in.end)
				f.wantIntactCheckpoints(in)
			})
		}
	}
}

// runWithRequests runs the job until it ends, and makes the requests in turn. Any request may fail.
func (f *fixture) runWithRequests(purposes ...frame.Purpose) {
	e := f.start()
	for n := 0; e.runsAfter(20 * time.Millisecond); n++ {
		name := fmt.Sprint(f.host.JobID, n)
		if purpose := purposes[n%len(purposes)]; purpose == frame.Checkpoint {
			_ = e.Request(purpose, "")
		} else if e.Request(purpose, "save://bucket/"+name) == nil {
			f.wantIntact(storage.Sub(f.savepoints.blobs, "bucket"), name)
		}
	}
	e.finish()
	for _, failure := range e.Failures() {
		if !injectedFailure.MatchString(failure.Message) {
			f.Errorf("attempt %d: %s", failure.Attempt, failure.Message)
		}
	}
}

// wantIntactCheckpoints checks that each retained checkpoint has all its files. A fenced master can
// leave a _metadata behind that has never completed, and whose files its successor deletes.
func (f *fixture) wantIntactCheckpoints(in *feed) {
	f.Helper()
	blobs := storage.Sub(f.checkpoints.blobs, "bucket/jobs")
	dirs, err := snapshot.List(f.ctx, blobs, "test")
	if err != nil || len(dirs) == 0 {
		f.Fatalf("got the checkpoints %v, %v", dirs, err)
	}
	for _, d := range dirs {
		m, err := snapshot.Load(f.ctx, blobs, d.Dir)
		f.must(err)
		if _, ok := in.completed.Load([2]int64{m.Attempt, d.ID}); ok || m.Kind == snapshot.Final {
			f.wantIntact(blobs, d.Dir)
		} else if snapshot.Verify(f.ctx, blobs, d.Dir, m) != nil {
			f.Logf("%s of attempt %d has never completed, and lacks files", d.Dir, m.Attempt)
		}
	}
}

func (f *fixture) wantIntact(blobs storage.Blobs, dir string) {
	f.Helper()
	m, err := snapshot.Load(f.ctx, blobs, dir)
	f.must(err)
	if err := snapshot.Verify(f.ctx, blobs, dir, m); err != nil {
		f.Errorf("%s of attempt %d: %v", dir, m.Attempt, err)
	}
}

// once returns an Inject that injects a fault at the nth event of a point.
func once(point testhost.Point, nth int, fault testhost.Fault) func(testhost.Event) testhost.Fault {
	return func(e testhost.Event) testhost.Fault {
		if e.Point == point {
			nth--
			if nth == 0 {
				return fault
			}
		}
		return testhost.None
	}
}

// The host allows no restart.
func TestAbortedCarrierFailsAtMostItsCheckpoint(t *testing.T) {
	t.Parallel()
	for name, point := range map[string]testhost.Point{
		"wanted": testhost.Wanted, "offered": testhost.Offered, "loaded": testhost.Loaded,
		"left": testhost.Left, "passed": testhost.Passed, "released": testhost.Released,
	} {
		t.Run(name, func(t *testing.T) {
			f, in := newFixture(t), newFeed(1000).release(500)
			f.countAndSum(in)
			f.host.Inject = once(point, 1, testhost.Deny)
			e := f.start()
			e.awaitRows(counts, 500)
			e.checkpoint()
			in.release(in.end)
			e.finish()
			f.wantCountsAndSums(in.end)
		})
	}
}

func TestLostControlMessageFailsTheAttempt(t *testing.T) {
	t.Parallel()
	for name, point := range map[string]testhost.Point{"report": testhost.ToMaster, "command": testhost.ToSubtask} {
		t.Run(name, func(t *testing.T) {
			f, in := newFixture(t), newFeed(1000).release(500)
			f.countAndSum(in)
			// The lost message follows a completed checkpoint, and further messages follow it.
			lose, completed := once(point, 1, testhost.Deny), false
			f.host.Restarts, f.job.Checkpoint.MaxConcurrent = 1, 2
			f.host.Inject = func(e testhost.Event) testhost.Fault {
				completed = completed || e.Point == testhost.Completed
				if e.Attempt == 2 {
					in.release(in.end)
				} else if completed && e.Stage == 1 {
					return lose(e)
				}
				return testhost.None
			}
			e := f.start()
			e.finish()
			expect.Error(t, &e.Failures()[0], "the host has lost or reordered a control message")
			f.wantCountsAndSums(in.end)
		})
	}
}

// The cluster restarts only its leader, so the old master must not report a fatal error.
func TestMasterFencedByTheSameJob(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(500)
	f.countAndSum(in)
	f.host.Inject = once(testhost.Completed, 2, testhost.Supersede)
	e := f.start()
	e.await("the old master has failed", func() bool { return len(e.Failures()) > 0 })
	if got := e.Failures()[0]; got.Attempt != 1 || got.Fatal {
		t.Errorf("got %+v, want a failure of attempt 1 that is not fatal", got)
	}
	expect.Error(t, &e.Failures()[0], "fenced")
	in.release(in.end)
	e.finish()
	f.wantCountsAndSums(in.end)
}

func TestMasterFencedByAnotherJob(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(500)
	f.countAndSum(in)
	f.host.Restarts = 10
	old := f.start()
	old.awaitRows(counts, 500)
	f.host.JobID = "second"
	newer := f.start()
	old.wantFailure(true, "fenced")
	in.release(in.end)
	newer.finish()
	f.wantCountsAndSums(in.end)
}
