package streamtest

import "github.com/weirstream/weir/internal/host/local"

// Snapshot is a snapshot of a harness. It is held in memory and has the same format as a
// checkpoint. Pass it to Harness.Restore or From.
type Snapshot struct {
	stored local.StoredSnapshot
	// ended is true for each input that had ended when the snapshot was taken. The only input
	// of a Harness fills both elements.
	ended [2]bool
	// watermarks has the watermark of each input. It is a pointer so that a Snapshot stays comparable.
	watermarks *[]int64
	clock      clock
	// attempt is the number of the attempt that took the snapshot.
	attempt int64
}

// Snapshot takes a snapshot by sending a barrier through all operators. The harness keeps running,
// and later steps do not change the snapshot.
func (h *Harness[In, Out]) Snapshot() *Snapshot {
	h.core.t.Helper()
	h.core.ensureRunning("Snapshot")
	h.core.snapshots++
	var stored *local.StoredSnapshot
	h.core.work(func() (err error) {
		stored, err = h.core.run.Snapshot(h.core.snapshots)
		return err
	})
	s := &Snapshot{stored: *stored, clock: h.core.clock, attempt: h.core.starts}
	for i := range s.ended {
		s.ended[i] = h.core.inputs[min(i, len(h.core.inputs)-1)].ended
	}
	s.watermarks = new([]int64)
	for _, in := range h.core.inputs {
		*s.watermarks = append(*s.watermarks, in.wm)
	}
	return s
}

// Restore stops the job as a failure would, restarts it from a snapshot, and returns h. All
// functions are created again, so they lose everything that they hold outside of state. Pass
// Parallelism to restore with a different parallelism, or Backend to change the backend.
//
// The watermarks of the inputs are reset, unless the harness has the option RestoreWatermarks. The wall clock keeps its
// time, or moves forward to the time of the snapshot if that is later. Records that were already emitted
// stay in the outputs.
func (h *Harness[In, Out]) Restore(from *Snapshot, opts ...SharedOption) *Harness[In, Out] {
	h.core.t.Helper()
	h.core.checkIdle("Restore")
	switch {
	case h.core.closed:
		h.core.t.Fatal("Restore after Close")
	case from == nil:
		h.core.t.Fatal("Restore from nil: take a snapshot with Harness.Snapshot first")
	}
	for i, o := range opts {
		h.core.opts.apply(i, o)
	}
	if err := h.core.opts.err(); err != nil {
		h.core.t.Fatalf("Restore: %v", err)
	}
	h.core.stop()
	h.core.resume(from)
	if h.core.clock.time().Before(from.clock.time()) {
		h.core.clock = from.clock
	}
	h.core.start(from)
	return h
}

// Rescale takes a snapshot, restores it with the given parallelism, and returns h. See Restore.
func (h *Harness[In, Out]) Rescale(parallelism int) *Harness[In, Out] {
	h.core.t.Helper()
	if parallelism < 1 {
		h.core.t.Fatalf("Rescale(%d): the parallelism must be at least 1", parallelism)
	}
	return h.Restore(h.Snapshot(), Parallelism(parallelism))
}
