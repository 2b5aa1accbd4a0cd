package master

import (
	"sync/atomic"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
)

// coordinatorHost passes the coordinator's actions to the enumerators and the links.
type coordinatorHost struct{ *Master }

// Tasks implements coord.Host.
func (h coordinatorHost) Tasks() (ids []stage.TaskID) {
	for _, s := range h.plan.Stages {
		for i := range s.Parallelism {
			ids = append(ids, stage.TaskID{Stage: s.ID, Subtask: i})
		}
	}
	return ids
}

// enumeratorReport receives the state of a source's enumerator.
type enumeratorReport = func(source string, state []byte, f codec.Format, err error)

// Trigger implements coord.Host. It sends a copy of the barrier that has its Target set.
func (h coordinatorHost) Trigger(b *stage.Barrier, report enumeratorReport) {
	own := *b
	// The coordinator registers the target just before this call, on the same goroutine.
	own.Target.Blobs, own.Target.Dir, _ = h.coordinator.Target(b.ID)
	send := func(sent func()) { h.gate.enter(func() { h.begin(&own, report, sent) }) }
	if h.cfg.Dispatch == nil {
		send(func() {})
		return
	}
	h.cfg.Dispatch(&own, send)
}

// begin calls pass after Config.BeforeBarrier.
func (h coordinatorHost) begin(b *stage.Barrier, report enumeratorReport, sent func()) {
	if h.cfg.BeforeBarrier == nil {
		h.pass(b, report, sent)
		return
	}
	h.cfg.BeforeBarrier(b, func() { h.pass(b, report, sent) })
}

// pass snapshots the enumerators, sends the barrier, releases the events that the
// enumerators have sent since their snapshots, and then leaves the gate.
func (h coordinatorHost) pass(b *stage.Barrier, report enumeratorReport, sent func()) {
	if len(h.enumerators) == 0 {
		h.links.Load().SendBarrier(h.plan, b)
		sent()
		h.gate.leave()
		return
	}
	released := after(len(h.enumerators), h.gate.leave)
	snapshotted := after(len(h.enumerators), func() {
		h.links.Load().SendBarrier(h.plan, b)
		sent()
		for _, e := range h.enumerators {
			e.awaited.Add(1)
			e.release(func() {
				e.awaited.Add(-1)
				released()
			})
		}
	})
	for id, e := range h.enumerators {
		e.awaited.Add(1)
		e.snapshot(b.ID, func(state []byte, err error) {
			e.awaited.Add(-1)
			report(id, state, e.factory.EnumeratorFormat(), err)
			snapshotted()
		})
	}
}

// Drain implements coord.Host. The drain follows the barriers that wait at the gate.
func (h coordinatorHost) Drain() {
	h.gate.enter(func() {
		for _, link := range h.links.Load().sources(h.plan) {
			link.PostDrain()
		}
		h.gate.leave()
	})
}

// CheckpointComplete implements coord.Host.
func (h coordinatorHost) CheckpointComplete(id, oldest int64) {
	for _, link := range *h.links.Load() {
		link.PostComplete(id)
	}
	for _, e := range h.enumerators {
		e.complete(id, oldest)
	}
}

// CheckpointAborted implements coord.Host.
func (h coordinatorHost) CheckpointAborted(id int64) {
	for _, link := range *h.links.Load() {
		link.PostAborted(id)
	}
}

// Committed implements coord.Host.
func (h coordinatorHost) Committed(id int64) {
	for _, link := range *h.links.Load() {
		link.PostCommitted(id)
	}
}

// after returns a function whose n-th call runs f. It may be called from any
// goroutine.
func after(n int, f func()) func() {
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			f()
		}
	}
}
