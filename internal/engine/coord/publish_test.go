package coord

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// The coordinator does not block while another goroutine, such as a sink's sweep, holds the
// ledger's lock during a storage request. Only the queued write waits.
func TestPublishDoesNotWaitForTheLedger(t *testing.T) {
	blobs := &onGet{Blobs: newStore()}
	j := prepare(t, blobs, checkpoint.Options{})
	d := newDriver(j.c)
	d.ctx = t.Context()
	d.barriers[1] = &barrier{
		Barrier: &stage.Barrier{ID: 1, Kind: snapshot.Checkpoint}, target: target{blobs: j.blobs, dir: "job/chk-1"},
		acks: map[stage.TaskID]Ack{source: j.part(source, 1)},
	}
	blobs.gets.Store(new(func() { d.publish(Publish{ID: 1}) })) // never returns if it waits for the lock
	if err := j.attempt.StillNewest(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.records.wait()
	m := j.load("job/chk-1")
	if want := j.attempt.LedgerID; m.Ledger != want || want == "" {
		t.Errorf("the snapshot names ledger %q, want %q", m.Ledger, want)
	}
}

func TestCheckpointWithoutItsPackIsNotPublished(t *testing.T) {
	j := prepare(t, newStore(), checkpoint.Options{})
	b := &barrier{Barrier: &stage.Barrier{ID: 1, Kind: snapshot.Checkpoint}, target: target{blobs: j.blobs, dir: "job/chk-1"}}
	unwritable := []snapshot.Packed{{Pack: "a.pack", Offset: 1}}
	outcome, err := newDriver(j.c).store(t.Context(), b, &snapshot.Metadata{}, unwritable)
	if _, missing := snapshot.Load(t.Context(), j.blobs, b.dir); outcome != PublishedFailed || err == nil || missing == nil {
		t.Errorf("outcome %s, %v; loading it: %v", outcome, err, missing)
	}
}

// onGet runs a callback before the next read. Of reads that overlap, as those of the ledger do, only one runs it.
type onGet struct {
	storage.Blobs
	gets atomic.Pointer[func()]
}

func (o *onGet) Get(ctx context.Context, name string) ([]byte, error) {
	if do := o.gets.Swap(nil); do != nil {
		(*do)()
	}
	return o.Blobs.Get(ctx, name)
}

// requestLog records when each read and each conditional write begins and ends.
type requestLog struct {
	storage.Blobs
	mu    sync.Mutex
	began time.Time
	lines []string
}

func (r *requestLog) take(name string) {
	from := time.Since(r.began)
	<-time.After(10 * time.Millisecond)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, fmt.Sprint(from, " to ", time.Since(r.began), ": ", name))
}

func (r *requestLog) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	r.take(name)
	return r.Blobs.PutIfAbsent(ctx, name, data)
}

func (r *requestLog) Get(ctx context.Context, name string) ([]byte, error) {
	r.take(name)
	return r.Blobs.Get(ctx, name)
}

// The two reads of the ledger overlap each other, and never the write of _metadata. No checkpoint skips them.
func TestLedgerIsReadInOneRoundAfterTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := &requestLog{Blobs: newStore()}
		j := launch(t, requests, checkpoint.Options{Retained: 3})
		for id := 1; id <= 3; id++ {
			requests.began, requests.lines = time.Now(), nil
			j.checkpoint()
			wantStrings(t, "requests", slices.Sorted(slices.Values(requests.lines)),
				fmt.Sprintf("0s to 10ms: job/chk-%d/_metadata", id),
				"10ms to 20ms: job/ledger/0000000002", "10ms to 20ms: job/ledger/0000000003")
		}
		j.crash()
	})
}
