//go:build long

package local_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/stream"
)

// rollout is a job with several processes, in virtual time. It waits forever after two records.
type rollout struct {
	*testing.T
	dir    string
	bucket storage.Blobs
	leader *pod
}

// pod is a process with --standby.
type pod struct {
	*run
	// blobs is the process's own access to the bucket.
	blobs *storagetest.Faulty
	gate  *jobtest.Gate
	logMu sync.Mutex
	log   strings.Builder
}

// version describes the program and the flags of a pod.
type version struct {
	local.Options
	// suffix changes the id of the stateful operator, and sinkSuffix that of the sink.
	suffix, sinkSuffix string
	copyDir            string
	faults             []storagetest.Fault
	// build, unless it is nil, replaces the job.
	build func(*stream.Job)
}

var renamed = version{suffix: "-2"}

const wouldFail = "would fail if it took over"

func withLease(t *testing.T, test func(*rollout)) { rollOut(t, "test://bucket", test) }

func withLeaseAndLock(t *testing.T, test func(*rollout)) {
	t.Run("lease", func(t *testing.T) { withLease(t, test) })
	t.Run("lock", func(t *testing.T) {
		expect.SkipWithoutLocks(t)
		rollOut(t, t.TempDir(), test)
	})
}

func rollOut(t *testing.T, dir string, test func(*rollout)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rollout{T: t, dir: dir, bucket: new(storagetest.Scheme).Bucket("bucket")}
		r.leader = r.start(version{})
		r.leader.reach(r.leader.gate)
		test(r)
	})
}

func (r *rollout) start(v version) *pod {
	p := &pod{blobs: storagetest.NewFaulty(r.bucket), gate: jobtest.NewGate()}
	p.blobs.Script(v.faults...)
	v.Standby = true
	v.Logger = slog.New(slog.NewTextHandler(p, nil))
	v.Schemes = []storage.Scheme{&storagetest.Scheme{Wrap: func(storage.Blobs) storage.Blobs { return p.blobs }}}
	build := func(j *stream.Job) {
		in := jobtest.Splits(j, "in", 0, script(records("a", "b"), hold(p.gate)))
		counts := stream.Process(stream.KeyBy(in, itself), "count"+v.suffix, newCounter)
		stream.To(counts, "out"+v.sinkSuffix, collect.NewExactlyOnce[string]())
	}
	if v.build != nil {
		build = v.build
	}
	p.run = launchAdjusted(r.T, r.dir, v.Options, build, func(j *local.Job) { j.SetLocalCopyDir(v.copyDir) })
	// A job that is still ending can create its local directories again while the test removes them.
	r.Cleanup(func() { <-p.run.ended })
	return p
}

func (r *rollout) standby(v version) *pod {
	r.Helper()
	p := r.start(v)
	p.wait(local.StandingBy)
	synctest.Wait()
	return p
}

// cold returns a version whose local copy never gets a file.
func (r *rollout) cold() version {
	if strings.HasPrefix(r.dir, "test:") {
		endless := storagetest.Fault{Op: storagetest.GetRange, Times: -1, Wait: make(chan struct{})}
		return version{copyDir: r.TempDir(), faults: []storagetest.Fault{endless}}
	}
	notADirectory := filepath.Join(r.TempDir(), "file")
	expect.NoError(r.T, os.WriteFile(notADirectory, nil, 0o600))
	return version{copyDir: notADirectory}
}

func (*rollout) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (p *pod) Write(line []byte) (int, error) {
	p.logMu.Lock()
	defer p.logMu.Unlock()
	return p.log.Write(line)
}

func (p *pod) wantLogged(part string, n int) {
	p.t.Helper()
	p.logMu.Lock()
	defer p.logMu.Unlock()
	if strings.Count(p.log.String(), part) != n {
		p.t.Errorf("want %q %d times in the log:\n%s", part, n, &p.log)
	}
}

// wantObjection checks that the objection contains part, or that there is none if part is empty.
func (p *pod) wantObjection(part string) {
	p.t.Helper()
	if got := p.job.StandbyObjection(); !strings.Contains(got, part) || part == "" && got != "" {
		p.t.Errorf("the objection is %q, want %q", got, part)
	}
}

