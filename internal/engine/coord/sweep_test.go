package coord

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Once a minute a running attempt aborts the transactions that an earlier attempt opened after
// recovery's sweep. A failed sweep does not end the attempt.
func TestRule07SweptAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := launch(t, newStore(), checkpoint.Options{Interval: 10 * second})
		time.Sleep(55 * second)
		synctest.Wait()
		if n := j.sink.sweeps(); n != 1 {
			t.Errorf("%d sweeps in the first minute, want that of the start", n)
		}
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if n := j.sink.sweeps(); n != 4 {
			t.Errorf("%d sweeps in four minutes, want 4", n)
		}
		j.sink.mu.Lock()
		j.sink.sweepErr = errors.New("broker away")
		j.sink.mu.Unlock()
		time.Sleep(time.Minute + 10*second)
		synctest.Wait()
		if n := j.sink.sweeps(); n < 5 || n > 6 {
			t.Errorf("%d sweeps in five minutes, want 5 or 6", n)
		}
		if text := j.log.String(); !strings.Contains(text, "broker away") || !strings.Contains(text, "sink=rows") {
			t.Errorf("log: %s", text)
		}
		j.checkpoint()
		j.crash()
	})
}

// Once a newer attempt has claimed the job, the sweep of a running attempt learns that it is
// fenced.
func TestRule07FencedSweepsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := launch(t, newStore(), checkpoint.Options{})
		time.Sleep(2 * time.Minute)
		j.sink.mu.Lock()
		j.sink.onSweep = func() { prepare(t, j.blobs, checkpoint.Options{}) } // after the checkpoint, before the abort
		j.sink.mu.Unlock()
		j.checkpoint()
		j.sink.mu.Lock()
		if err := j.sink.sweptWith; j.sink.swept != 2 || !errors.Is(err, recovery.ErrFenced) {
			t.Errorf("%d sweeps, the ledger check returned %v", j.sink.swept, err)
		}
		j.sink.mu.Unlock()
		j.crash()
	})
}

// A resumed job that ends before its first periodic sweep leaves no transaction of an earlier attempt open.
func TestRule07SweptAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		launch(t, blobs, checkpoint.Options{}).crash()
		j := launch(t, blobs, checkpoint.Options{})
		_, err := j.trigger(Request{Kind: snapshot.Final, Stop: true})
		if err = errors.Join(err, <-j.result); err != nil {
			t.Fatal(err)
		}
		if n := j.sink.sweeps(); n != 2 || j.sink.sweptWith != nil {
			t.Errorf("%d sweeps, the ledger check returned %v", n, j.sink.sweptWith)
		}
	})
}

// pausedPublish delays the write of one _metadata until resume is closed.
type pausedPublish struct {
	storage.Blobs
	name   string
	resume chan struct{}
}

func (p pausedPublish) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	if name == p.name {
		<-p.resume
	}
	return p.Blobs.PutIfAbsent(ctx, name, data)
}

// The successor's sweep deletes the files of checkpoint 2 before the paused leader writes its _metadata.
func TestPausedLeaderLeavesNoCorruptCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		paused := pausedPublish{blobs, "job/chk-2/_metadata", make(chan struct{})}
		old := launch(t, paused, checkpoint.Options{})
		old.checkpoint()
		go func() { _, _ = old.trigger(Request{Kind: snapshot.Checkpoint}) }()
		synctest.Wait()
		next := launch(t, blobs, checkpoint.Options{})
		next.checkpoint()
		close(paused.resume)
		if err := <-old.result; !errors.Is(err, recovery.ErrFenced) {
			t.Fatalf("the paused leader ended with %v", err)
		}
		wantStrings(t, "the late checkpoint", files(t, blobs, "job/chk-2"), "_metadata")
		next.crash()
		for range 10 { // The ledger's summary then omits the successor.
			launch(t, blobs, checkpoint.Options{}).crash()
		}

		later := launch(t, blobs, checkpoint.Options{})
		later.checkpoint()
		later.crash()
		wantStrings(t, "the late checkpoint", files(t, blobs, "job/chk-2"))
	})
}

// The user may still repair a checkpoint that was completed and has lost a file.
func TestSweepKeepsACheckpointThatAFallbackHasSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		first := launch(t, blobs, checkpoint.Options{Retained: 2})
		first.checkpoint()
		first.checkpoint()
		first.crash()
		if err := blobs.Delete(t.Context(), "job/chk-2/"+first.load("job/chk-2").Files[0].Name); err != nil {
			t.Fatal(err)
		}
		left := files(t, blobs, "job/chk-2")
		fallback, err := recovery.Start(t.Context(), recovery.StartOptions{Job: "job", Blobs: blobs})
		if err != nil || fallback.Restored.ID != 1 {
			t.Fatalf("the fallback: %+v, %v", fallback, err)
		}

		later := launch(t, blobs, checkpoint.Options{})
		later.checkpoint()
		later.crash()
		wantStrings(t, "the skipped checkpoint", files(t, blobs, "job/chk-2"), left...)
	})
}

// failingCleanup is a storage whose listings and deletions fail.
type failingCleanup struct{ storage.Blobs }

func (failingCleanup) List(context.Context, string, func(string, int64) error) error {
	return errors.New("no listing")
}

func (failingCleanup) Delete(context.Context, string) error { return errors.New("no deletion") }

func TestInterruptedSweepLogsNoWarning(t *testing.T) {
	wantWarningUnlessInterrupted(t, func(d *driver) { d.sweep(Sweep{}) })
}

func TestInterruptedDeletionLogsNoWarning(t *testing.T) {
	wantWarningUnlessInterrupted(t, func(d *driver) { d.deleteNow(d.ctx, target{blobs: d.cfg.Blobs, dir: "job/chk-1"}) })
}

func wantWarningUnlessInterrupted(t *testing.T, cleanUp func(*driver)) {
	for _, interrupted := range []bool{false, true} {
		j := prepare(t, newStore(), checkpoint.Options{})
		d := newDriver(j.c)
		d.cfg.Blobs = failingCleanup{j.blobs}
		ctx, cancel := context.WithCancel(t.Context())
		d.ctx = ctx //nolint:fatcontext // Each round has a new driver.
		if interrupted {
			cancel()
		}
		cleanUp(d)
		d.deleter.wait()
		cancel()
		if warned := strings.Contains(j.log.String(), "WARN"); warned == interrupted {
			t.Errorf("interrupted is %t, and the log is %q", interrupted, &j.log)
		}
	}
}
