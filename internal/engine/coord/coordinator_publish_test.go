package coord

import (
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The coordinator does not block while another goroutine, such as a sink's sweep, holds the
// ledger's lock during a storage request. Only the queued write waits.
func TestPublishDoesNotWaitForTheLedger(t *testing.T) {
	j := prepare(t, newStore(), checkpoint.Options{})
	d := newDriver(j.c)
	d.ctx = t.Context()
	d.barriers[1] = &barrier{
		Barrier: &stage.Barrier{ID: 1, Kind: snapshot.Checkpoint}, target: target{blobs: j.blobs, dir: "job/chk-1"},
		acks: map[stage.TaskID]Ack{source: j.part(source, 1)},
	}
	ledger := j.attempt.ledger
	ledger.mu.Lock()
	d.publish(Publish{ID: 1}) // never returns if it waits for the lock
	ledger.mu.Unlock()
	d.records.wait()
	m := j.load("job/chk-1")
	if want := ledger.history().id(); m.Ledger != want || want == "" {
		t.Errorf("the snapshot names ledger %q, want %q", m.Ledger, want)
	}
}