func TestStandbyChecksItsJobAndFlags(t *testing.T) {
	t.Parallel()
	withLeaseAndLock(t, func(r *rollout) {
		r.leader.checkpoint()
		for _, c := range []struct {
			version
			want string
		}{
			{version{}, ""},
			{renamed, `state of operator "count"`},
			{version{suffix: "-2", Options: local.Options{AllowNonRestoredState: true}}, ""},
			{version{Options: local.Options{MaxParallelism: 7}}, "max parallelism is set to 7"},
			{version{Options: local.Options{RestorePath: filepath.Join(r.TempDir(), "typo")}}, "typo"},
			{version{sinkSuffix: "-2"}, ""}, // A stop commits the output of the old sink.
		} {
			p := r.standby(c.version)
			p.wantObjection(c.want)
			p.suspend()
		}
	})
}

func TestStandbyChecksEachAttemptOnce(t *testing.T) {
	t.Parallel()
	withLeaseAndLock(t, func(r *rollout) {
		p := r.standby(renamed)
		p.wantObjection("") // The leader has no checkpoint yet.
		for range 2 {
			r.leader.checkpoint()
			r.pass(15 * time.Second)
			p.wantObjection(wouldFail)
		}
		p.wantLogged(wouldFail, 1)

		next := r.standby(version{suffix: "-2", Options: local.Options{AllowNonRestoredState: true}})
		r.leader.kill()
		next.wait(local.Started)
		r.pass(10 * time.Second)
		p.wantLogged(wouldFail, 2) // A takeover would still restore the checkpoint of the first attempt.
		next.checkpoint()
		r.pass(15 * time.Second)
		p.wantObjection("")
	})
}

