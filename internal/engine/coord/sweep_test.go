package coord

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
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
