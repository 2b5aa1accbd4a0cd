package memory

// Blocks never move, and a freed block is the next to be reused. After a peak, the few live blocks would therefore keep
// most runs for as long as the job lives. So when the live blocks have fallen by a third, Tidy visits each run once. It
// returns the empty runs to the pool, and retires those that are less than half full. A retired run takes no new blocks,
// and goes to the pool with its last one. An arena that needs room revives a retired run before it grows.
const (
	// An arena of up to keptBytes returns nothing to the pool when it empties.
	keptBytes = 1 << 20
	// A call of Tidy that finds the arena unchanged visits idleRuns runs, or 64 MB, instead of sweepRuns. An operator
	// without input gets only one such call for each checkpoint.
	idleRuns = 1 << 10
)

// ebb is the progress of returning the memory of a peak.
type ebb struct {
	tide Tide
	// owed is the number of runs that Tidy must still visit.
	owed int
	// retired counts the retired runs, whose free blocks are in no list. held is indexed like Arena.runs. It has the units
	// of the allocated and deferred blocks of each retired run, and 0 for other runs.
	retired int
	held    []uint32
	// revived is the run that was revived last.
	revived int
	// untrimmed is true if runs may have gone to the pool since Tidy has last trimmed it.
	untrimmed bool
}

// Tidy returns some memory to the pool if the live blocks have shrunk, or if the arena needs more than limit bytes. Call it
// regularly: an arena that no longer allocates would otherwise keep its memory.
func (a *Arena) Tidy(limit int) {
	if a.extent <= keptBytes {
		return
	}
	e := &a.ebb
	runs := sweepRuns
	if a.live == e.tide.last {
		runs = idleRuns
	}
	// The tide must see every call. While a snapshot is pending, the freed blocks that it reads still fill their runs,
	// so a visit would find little to return. The tide then repeats its report.
	hasFallen := e.tide.HasFallen(a.live)
	if hasFallen && len(a.pending) == 0 {
		e.tide.Shrunk()
		e.owed = len(a.runs)
	}
	// Deferred blocks keep their runs from becoming empty, and Alloc reclaims them only as it needs them.
	wantsEmptyRuns := e.owed > 0 || a.Needed() > limit || e.retired > 0
	if wantsEmptyRuns {
		for n := 0; a.scan > 0 && n < runs*chunkUnits/sweepRuns; n++ {
			a.reclaim()
		}
	}
	switch {
	case e.owed > 0 && a.scan == 0:
		// Each run is visited only once, so the visits wait until no reclaimable block counts as used.
		a.retireSparse(min(e.owed, runs))
	case e.owed == 0 && a.Needed() > limit:
		// No peak has passed, but the owner needs a smaller arena. Only the runs that are already empty can go.
		a.releaseLarge()
		a.sweepOnCredit()
	}
	if e.untrimmed {
		e.untrimmed = false
		a.pool.TrimLater()
	}
}

// retireSparse visits the next n runs that are owed.
func (a *Arena) retireSparse(n int) {
	e := &a.ebb
	e.owed -= n
	e.untrimmed = true
	e.held = append(e.held, make([]uint32, len(a.runs)-len(e.held))...)
	a.releaseLarge()
	a.retireRest()
	a.visitRuns(n, a.retireIfSparse)
	if e.owed == 0 && len(a.deferred) == 0 {
		a.deferred = nil // Its capacity is that of the peak.
	}
}

// retireIfSparse retires a run that is less than half full, and releases an empty one.
func (a *Arena) retireIfSparse(i int) {
	e := &a.ebb
	if e.isRetired(i) {
		return
	}
	used := a.unlinkRun(i)
	isHalfFull := 2*int(used)*unit >= len(a.runs[i])
	if used == 0 || isHalfFull {
		a.linkRun(i) // It releases an empty run.
		return
	}
	e.held[i] = used
	e.retired++
}

func (e *ebb) isRetired(run int) bool { return run < len(e.held) && e.held[run] > 0 }

// leaveRetired frees a block of a retired run.
func (a *Arena) leaveRetired(h Handle) {
	e := &a.ebb
	i := int(h >> chunkShift)
	p := a.header(h)
	p.epoch = 0
	e.held[i] -= p.units
	if e.held[i] == 0 {
		e.retired--
		e.untrimmed = true
		a.releaseRun(i)
	}
}

// reviveRun adds the free blocks of a retired run to the lists. There must be such a run.
func (a *Arena) reviveRun() {
	e := &a.ebb
	for !e.isRetired(e.revived) {
		e.revived = (e.revived + 1) % len(e.held)
	}
	e.held[e.revived] = 0
	e.retired--
	a.linkRun(e.revived)
}

// Compact returns all runs without a block to the pool. It takes time in proportion to the size of the arena.
func (a *Arena) Compact() { a.compact() }