func TestStandbyHasNoVerdictUntilItHasReadTheCheckpoint(t *testing.T) {
	t.Parallel()
	withLease(t, func(r *rollout) {
		r.leader.checkpoint()
		answer := make(chan struct{})
		slow := storagetest.Fault{Op: storagetest.Get, Name: "test/chk-*/_metadata", Wait: answer}
		slow.Times = 3
		slow.Err = errors.New("slow down")
		p := r.standby(version{faults: []storagetest.Fault{slow}})
		p.wantObjection("not been checked yet")
		close(answer)
		r.pass(2 * time.Second)
		p.wantObjection("slow down")
		if problems := p.job.Status().Problems; len(problems) > 0 {
			r.Errorf("the check has caused the problems %v, which fail every readiness probe", problems)
		}
		r.pass(15 * time.Second)
		p.wantObjection("")

		p.blobs.Script(storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/*", Times: -1, Err: slow.Err})
		r.pass(15 * time.Second)
		p.wantObjection("") // A verdict outlasts an outage.
	})
}

// The leader deletes its only checkpoint between the standby's listing and its read.
func TestStandbyDoesNotTakeADeletedCheckpointForNone(t *testing.T) {
	t.Parallel()
	withLease(t, func(r *rollout) {
		r.leader.checkpoint()
		gone := storagetest.Fault{Op: storagetest.Get, Name: "test/chk-*/_metadata", Err: storage.ErrNotFound}
		p := r.standby(version{suffix: "-2", faults: []storagetest.Fault{gone}})
		p.wantObjection("not been checked yet")
		r.pass(2 * time.Second)
		p.wantObjection(wouldFail)
	})
}

func TestCheckOfAStandbyCostsOneReadInTenSeconds(t *testing.T) {
	t.Parallel()
	withLease(t, func(r *rollout) {
		r.leader.checkpoint()
		p := r.standby(version{})
		r.pass(ms)
		requests := func() (reads, others int) {
			for _, op := range []storagetest.Op{storagetest.Get, storagetest.GetRange, storagetest.Stat} {
				reads += p.blobs.Calls(op)
			}
			for _, op := range []storagetest.Op{storagetest.List, storagetest.Put, storagetest.PutIfAbsent, storagetest.Delete} {
				others += p.blobs.Calls(op)
			}
			return reads, others
		}
		readsBefore, othersBefore := requests()
		for range 40 {
			r.leader.checkpoint()
			r.pass(time.Second)
		}
		const forTheLease = 2 * 40
		if reads, others := requests(); reads-readsBefore != forTheLease+4 || others != othersBefore {
			r.Errorf("got %d reads and %d other requests in 40 s", reads-readsBefore, others-othersBefore)
		}
	})
}

// inEachPhase starts two standbys that poll in turns, and stops the leader at several moments between their polls.
// The first standby must take over within limit.
func inEachPhase(t *testing.T, limit time.Duration, versions func(*rollout) (first, second version)) {
	for _, phase := range []time.Duration{100 * ms, 400 * ms, 600 * ms, 900 * ms} {
		t.Run(fmt.Sprint(phase), func(t *testing.T) {
			withLeaseAndLock(t, func(r *rollout) {
				r.leader.checkpoint()
				one, other := versions(r)
				first := r.standby(one)
				r.pass(500 * ms)
				second := r.standby(other)
				r.pass(time.Second + phase)
				r.leader.suspend()
				first.wantTakeoverIn(0, limit)
				r.pass(5 * time.Second)
				second.wantLogged("has ended: starting", 0)
			})
		})
	}
}

func (p *pod) wantTakeoverIn(least, most time.Duration) {
	p.t.Helper()
	began := time.Now()
	if d := p.wait(local.TakingOver).Time.Sub(began); d < least || d > most {
		p.t.Errorf("the takeover came after %v, want %v to %v", d, least, most)
	}
}

// poll is the longest time between two polls of a standby. A try of a held lock takes 20 ms.
const poll = time.Second + 20*ms

// The warm standby has not seen the final snapshot of the stop, and is not delayed for that.
func TestWarmStandbyTakesOverBeforeAColdOne(t *testing.T) {
	t.Parallel()
	inEachPhase(t, poll, func(r *rollout) (version, version) { return version{copyDir: r.TempDir()}, r.cold() })
}

func TestStandbyWithoutACopyIsNotDelayed(t *testing.T) {
	t.Parallel()
	inEachPhase(t, poll, func(r *rollout) (version, version) { return version{}, r.cold() })
}

func TestColdStandbyTakesOverBeforeOneThatWouldFail(t *testing.T) {
	t.Parallel()
	inEachPhase(t, poll+1500*ms, func(r *rollout) (version, version) { return r.cold(), renamed })
}

func TestOnlyStandbyTakesOverAlthoughItHasRefused(t *testing.T) {
	t.Parallel()
	withLeaseAndLock(t, func(r *rollout) {
		r.leader.checkpoint()
		p := r.standby(renamed)
		r.pass(900 * ms)
		r.leader.suspend()
		p.wantTakeoverIn(3*time.Second, 3100*ms)
		expect.Error(r.T, p.result(), `state of operator "count"`)
		p.wantLogged("may take over first", 1)
	})
}

func TestProcessThatStartsAloneIsNotDelayed(t *testing.T) {
	t.Parallel()
	withLeaseAndLock(t, func(r *rollout) {
		r.leader.suspend()
		began := time.Now()
		if e := r.start(version{copyDir: r.TempDir()}).wait(local.Started); e.Time.Sub(began) > 100*ms {
			r.Errorf("the job started after %v", e.Time.Sub(began))
		}
	})
}

func TestColdStandbyYieldsAnExpiredLeaseOnlyIfItHasSeenTheLeader(t *testing.T) {
	t.Parallel()
	for sawLeader, yields := range map[bool]int{false: 0, true: 1} {
		withLease(t, func(r *rollout) {
			r.leader.checkpoint()
			if !sawLeader {
				r.leader.blobs.FullAfter(0)
			}
			p := r.standby(r.cold())
			r.pass(5 * time.Second)
			r.leader.blobs.FullAfter(0)
			p.wait(local.TakingOver)
			p.wantLogged("may take over first", yields)
		})
	}
}
