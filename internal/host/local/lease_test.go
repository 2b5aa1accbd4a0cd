//go:build long

package local_test

import (
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/lease"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/stream"
)

// bucketJob is a job with checkpoints at a URL, in virtual time. It waits at a gate after two records.
type bucketJob struct {
	*testing.T
	bucket storage.Blobs
	gate   *jobtest.Gate
	out    *collect.Sink[string]
	build  func(*stream.Job)
}

func onBucket(t *testing.T, test func(*bucketJob)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &bucketJob{T: t, bucket: new(storagetest.Scheme).Bucket("bucket"), gate: jobtest.NewGate(), out: collect.NewExactlyOnce[string]()}
		b.build = countJob(b.out, script(records("a", "b"), hold(b.gate), records("a")))
		test(b)
	})
}

// start starts a process, and returns it with its own access to the bucket.
func (b *bucketJob) start(o local.Options, faults ...storagetest.Fault) (*run, *storagetest.Faulty) {
	b.Helper()
	faulty := storagetest.NewFaulty(b.bucket)
	faulty.Script(faults...)
	o.Schemes = []storage.Scheme{&storagetest.Scheme{Wrap: func(storage.Blobs) storage.Blobs { return faulty }}}
	return launch(b.T, "test://bucket", o, b.build), faulty
}

// startWithoutALease starts a process like one of an earlier version: with Options.Storage it writes no lease.
func (b *bucketJob) startWithoutALease() *run {
	b.Helper()
	blobs, err := (&storagetest.Scheme{Wrap: func(storage.Blobs) storage.Blobs { return b.bucket }}).Open(b.Context(), &url.URL{Host: "bucket"})
	if err != nil {
		b.Fatal(err)
	}
	r, _ := b.start(local.Options{Storage: blobs})
	return r
}

func (b *bucketJob) standby() *run {
	b.Helper()
	r, _ := b.start(local.Options{Standby: true})
	r.wait(local.StandingBy)
	return r
}

// wantState lets the lease's expiry pass twice, and then checks the state of a process.
func (b *bucketJob) wantState(r *run, state string) {
	b.Helper()
	<-time.After(15 * time.Second)
	if s := r.job.Status(); s.State != state {
		b.Fatalf("the process is %s, want %s: %s", s.State, state, s.Failure)
	}
}

// finish lets the process read the rest of the input, and checks the output.
func (b *bucketJob) finish(r *run) {
	b.Helper()
	b.gate.Open()
	r.end()
	want(b.T, "output", b.out.Values(), "a=1", "b=1", "a=2")
}

func TestRule16StandbyOnAURL(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		leader, _ := b.start(local.Options{})
		leader.reach(b.gate)
		stopped := b.standby()
		canceled := b.standby()
		standby := b.standby()
		stopped.suspend()
		canceled.kill()
		b.wantState(standby, "standing by")
		leader.suspend()
		released := time.Now()
		if e := standby.wait(local.TakingOver); e.Time.Sub(released) > time.Second {
			b.Errorf("the takeover came %v after the release", e.Time.Sub(released))
		}
		standby.wait(local.Started)
		last := b.standby()
		b.finish(standby)
		if err := last.result(); !errors.Is(err, recovery.ErrFinished) {
			b.Errorf("the standby of a finished job ended with %v", err)
		}
	})
}

