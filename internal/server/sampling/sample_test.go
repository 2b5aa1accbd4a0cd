package sampling

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// fakeEdge is an edge whose records the test emits.
type fakeEdge struct {
	taps     []*stage.Tap
	emitters []*stage.Emitter
}

func newFakeEdge(t *testing.T, subtasks int) *fakeEdge {
	e, discard := &fakeEdge{}, &stage.Receiver{Receive: func(*stage.Rows) error { return nil }}
	for range subtasks {
		tap, emitter := &stage.Tap{}, stage.NewEmitter(erased.Of[int]())
		if err := emitter.Connect((&stage.Connection{Receiver: discard, Tap: tap, From: &stage.Context{}}).Tapped()); err != nil {
			t.Fatal(err)
		}
		e.taps, e.emitters = append(e.taps, tap), append(e.emitters, emitter)
	}
	return e
}

func (e *fakeEdge) Taps(string) ([]*stage.Tap, bool) { return e.taps, true }

// emit sends one batch of the numbers from 0 to n-1.
func (e *fakeEdge) emit(subtask, n int) {
	vals, times := make([]int, n), make([]int64, n)
	for i := range n {
		vals[i], times[i] = i, connector.NoTimestamp
	}
	_ = e.emitters[subtask].Pass(erased.SliceOf(vals), times, nil) // Receive does not fail.
}

// start calls Sample in the background. It returns a function that waits for the result.
func (e *fakeEdge) start(ctx context.Context, records int, wait time.Duration) func() (rest.Sample, error) {
	var s rest.Sample
	done := make(chan error, 1)
	go func() {
		var err error
		s, err = Sample(ctx, e, "e", records, wait)
		done <- err
	}()
	synctest.Wait()
	return func() (rest.Sample, error) {
		err := <-done
		return s, err
	}
}

func TestSampleIsProportionalToTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFakeEdge(t, 2)
		result := e.start(t.Context(), 2000, time.Second)
		// The subtask with a fifth of the records comes first, and has most of the batches.
		for range 2000 {
			e.emit(0, 10)
		}
		for range 80 {
			e.emit(1, 1000)
		}
		s, err := result()
		var first, lateInBatch int
		for _, r := range s.Records {
			if r.Subtask == 0 {
				first++
			} else if len(r.Text) == 3 && r.Text >= "500" {
				lateInBatch++
			}
		}
		// The bounds are more than seven standard deviations away.
		if err != nil || len(s.Records) != 2000 || first < 260 || first > 540 || lateInBatch < 640 || lateInBatch > 960 {
			t.Errorf("%d records, %d of subtask 0, %d from the second half of a batch: %v", len(s.Records), first, lateInBatch, err)
		}
	})
}

func TestWatcherSkipsMostBatchesOfABusyEdge(t *testing.T) {
	e := newFakeEdge(t, 1)
	r := reservoir{size: 20}
	calls := 0
	w := r.watcher(0, e.taps[0])
	e.taps[0].Watch(func(record any, at int64) bool { calls++; return w(record, at) })
	for range 20_000 {
		e.emit(0, 100)
	}
	if calls > 100_000 || r.arrivals > 1000 {
		t.Errorf("of 2,000,000 records, the watcher saw %d and formatted %d", calls, r.arrivals)
	}
}

func TestSampleEnds(t *testing.T) {
	for records, want := range map[int]time.Duration{0: 2 * time.Second, 2: 2 * time.Second, 3: minWatch} {
		synctest.Test(t, func(t *testing.T) {
			e, start := newFakeEdge(t, 1), time.Now()
			result := e.start(t.Context(), 3, 2*time.Second)
			e.emit(0, records)
			if s, err := result(); err != nil || s.Records == nil || len(s.Records) != records || time.Since(start) != want {
				t.Errorf("%d records: got %+v, %v after %v", records, s, err, time.Since(start))
			}
		})
	}
}

func TestClientsOfOneEdgeTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFakeEdge(t, 2)
		ctx, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		first, patient := e.start(ctx, 5, time.Hour), e.start(t.Context(), 5, time.Minute)
		if _, err := e.start(t.Context(), 5, time.Second)(); !errors.Is(err, ErrEdgeBusy) {
			t.Errorf("the client with a short wait got %v", err)
		}
		disconnect()
		if _, err := first(); !errors.Is(err, context.Canceled) {
			t.Errorf("the first client got %v", err)
		}
		<-time.After(2 * pollInterval)
		e.emit(1, 5)
		if s, err := patient(); err != nil || len(s.Records) != 5 {
			t.Errorf("the client with a long wait got %+v, %v", s, err)
		}
		for subtask, tap := range e.taps {
			if _, ok := tap.Watch(nil); !ok {
				t.Errorf("subtask %d is still watched", subtask)
			}
		}
	})
}
