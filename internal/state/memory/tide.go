package memory

const (
	// After a refill, the amount must stay low for refillCalls calls of HasFallen. A call that finds the amount unchanged
	// counts as idleCalls, as does the one at each checkpoint. So the wait is 64 checkpoints or about 16,000 batches.
	refillCalls = 1 << 14
	idleCalls   = 1 << 8
)

// Tide decides when a structure returns the memory of a past peak. That is at once when the live amount falls by a
// third. But the state that waits for a watermark shrinks and grows with each watermark, and shrinking it each time
// would waste the work. So once the amount has grown back soon, it must stay low for a while. The zero value is ready
// for use.
type Tide struct {
	// peak is the highest amount since the structure has last shrunk, and last is the amount at the previous call.
	peak, last uint64
	// The last fall has gone from the amount high to the amount low. high is 0 if no fall is recent.
	high, low uint64
	// calm counts the calls since the amount has fallen. refills is true if it grew back before refillCalls.
	calm    int
	refills bool
}

// Observe records the live amount at a moment at which the structure cannot shrink, so that no peak is missed.
func (t *Tide) Observe(live uint64) { t.peak, t.last = max(t.peak, live), live }

// HasFallen records the live amount, in any unit, and reports whether the structure should shrink. The result stays true
// until the caller calls Shrunk, or the amount rises again.
func (t *Tide) HasFallen(live uint64) bool {
	t.calm++
	if live == t.last {
		t.calm += idleCalls
	}
	t.Observe(live)
	fallen := 3*live < 2*t.peak
	switch {
	case t.high > 0 && t.peak > 2*t.high: // After peaks of 100, one of 1,000 is new, and may never come again.
		t.high, t.refills = 0, false
	case !t.refills && t.hasGrownBack(live):
		t.calm, t.refills = 0, true
	case !fallen && (t.refills || t.high == 0):
		t.calm = 0
	case t.calm > refillCalls:
		t.high, t.calm, t.refills = 0, 0, false
	}
	return fallen && !t.refills
}

// hasGrownBack reports whether the last fall was in vain. After one from 100 to 10, that holds for 25 and not for 15.
func (t *Tide) hasGrownBack(live uint64) bool {
	return t.high > 0 && live > 2*t.low && live >= t.high/4
}

// Shrunk records that the structure shrinks to the amount of the last call of HasFallen.
func (t *Tide) Shrunk() {
	if t.high == 0 || t.peak > 2*t.low { // Otherwise the last fall continues.
		t.high, t.calm = t.peak, 0
	}
	t.peak, t.low = t.last, t.last
}