// The leader cannot renew its lease, but still reads. It ends without a restart, although it takes no
// checkpoint that would show it the newer claim.
func TestRule16LeaderThatLosesTheLeaseEnds(t *testing.T) {
	for name, o := range map[string]local.Options{"standby": {Standby: true}, "no standby": {}} {
		t.Run(name, func(t *testing.T) {
			onBucket(t, func(b *bucketJob) {
				o.Restart = thrice
				leader, faulty := b.start(o)
				leader.reach(b.gate)
				chk := leader.checkpoint()
				standby := b.standby()
				faulty.FullAfter(0)
				if e := standby.wait(local.Started); e.Checkpoint != chk {
					b.Errorf("resumed from %d, want %d", e.Checkpoint, chk)
				}
				b.wantState(leader, "failed")
				if err := leader.result(); !errors.Is(err, recovery.ErrFenced) || errors.Is(err, lease.ErrLost) != o.Standby || leader.job.Status().Restarts != 0 {
					b.Errorf("the leader ended with %v after %d restarts", err, leader.job.Status().Restarts)
				}
				b.finish(standby)
			})
		})
	}
}

func TestRule16SlowLeaderKeepsTheLease(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		restore := make(chan struct{})
		leader, _ := b.start(local.Options{Standby: true, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: 20 * time.Second}},
			storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Err: errors.New("reset by peer")},
			storagetest.Fault{Op: storagetest.PutIfAbsent, Name: "test/ledger/0000000002", Wait: restore})
		leader.wait(local.Failed)
		standby := b.standby()
		b.wantState(leader, "restarting")
		b.wantState(leader, "starting")
		b.wantState(standby, "standing by")
		close(restore)
		standby.suspend()
		b.finish(leader)
	})
}

// A start without Standby also ends a leader that is waiting to restart.
func TestRule16StartWithoutStandbyTakesTheLease(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		leader, _ := b.start(local.Options{Standby: true, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: time.Hour}},
			storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Err: errors.New("reset by peer")})
		leader.wait(local.Failed)
		next, _ := b.start(local.Options{})
		expect.Error(b.T, leader.result(), "fenced", "has taken the job's lease (host ", "start this process again")
		b.finish(next)
	})
}

// The process with Standby takes the lease first and claims the job last.
func TestRule16LedgerChoosesBetweenTwoStarts(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		claim := make(chan struct{})
		first, _ := b.start(local.Options{Standby: true}, storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Wait: claim})
		b.wantState(first, "starting")
		second, _ := b.start(local.Options{})
		second.wait(local.Started)
		b.wantState(first, "starting")
		close(claim)
		b.wantState(first, "running")
		second.job.Suspend() // Without Standby, it reads the ledger only for a snapshot.
		expect.Error(b.T, second.result(), "fenced")
		b.finish(first)
	})
}

func TestFencedProcessWithoutALeaseEndsDuringASnapshot(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		stuck := storagetest.NewFaulty(b.bucket)
		stuck.Script(storagetest.Fault{Op: storagetest.Put, Name: "test/chk-*/*", Times: -1, Wait: make(chan struct{})})
		first := launch(b.T, "", local.Options{Storage: stuck, Checkpoint: checkpoint.Options{Interval: time.Second}}, b.build)
		b.wantState(first, "running")
		b.wantState(first, "running") // The process has read the ledger by now.
		second := launch(b.T, "", local.Options{Storage: b.bucket}, b.build)
		second.wait(local.Started)
		b.wantState(first, "failed")
		expect.Error(b.T, first.result(), "fenced")
		b.finish(second)
	})
}

// The first process is cut off between taking the lease and claiming the job. No checkpoint shows the
// second one that it is fenced.
func TestRule16FencedHolderEnds(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		claim := make(chan struct{})
		first, faulty := b.start(local.Options{Standby: true}, storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Wait: claim})
		b.wantState(first, "starting")
		faulty.Script(storagetest.Fault{Op: storagetest.Put, Name: "test/lease/0000000001-renewal", Times: -1, Wait: claim})
		second := b.standby()
		second.wait(local.Started)
		close(claim)
		b.wantState(second, "failed")
		expect.Error(b.T, second.result(), "fenced")
		b.finish(first)
	})
}

