package memory

import (
	"errors"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

// Handle identifies a block of an arena. The zero Handle means no block.
type Handle uint32

const (
	// unit is the granularity of handles and block sizes, in bytes.
	unit = 16
	// chunkUnits is the number of units of a chunk, 64 KiB.
	chunkUnits = 1 << chunkShift
	chunkShift = 12
	chunkBytes = chunkUnits * unit
	// firstBytes is the size of an arena's first run. The next runs double the arena, until they are whole chunks.
	firstBytes = 4 << 10
	// maxChunks is the number of chunks that a handle can address.
	maxChunks = 1 << (32 - chunkShift)
	// maxBlockUnits is the size of the largest block, 32 GiB. Twice that would not fit the header.
	maxBlockUnits = maxChunks / 2 * chunkUnits
	// maxSmall is the largest block, in units, that shares a chunk.
	maxSmall = chunkUnits / 2
	// headerBytes is the size of the header before the bytes of a block.
	headerBytes = 8
	// classes is enough for blocks of 2^32 units.
	classes = 4 * 32
	// In an arena of more than cachedBytes, a free block is rarely in the CPU cache. Alloc then prefetches
	// up to freshBytes of the block that it will return next.
	cachedBytes = 1 << 20
	freshBytes  = 256
)

// header precedes every block. Only the arena's owner reads or writes it.
type header struct {
	// epoch is the arena's epoch when the block was allocated, or 0 if the block is free.
	epoch uint32
	// units is the size of the block, header included.
	units uint32
}

// Arena divides pool memory into blocks that are addressed by handles. One goroutine owns it; other
// goroutines may read a frozen View.
//
// Freeze starts a snapshot and Thaw ends it; any number may be pending. The arena never changes or
// reuses data that a pending snapshot may read, and the caller must not change it either: see
// Writable.
//
// These invariants hold between calls:
//
//   - A handle is the number of a run and the position of a block's header in the run, in units.
//     There is no run 0. A run is up to one chunk with small blocks, or one large block.
//   - Every unit is in exactly one of: an allocated block, a deferred block, a free list, the unused rest,
//     a free block of a retired run (giveback.go).
//   - A block never moves. Its size is exactly that of a size class.
//   - Snapshot s contains the blocks that were allocated in an epoch up to s and not freed in an
//     epoch up to s. pending is ascending, newest is its last element, and epoch is greater.
//   - A block in a free list is in no pending snapshot.
//   - live and withheld are the sums of the sizes of the allocated and the deferred blocks.
type Arena struct {
	shadow invariants.Value[*shadow]
	pool   *Pool
	// chunks maps the upper bits of a handle to the start of its run. An element changes only while no
	// snapshot has a block in that run, so a View can keep a copy of the slice.
	chunks []unsafe.Pointer
	// vacant lists the elements of runs that were returned to the pool. extent is the size of the others.
	runs    [][]byte
	vacant  []int
	extent  int
	sweeper sweeper
	ebb     ebb
	// free holds the freed blocks of each size class, linked through their
	// first bytes.
	free [classes]Handle
	// next and left are the start and length, in units, of the unused rest of the current chunk.
	next, left uint32

	// epoch counts the barriers; a block is part of the snapshots taken
	// since its own epoch.
	epoch uint32
	// newest is the newest pending snapshot, 0 if none.
	newest  uint32
	pending []uint32
	// deferred holds freed blocks that a pending snapshot may still read. deferred[:scan] has not
	// been checked since a snapshot last ended. The check runs a few blocks at a time, because
	// there may be millions.
	deferred []deferral
	scan     int
	// withheld is the size of the deferred blocks in units. copies is the largest value that
	// withheld had when the arena grew.
	withheld, copies uint64

	// failed is the error given to Fail, after which the contents may be incomplete.
	failed    error
	onFailure func(error)
	// live is the number of units in blocks that are not freed.
	live uint64
	// allocated is the number of units in all blocks that were ever allocated.
	allocated uint64
	// growing is called before the arena takes more memory from the pool.
	growing func(bytes int)
}

// deferral is a freed block that the snapshots from..to contain.
type deferral struct {
	h        Handle
	from, to uint32
}

// NewArena returns an empty arena that takes its memory from p.
func NewArena(p *Pool) *Arena {
	a := &Arena{pool: p, epoch: 1}
	if invariants.Enabled {
		a.shadow.Set(newShadow())
	}
	return a
}

// OnGrowth registers f, which is called with the number of bytes before the arena takes more memory
// from the pool. f must not use the arena's blocks, because a block may be half written.
func (a *Arena) OnGrowth(f func(bytes int)) { a.growing = f }

// OnFailure registers f, which Fail calls before its first panic.
func (a *Arena) OnFailure(f func(error)) { a.onFailure = f }

// Fail panics with err, and makes every later Freeze panic too. The owner uses it for each failure
// that interrupts a change of its state, because user code on the stack could recover a plain panic.
func (a *Arena) Fail(err error) {
	if a.failed == nil {
		a.failed = err
		if a.onFailure != nil {
			a.onFailure(err)
		}
	}
	panic(err)
}

// Alloc returns a block of at least n bytes, whose content is undefined and
// whose first byte is aligned to 8. It panics with an error that wraps
// ErrBudget when the pool's budget is used up: the stage turns that into the
// task's failure.
func (a *Arena) Alloc(n int) Handle {
	if invariants.Enabled && n < 0 {
		a.Fail(violation("Alloc of %d bytes", n))
	}
	want := uint64(max(n, 1)+headerBytes+unit-1) / unit
	// A large block has a run of its own, which consists of whole chunks.
	if want > maxSmall {
		if want = (want + chunkUnits - 1) &^ (chunkUnits - 1); want > maxBlockUnits {
			a.Fail(TooLarge("a block of state memory", int64(n), MaxBlockBytes, SplitByKey))
		}
	}
	class, units := sizeClass(uint32(want))
	a.reclaimFor(class, units)
	h := a.free[class]
	if h != 0 {
		a.unlink(h, class)
		if next := a.free[class]; next != 0 && a.extent > cachedBytes {
			a.View().PrefetchRange(next, 0, min(n+1, freshBytes))
		}
	} else {
		if a.left < units {
			a.refill(class, units)
		}
		h = Handle(a.next)
		a.next += units
		a.left -= units
		if a.left > 0 && a.extent > cachedBytes {
			a.View().PrefetchRange(Handle(a.next), 0, freshBytes)
		}
	}
	*a.header(h) = header{a.epoch, units}
	a.live += uint64(units)
	a.allocated += uint64(units)
	if invariants.Enabled {
		a.noteAlloc(h)
	}
	return h
}

// refill replaces the unused rest with room for a block of the class. It tries the arena's own free memory before it
// takes more from the pool.
func (a *Arena) refill(class int, units uint32) {
	a.retireRest()
	if a.isSparse() {
		if a.split(class) {
			return
		}
		a.sweepOnCredit()
		if a.split(class) {
			return
		}
	}
	// The arena needs room again, so it stops waiting for retired runs to become empty.
	for n := 0; n < sweepRuns && a.ebb.retired > 0; n++ {
		a.reviveRun()
		if a.split(class) {
			return
		}
	}
	// The pool can merge free large blocks with their neighbors, and may then serve this block from them.
	a.releaseLarge()
	if a.extendByRemainder(units) {
		return
	}
	runBytes := min(max(a.extent, firstBytes), chunkBytes)
	units = max(units, uint32(runBytes/unit))
	if a.extend(units) == nil {
		return
	}
	// The budget or the handles are used up. Merging all free blocks may yield the room, or return enough runs for
	// another try.
	a.compact()
	if a.split(class) {
		return
	}
	if err := a.extend(units); err != nil {
		a.Fail(err)
	}
}

// extendByRemainder is extend with a result of Pool.takeRemainder, and reports whether there was one. Each such run
// uses up the handles of a whole chunk, so a very large arena takes none.
func (a *Arena) extendByRemainder(units uint32) bool {
	const leastBlocks, mostRuns = 4, maxChunks / 64
	if a.extent < keptBytes || len(a.runs) > mostRuns {
		return false
	}
	b := a.pool.takeRemainder(max(leastBlocks*int(units)*unit, firstBytes))
	if b == nil {
		return false
	}
	if a.growing != nil {
		a.growing(len(b))
	}
	a.addRun(b)
	return true
}

// extend takes a run from the pool and makes it the unused rest.
func (a *Arena) extend(units uint32) error {
	if len(a.vacant) == 0 && len(a.runs) == maxChunks {
		return errors.New("memory: the state of one operator in one subtask has reached the arena limit of 64 GiB; raise the parallelism")
	}
	if a.growing != nil {
		a.growing(int(units) * unit)
	}
	b, _, err := a.pool.alloc(int(units) * unit)
	if err != nil {
		return err
	}
	a.addRun(b)
	return nil
}

func (a *Arena) addRun(b []byte) {
	i := max(len(a.runs), 1) // The first block of a run 0 would have the zero Handle.
	if last := len(a.vacant) - 1; last >= 0 {
		i = a.vacant[last]
		a.vacant = a.vacant[:last]
	}
	for len(a.runs) <= i {
		a.runs = append(a.runs, nil)
		a.chunks = append(a.chunks, nil)
	}
	a.runs[i] = b
	a.chunks[i] = unsafe.Pointer(unsafe.SliceData(b))
	a.next = uint32(i << chunkShift)
	a.left = uint32(len(b) / unit)
	a.extent += len(b)
	// A peak may come and go between two calls of Tidy.
	a.ebb.tide.Observe(a.live)
	a.copies = max(a.copies, a.withheld)
}

// Bytes returns the first n bytes of the block; the capacity of the slice is
// Cap(h). It is valid until the block is freed.
func (a *Arena) Bytes(h Handle, n int) []byte {
	if invariants.Enabled {
		a.checkAccess("Bytes", h, n)
	}
	p := a.header(h)
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(p), headerBytes)), int(p.units)*unit-headerBytes)[:n]
}

