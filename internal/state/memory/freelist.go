package memory

import (
	"math/bits"

	"github.com/weirstream/weir/internal/base/invariants"
)

// A freed block first serves its own size class. While more than 1/idleShare of the arena is free, the
// arena also splits larger blocks, merges neighbors, and returns empty runs to the pool. So freed memory
// serves every size and every store.
const (
	idleShare = 8
	// sweepRuns is the number of runs in which one call merges blocks.
	sweepRuns = 16
	// Each freed unit pays for a visit to sweepCredit units, which bounds the work on blocks that
	// cannot be merged.
	sweepCredit = 8
)

// links is the start of a free block. prev is undefined for the first block of a list.
type links struct{ next, prev Handle }

// sweeper is the progress of merging.
type sweeper struct {
	// hand is the run that was visited last.
	hand int
	// freed counts the freed units that have not paid for a visit yet.
	freed uint64
}

func (a *Arena) links(h Handle) *links { return (*links)(a.data(h)) }

// push adds a block to its free list. The links overwrite the block's first bytes, so no pending
// snapshot may contain the block.
func (a *Arena) push(h Handle) {
	if invariants.Enabled {
		a.forget(h)
	}
	if a.ebb.retired > 0 && a.ebb.isRetired(int(h>>chunkShift)) {
		a.leaveRetired(h)
		return
	}
	p := a.header(h)
	class, _ := sizeClass(p.units)
	next := a.free[class]
	p.epoch = 0
	*a.links(h) = links{next: next}
	a.free[class] = h
	if next != 0 {
		a.links(next).prev = h
	}
	if invariants.Enabled {
		a.noteLinks(h, next)
	}
}

// unlink removes a block from the free list of its class.
func (a *Arena) unlink(h Handle, class int) {
	if invariants.Enabled {
		a.checkUntouched(h, class)
	}
	l := *a.links(h)
	if a.free[class] == h {
		a.free[class] = l.next
		return
	}
	a.links(l.prev).next = l.next
	if l.next != 0 {
		a.links(l.next).prev = l.prev
	}
	if invariants.Enabled {
		a.noteLinks(l.prev, l.next)
	}
}

// pushRange divides adjacent units into free blocks.
func (a *Arena) pushRange(h Handle, units uint32) {
	for units > 0 {
		piece := classBelow(units)
		a.header(h).units = piece
		a.push(h)
		h += Handle(piece)
		units -= piece
	}
}

// retireRest moves the unused rest to the free lists.
func (a *Arena) retireRest() {
	a.pushRange(Handle(a.next), a.left)
	a.left = 0
}

// split makes the smallest free block of at least the class the unused rest, which must be empty. It
// reports whether there is such a block.
func (a *Arena) split(class int) bool {
	for last, _ := sizeClass(chunkUnits); class <= last; class++ {
		if h := a.free[class]; h != 0 {
			a.unlink(h, class)
			a.next = uint32(h)
			a.left = a.header(h).units
			return true
		}
	}
	return false
}

// isSparse reports whether enough memory is free to justify splitting and merging.
func (a *Arena) isSparse() bool { return a.extent-int(a.live+a.withheld)*unit > a.extent/idleShare }

// sweepOnCredit merges the blocks of the next runs, as far as earlier frees have paid for that.
func (a *Arena) sweepOnCredit() {
	const price = chunkUnits / sweepCredit
	s := &a.sweeper
	// Credit is not saved beyond one visit to each run.
	s.freed = min(s.freed, uint64(len(a.runs))*price)
	n := min(s.freed/price, sweepRuns)
	s.freed -= n * price
	a.sweep(int(n))
}

// sweep merges the adjacent free blocks of the next n runs.
func (a *Arena) sweep(n int) {
	a.retireRest()
	a.visitRuns(n, a.mergeRun)
}

