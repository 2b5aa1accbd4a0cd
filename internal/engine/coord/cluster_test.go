package coord

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestWithdrawnBarrierIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := launch(t, newStore(), checkpoint.Options{}, source, sink0, sink1)
		answer := make(chan error, 1)
		go func() {
			_, err := j.trigger(Request{Kind: snapshot.Checkpoint})
			answer <- err
		}()
		synctest.Wait()
		j.c.Withdraw(1)
		if err := <-answer; !errors.Is(err, ErrWithdrawn) {
			t.Errorf("the request ended with %v", err)
		}
		synctest.Wait()
		if s := j.c.Status(); s.Failed != 0 || s.InProgress != 0 || len(j.notices) > 0 || len(j.c.driver.barriers) > 0 {
			t.Errorf("status %+v, notices %v, barriers %v", s, j.notices, j.c.driver.barriers)
		}
		clear(j.silent)
		j.checkpoint()
		j.wantEvents("aborted 1", "complete 2")
		j.crash()
	})
}

func TestLostCarrierDoesNotFailTheAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := launch(t, newStore(), checkpoint.Options{}, sink1)
		answer := make(chan error, 1)
		go func() {
			_, err := j.trigger(Request{Kind: snapshot.Checkpoint})
			answer <- err
		}()
		synctest.Wait()
		j.c.Decline(sink1, 1, ErrCarrierGone)
		if err := <-answer; !errors.Is(err, ErrCarrierGone) {
			t.Errorf("the request ended with %v", err)
		}
		synctest.Wait()
		clear(j.silent)
		j.checkpoint()
		wantStrings(t, "committed", j.sink.all(), "1.0", "2.0", "2.1")
		if s := j.c.Status(); s.Failed != 1 {
			t.Errorf("%d snapshots are reported as failed, want 1", s.Failed)
		}
		j.crash()
	})
}

func TestExactSavepointPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := prepare(t, newStore(), checkpoint.Options{})
		j.c.cfg.ExactSavepointPaths = true
		j.run()
		r, err := j.trigger(Request{Kind: snapshot.Savepoint, Path: "/saved/here"})
		if err != nil || r.Path != "/saved/here" {
			t.Fatalf("got %+v, %v", r, err)
		}
		if m := j.load("saved/here"); m.ID != r.ID || m.Kind != snapshot.Savepoint {
			t.Errorf("metadata: %+v", m)
		}
		j.crash()
	})
}

func TestProcessesOfOneClusterJobShareTheirClaims(t *testing.T) {
	blobs := newStore()
	start := func(process string, pid int, after int64) (*recovery.Attempt, error) {
		return recovery.Start(t.Context(), recovery.StartOptions{Job: "job", Blobs: blobs, Process: process, PID: pid, After: after})
	}
	first, err := start("a", 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := blobs.Get(t.Context(), first.NewestRecord()); err != nil {
		t.Errorf("the newest record: %v", err)
	}
	if _, err := start("a", 2, 0); err != nil {
		t.Fatal(err)
	}
	if err := first.WrapIfFenced(t.Context(), errors.New("failed")); !recovery.FencedBy(err, "a") || recovery.FencedBy(err, "b") {
		t.Errorf("the first attempt ended with %v", err)
	}
	third, err := start("a", 3, first.Number)
	if err != nil {
		t.Fatalf("a restart after a claim of the same job: %v", err)
	}
	if _, err := start("b", 4, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := start("a", 5, third.Number); !recovery.FencedBy(err, "b") {
		t.Errorf("a restart after a claim of another job: %v", err)
	}
}

func TestAnotherLedgerWithTheSameNumbersIsRefused(t *testing.T) {
	blobs := newStore()
	if _, err := recovery.Start(t.Context(), recovery.StartOptions{Job: "job", Blobs: blobs, Process: "staging"}); err != nil {
		t.Fatal(err)
	}
	for _, o := range []recovery.StartOptions{{Process: "a", After: 1}, {Process: "b", Expected: recovery.Claimant{Attempt: 1, Process: "a"}}} {
		o.Job, o.Blobs = "job", blobs
		if _, err := recovery.Start(t.Context(), o); !errors.Is(err, recovery.ErrRefused) {
			t.Errorf("process %s: got %v, want a refusal", o.Process, err)
		}
	}
	if _, err := recovery.Start(t.Context(), recovery.StartOptions{Job: "job", Blobs: blobs, Process: "b", Expected: recovery.Claimant{Attempt: 1, Process: "staging"}}); err != nil {
		t.Errorf("with the right ledger: %v", err)
	}
}

func TestAnotherLedgerIsRefusedAlthoughItsSummaryOmitsTheAttempt(t *testing.T) {
	blobs := newStore()
	start := func(o recovery.StartOptions) error {
		o.Job, o.Blobs = "job", blobs
		_, err := recovery.Start(t.Context(), o)
		return err
	}
	for range 40 {
		if err := start(recovery.StartOptions{Process: "staging"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := start(recovery.StartOptions{Process: "b", Expected: recovery.Claimant{Attempt: 3, Process: "a"}}); !errors.Is(err, recovery.ErrRefused) {
		t.Errorf("got %v, want a refusal", err)
	}
	if err := start(recovery.StartOptions{Process: "b", Expected: recovery.Claimant{Attempt: 3, Process: "staging"}}); err != nil {
		t.Errorf("with the right ledger: %v", err)
	}
}

// A master pauses just before its claim, and its successor applies --fresh and finishes the job.
func TestPausedMasterDoesNotRepeatFresh(t *testing.T) {
	successor := recovery.StartOptions{Job: "job", Blobs: newStore(), Process: "a", Fresh: true}
	paused := successor
	var pause sync.Once
	paused.Now = func() int64 {
		pause.Do(func() {
			a, err := recovery.Start(t.Context(), successor)
			if err == nil {
				err = a.RecordEnd(t.Context(), recovery.StoppedRecord, &recovery.Ref{Lineage: a.Lineage, Attempt: a.Number, ID: 1, Path: "job/chk-1"}, recovery.Finished)
			}
			if err != nil {
				t.Error(err)
			}
		})
		return time.Now().UnixMilli()
	}
	if _, err := recovery.Start(t.Context(), paused); !errors.Is(err, recovery.ErrFinished) {
		t.Errorf("got %v, want ErrFinished", err)
	}
}