// At returns the address of the block's first byte. Unlike Bytes, it does not read the header.
func (a *Arena) At(h Handle) unsafe.Pointer {
	if invariants.Enabled {
		a.checkAccess("At", h, 0)
	}
	return a.data(h)
}

// Cap returns the usable bytes of the block.
func (a *Arena) Cap(h Handle) int {
	if invariants.Enabled {
		a.checkAccess("Cap", h, 0)
	}
	return int(a.header(h).units)*unit - headerBytes
}

// Free frees the block. It can be reused at once unless a pending snapshot may still read it.
// Freeing 0 does nothing.
func (a *Arena) Free(h Handle) {
	if h == 0 {
		return
	}
	if invariants.Enabled {
		a.noteFree(h)
	}
	p := a.header(h)
	a.live -= uint64(p.units)
	a.sweeper.freed += uint64(p.units)
	// A block that is younger than the newest pending snapshot is in none of them.
	if e := p.epoch; e <= a.newest {
		a.deferred = append(a.deferred, deferral{h, e, a.newest})
		a.withheld += uint64(p.units)
		return
	}
	a.push(h)
}

// Writable reports whether the bytes of the block may be changed in place. If not, a pending
// snapshot may read them: allocate a new block, copy the bytes and free the old block. Appending
// after the bytes that were in use at the barrier is always allowed.
func (a *Arena) Writable(h Handle) bool {
	if invariants.Enabled {
		a.checkAccess("Writable", h, 0)
	}
	return a.newest == 0 || a.header(h).epoch > a.newest // without a snapshot the header is not read
}