// visitRuns advances the hand by n runs, and calls visit with each. There must be no unused rest.
func (a *Arena) visitRuns(n int, visit func(run int)) {
	var room [sweepRuns]int
	s := &a.sweeper
	for n > 0 {
		runs := room[:min(n, sweepRuns)]
		for i := range runs {
			s.hand = (s.hand + 1) % len(a.runs)
			runs[i] = s.hand
		}
		a.prefetchHeaders(runs)
		for _, run := range runs {
			visit(run)
		}
		n -= len(runs)
	}
}

// prefetchHeaders brings the headers of up to sweepRuns runs into the CPU cache. Each header tells where the next one
// is, so a walk through one run waits for one cache miss after the other. This walks the runs in turns, so that their
// misses overlap (BenchmarkSweep).
func (a *Arena) prefetchHeaders(runs []int) {
	var offsets [sweepRuns]uint32
	for more := true; more; {
		more = false
		for i, run := range runs {
			hasMore := int(offsets[i])*unit < len(a.runs[run])
			if hasMore && !a.ebb.isRetired(run) {
				offsets[i] += a.header(Handle(run<<chunkShift) + Handle(offsets[i])).units
				more = true
			}
		}
	}
}

// mergeRun merges the adjacent free blocks of a run, and returns an empty run to the pool. It leaves a retired run
// alone. The unused rest must not be in the run.
func (a *Arena) mergeRun(i int) {
	if !a.ebb.isRetired(i) {
		a.unlinkRun(i)
		a.linkRun(i)
	}
}

// unlinkRun removes the free blocks of a run from their lists, and returns the units of its other blocks.
func (a *Arena) unlinkRun(i int) (used uint32) {
	first := Handle(i << chunkShift)
	for at, size := uint32(0), uint32(len(a.runs[i])/unit); at < size; {
		p := a.header(first + Handle(at))
		if p.epoch == 0 {
			class, _ := sizeClass(p.units)
			a.unlink(first+Handle(at), class)
		} else {
			used += p.units
		}
		at += p.units
	}
	return used
}

// linkRun merges the free blocks of a run, which are in no list, and adds them to the lists. It returns an empty run to
// the pool.
func (a *Arena) linkRun(i int) {
	first := Handle(i << chunkShift)
	size := uint32(len(a.runs[i]) / unit)
	for at := uint32(0); at < size; {
		start := at
		for at < size && a.header(first+Handle(at)).epoch == 0 {
			at += a.header(first + Handle(at)).units
		}
		switch at - start {
		case 0: // The block is allocated or deferred.
			at += a.header(first + Handle(at)).units
		case size:
			a.releaseRun(i)
		default:
			a.pushRange(first+Handle(start), at-start)
		}
	}
}

// releaseRun returns a run to the pool. Its blocks must be free, and in no list.
func (a *Arena) releaseRun(i int) {
	size := len(a.runs[i])
	a.extent -= size
	a.copies -= min(a.copies, uint64(size/unit))
	a.pool.Free(a.runs[i])
	a.runs[i] = nil
	a.vacant = append(a.vacant, i)
}

// releaseLarge returns the free blocks that are whole runs to the pool.
func (a *Arena) releaseLarge() {
	for class, _ := sizeClass(chunkUnits); class < classes; class++ {
		for a.free[class] != 0 {
			a.mergeRun(int(a.free[class] >> chunkShift))
		}
	}
}

// compact merges all free blocks. It is the last resort before an allocation fails.
func (a *Arena) compact() {
	for a.scan > 0 {
		a.reclaim()
	}
	for a.ebb.retired > 0 {
		a.reviveRun()
	}
	a.sweep(len(a.runs))
}

// sizeClass returns the smallest class that holds n units, and its size: every
// size up to 8, then four per doubling.
func sizeClass(n uint32) (class int, units uint32) {
	if n <= 8 {
		return int(n), n
	}
	shift := bits.Len32(n-1) - 3
	steps := (n + 1<<shift - 1) >> shift // 5..8
	return 4*shift + int(steps), steps << shift
}

// classBelow returns the largest size of a class that is at most n.
func classBelow(n uint32) uint32 {
	if n <= 8 {
		return n
	}
	shift := bits.Len32(n) - 3
	return n >> shift << shift
}
