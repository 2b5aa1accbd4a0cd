package recovery

import "github.com/weirstream/weir/internal/state/snapshot"

// This file finds out what the sinks may have received since a snapshot.

// followsStop reports whether s is the snapshot of a stop, and the ledger knows no attempt that has run since.
func (h *history) followsStop(s *found) bool {
	if h.running == 0 {
		return s.meta.Stopped || s.meta.Kind == snapshot.Final
	}
	last := h.final[h.running]
	return last.Kind == StoppedRecord && last.Snapshot != nil && last.Snapshot.Same(s.ref)
}

// rewoundTo reports whether an attempt has restored s with --rewind.
func (h *history) rewoundTo(s Ref) bool {
	for _, r := range h.restored {
		appliedRewind := r.Explicit && r.Request != nil && r.Request.Rewind
		if appliedRewind && r.Snapshot != nil && r.Snapshot.Same(s) {
			return true
		}
	}
	return false
}