func TestRule16EarlierClaimWithoutALeaseFencesNoProcess(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		earlier := b.startWithoutALease()
		earlier.reach(b.gate)
		earlier.suspend()
		leader, _ := b.start(local.Options{Standby: true, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: 20 * time.Second}},
			storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Err: errors.New("reset by peer")})
		leader.wait(local.Failed)
		refused, _ := b.start(local.Options{}, storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Err: storage.ErrFatal})
		expect.Error(b.T, refused.result(), storage.ErrFatal.Error())
		b.wantState(leader, "restarting")
		b.finish(leader)
	})
}

func TestRule16HungReadOfTheLeaseDelaysNoCheckpoint(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		leader, faulty := b.start(local.Options{Standby: true})
		leader.reach(b.gate)
		synctest.Wait() // From now on, only the lease reads the ledger.
		faulty.Script(storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/0000000003", Wait: make(chan struct{})})
		b.wantState(leader, "running")
		began := time.Now()
		leader.checkpoint()
		if took := time.Since(began); took > time.Second {
			b.Errorf("the checkpoint took %v", took)
		}
		b.finish(leader)
	})
}

func TestRule16StartThatFailsBeforeItsClaimEndsNoLeader(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		leader, _ := b.start(local.Options{Standby: true})
		leader.reach(b.gate)
		refused, _ := b.start(local.Options{}, storagetest.Fault{Op: storagetest.Get, Name: "test/ledger/summary", Err: storage.ErrFatal})
		expect.Error(b.T, refused.result(), storage.ErrFatal.Error())
		b.wantState(leader, "running")
		b.finish(leader)
	})
}

func TestJobWithoutAStandbyOnASlowStorage(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		var log strings.Builder
		slow := storagetest.Slow{Blobs: b.bucket, Latency: 6 * time.Second, Only: "lease/"}
		o := local.Options{
			Checkpoint: checkpoint.Options{Dir: "test://bucket", Interval: time.Minute},
			Schemes:    []storage.Scheme{&storagetest.Scheme{Wrap: func(storage.Blobs) storage.Blobs { return slow }}},
			Logger:     slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
		}
		for range 2 { // The second start finds the files of the first.
			job, done := jobtest.Job(b.T, o, b.build), make(chan error, 1)
			go func() { done <- job.Run(b.Context()) }()
			<-time.After(5 * time.Minute)
			state := job.Status().State
			job.Suspend()
			if err := <-done; err != nil || state != "running" {
				b.Fatalf("the job was %s, and ended with %v", state, err)
			}
		}
		if strings.Contains(log.String(), "lease") {
			b.Errorf("warnings:\n%s", &log)
		}
	})
}

func TestRule16StandbyWaitsForALeaderWithoutALease(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		leader := b.startWithoutALease()
		leader.reach(b.gate)
		standby := b.standby()
		b.wantState(standby, "standing by")
		leader.suspend()
		standby.wait(local.Started)
		b.finish(standby)
	})
}

// A standby has metrics, but leaves a shared registry to the process that runs the job.
func TestMetricsOfAStandby(t *testing.T) {
	onBucket(t, func(b *bucketJob) {
		registry := prometheus.NewRegistry()
		wantMetric := func(name string, want bool) {
			b.Helper()
			families, err := registry.Gather()
			found := false
			for _, f := range families {
				found = found || f.GetName() == name
			}
			if err != nil || found != want {
				b.Errorf("%s is registered: %t, %v", name, found, err)
			}
		}
		first, _ := b.start(local.Options{})
		first.reach(b.gate)
		standby, _ := b.start(local.Options{Standby: true, Registerer: registry})
		standby.wait(local.StandingBy)
		wantMetric("weir_problems", true)
		wantMetric("weir_records_total", false)
		second, _ := b.start(local.Options{Registerer: registry})
		second.wait(local.Started)
		wantMetric("weir_records_total", true)
		expect.Error(b.T, first.result(), "fenced")
		second.suspend()
		standby.wait(local.Started)
		wantMetric("weir_records_total", true)
		b.finish(standby)
	})
}
