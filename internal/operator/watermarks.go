package operator

import (
	"math"
	"slices"
)

// This file implements stage.Interruptible. An operator is overdue while it has event timers
// at or before its watermark that have not fired yet.

// Announce implements stage.Interruptible.
func (k *Keyed) Announce(wm int64) {
	if wm <= k.Watermark {
		return
	}
	k.Watermark = wm
	if k.clock != nil {
		k.clock.announce(wm)
	}
	if k.eventTimers {
		k.due.add(wm)
	}
}

// Overdue implements stage.Interruptible.
func (k *Keyed) Overdue() (wm int64, overdue bool) { return k.Watermark, k.due.overdue() }

// restoreWatermark applies the watermark of the snapshot. An operator without windows needs
// the watermark only to finish an advance that the snapshot has interrupted.
func (k *Keyed) restoreWatermark() error {
	c, r := k.Context, k.Context.Restore
	if r == nil || r.Watermark == nil {
		return nil
	}
	if !k.Windowed {
		if r.Interrupted && !c.Batch {
			k.Announce(*r.Watermark)
		}
		return nil
	}
	k.Watermark = *r.Watermark
	_, due, err := k.store.AdvanceEventTime(k.Watermark, 0, k.fire) // The budget of 0 fires nothing.
	// A subtask without due timers resumes the advance too, or it would hold back the next stage.
	if due || r.Interrupted {
		k.due.add(k.Watermark)
	}
	if c.Subtask == 0 {
		c.Logger.Debug("restored the watermark; records of windows that it has closed are late", "watermark", k.Watermark)
	}
	return err
}

// storedWatermark returns the watermark for a snapshot, or nil if there is none. The final
// watermark is never stored. A windowed operator that has reached it stores no watermark, so
// that the records of a later run are not late.
func (k *Keyed) storedWatermark() *int64 {
	wm := k.Watermark
	if wm == math.MaxInt64 && !k.Windowed && k.due.known {
		wm = k.due.last
	}
	if wm == math.MinInt64 || wm == math.MaxInt64 {
		return nil
	}
	return &wm
}

// dueWatermarks holds the watermarks whose timers have not all fired yet.
type dueWatermarks struct {
	pending []int64 // ascending
	// last is the newest watermark before the final one, if known is true.
	last  int64
	known bool
}

func (d *dueWatermarks) add(wm int64) {
	d.pending = append(d.pending, wm)
	if wm < math.MaxInt64 {
		d.last, d.known = wm, true
	}
}

// reached notes that all timers up to wm have fired.
func (d *dueWatermarks) reached(wm int64) {
	d.pending = slices.DeleteFunc(d.pending, func(p int64) bool { return p <= wm })
}

func (d *dueWatermarks) overdue() bool { return len(d.pending) > 0 }

// firing returns the watermark that has made a timer due, which is what the timer would see
// in an uninterrupted advance. A periodic timer, for example, stops at the final watermark.
func (d *dueWatermarks) firing(at, newest int64) int64 {
	if i, _ := slices.BinarySearch(d.pending, at); i < len(d.pending) {
		return d.pending[i]
	}
	return newest
}
