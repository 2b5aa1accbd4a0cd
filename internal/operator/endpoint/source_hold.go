package endpoint

import "github.com/weirstream/weir/connector"

// holdTracker tracks whether a reader holds back records deliberately, as a rate limit does. Such time
// does not count toward the idle timeout of its splits.
type holdTracker struct {
	held       bool // the last poll returned connector.Held
	wasHeld    bool // a poll has returned connector.Held since the last watermark
	gotRecords bool // records have arrived since the last watermark
	awaits     bool // the current poll has called awaitBatch
}

// awaitBatch is jobcontext.Values.AwaitBatch.
func (h *holdTracker) awaitBatch() { h.awaits = true }

// polled records the result of a poll and returns the status for the stage; see stage.Source.Poll.
//
// A reader that awaits a batch gets a prompt watermark only if it has emitted nothing since the last one. That watermark
// cannot depend on how far the reader has come, and it tells the consumers at once that a new split holds event time.
func (h *holdTracker) polled(st connector.Status, records int) connector.Status {
	h.held = st == connector.Held
	h.wasHeld = h.wasHeld || h.held
	h.gotRecords = h.gotRecords || records > 0
	awaits := h.awaits
	h.awaits = false
	switch {
	case h.held:
		return connector.Nothing
	case awaits && h.gotRecords && st == connector.Nothing:
		return connector.Held
	}
	return st
}

// heldAll reports whether the reader has held back all records since the previous call, which is made
// once per watermark. If some records arrived, a split without records had its turn.
func (h *holdTracker) heldAll() bool {
	stood := h.wasHeld && !h.gotRecords
	h.wasHeld, h.gotRecords = h.held, false
	return stood
}