// header returns the header of a block.
func (a *Arena) header(h Handle) *header {
	return (*header)(unsafe.Add(a.chunks[h>>chunkShift], uintptr(h&(chunkUnits-1))*unit))
}

func (a *Arena) data(h Handle) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(a.header(h)), headerBytes)
}

// Extent returns the bytes that the arena has taken from the pool.
func (a *Arena) Extent() int { return a.extent }

// Needed returns Extent minus the growth that pending snapshots caused, but at least Live.
func (a *Arena) Needed() int { return max(a.Extent()-int(a.copies)*unit, a.Live()) }

// Live returns the bytes in allocated blocks. It excludes freed blocks that a pending snapshot
// still reads.
func (a *Arena) Live() int { return int(a.live) * unit }

// Allocated returns the bytes in all blocks that were ever allocated.
func (a *Arena) Allocated() uint64 { return a.allocated * unit }

// Close returns all memory to the pool. No snapshot may be pending. The arena is then empty, and can be
// used again.
func (a *Arena) Close() {
	if invariants.Enabled {
		a.shadow.Get().change(func(s *shadow) {
			clear(s.blocks)
			clear(s.images)
		})
	}
	for _, r := range a.runs {
		a.pool.Free(r)
	}
	*a = Arena{shadow: a.shadow, pool: a.pool, epoch: 1, onFailure: a.onFailure}
}
