package memory

const (
	// After a refill, the amount must stay low for refillCalls calls of HasFallen. A call that finds the amount unchanged
	// counts as idleCalls, as does the one at each checkpoint. So the wait is 64 such calls, or about 16,000 others.
	refillCalls = 1 << 14
	idleCalls   = 1 << 8
)

// tidePhase is what a Tide remembers of the last fall.
type tidePhase uint8

const (
	// noRecentFall lets the structure shrink as soon as the amount falls.
	noRecentFall tidePhase = iota
	// recentlyShrunk lasts for refillCalls after a fall. The structure follows a further fall at once, and the tide
	// watches whether the amount grows back.
	recentlyShrunk
	// refilling means that it has grown back. The structure keeps its memory until the amount has stayed low for
	// refillCalls.
	refilling
)

// Tide decides when a structure returns the memory of a past peak. That is at once when the live amount falls by a
// third. But the state that waits for a watermark shrinks and grows with each watermark, and shrinking it each time
// would waste the work. So once the amount has grown back soon, it must stay low for a while. The zero value is ready
// for use.
type Tide struct {
	phase tidePhase
	// peak is the highest amount since the structure has last shrunk, and last is the amount at the previous call.
	peak, last uint64
	// The last fall has gone from the amount high to the amount low. They have no meaning in noRecentFall.
	high, low uint64
	// calm counts the calls since the amount has fallen.
	calm int
}

// Observe records the live amount at a moment at which the structure cannot shrink, so that no peak is missed.
func (t *Tide) Observe(live uint64) {
	t.peak = max(t.peak, live)
	t.last = live
}

// HasFallen records the live amount, in any unit, and reports whether the structure should shrink. The result stays
// true until the caller calls Shrunk, or the amount rises again.
func (t *Tide) HasFallen(live uint64) bool {
	t.calm++
	if live == t.last {
		t.calm += idleCalls
	}
	t.Observe(live)
	isLow := 3*live < 2*t.peak
	switch {
	case t.phase != noRecentFall && t.peak > 2*t.high:
		// After peaks of 100, one of 1,000 is new, and may never come again. As a refill, it would let a small state
		// that comes and goes with each watermark keep the memory of a burst.
		t.phase = noRecentFall
	case t.phase == recentlyShrunk && t.hasGrownBack(live):
		t.phase = refilling
		t.calm = 0
	case t.phase != recentlyShrunk && !isLow:
		// Each return to the peak begins the wait again. In recentlyShrunk the count goes on, because Shrunk has
		// lowered the peak, so an amount that stays where it fell is no longer low.
		t.calm = 0
	case t.calm > refillCalls:
		// Either the last fall has lasted, or the refills have ended.
		t.phase = noRecentFall
		t.calm = 0
	}
	return isLow && t.phase != refilling
}

// hasGrownBack reports whether the last fall was in vain. After one from 100 to 10, that holds for 25 and not for 15.
func (t *Tide) hasGrownBack(live uint64) bool {
	// A small rise during a fall is no refill.
	hasDoubled := live > 2*t.low
	// Nor are the small peaks after a large one, although each doubles an amount that is close to 0.
	isComparable := live >= t.high/4
	return hasDoubled && isComparable
}

// Shrunk records that the structure shrinks to the amount of the last call of HasFallen, which must have returned true.
func (t *Tide) Shrunk() {
	// A long fall shrinks the structure several times. high stays at the start of the whole fall.
	fallContinues := t.phase != noRecentFall && t.peak <= 2*t.low
	if !fallContinues {
		t.phase = recentlyShrunk
		t.high = t.peak
		t.calm = 0
	}
	t.peak = t.last
	t.low = t.last
}
