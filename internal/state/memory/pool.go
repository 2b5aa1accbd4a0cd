package memory

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

// ErrBudget is wrapped by the error of an allocation that would exceed the
// pool's budget.
var ErrBudget = errors.New("state memory budget exceeded")

const (
	// align is the alignment and granularity of runs.
	align = 64
	// minRegion is the smallest region and the alignment of all of them: the
	// size of a huge page.
	minRegion = 2 << 20
	// maxGrowth bounds the region that is mapped ahead of need.
	maxGrowth = 64 << 20
	// minReturned is the amount of free memory below which only the budget makes the pool return any.
	minReturned = 16 << 20
	// The pool returns free memory before it grows, if more than 1/freeShare of its memory is free. Tables that grow
	// by a fifth leave gaps that no later table fits into, so the share is small (TestGrowingRunsLeaveFewGaps).
	freeShare = 32
)

// Pool allocates runs of state memory. It is safe for concurrent use; it is
// meant to be called rarely, so one lock guards it.
type Pool struct {
	budget int64
	// lent is the sum of the loans.
	lent atomic.Int64

	mu      sync.Mutex
	regions []*region
	// carved counts the bytes that are in use or free, but not those returned to the system.
	carved   int64
	inUse    int64
	closed   bool
	accounts map[*Account]struct{}
	trim     delayedTrim
}

// region is one large mapping. Memory from bump on is fresh; memory before it is in use, in free, or in
// returned, whose pages the system has taken back.
type region struct {
	mem  mapping
	base unsafe.Pointer
	size int
	bump int

	free, returned runs
}

type run struct{ off, n int }

// runs is sorted by offset and has no adjacent runs.
type runs []run

// NewPool returns an empty pool. budget is the maximum number of bytes that it takes from the
// system for runs; 0 means no limit.
func NewPool(budget int64) *Pool { return &Pool{budget: budget} }

// Alloc returns n zero bytes, aligned to 64. The error wraps ErrBudget when
// the budget is used up. The run is valid until Free or Close.
func (p *Pool) Alloc(n int) ([]byte, error) {
	b, fresh, err := p.alloc(n)
	if err == nil && !fresh {
		clear(b)
	}
	return b, err
}

// alloc is like Alloc but does not clear the run. fresh is true if the bytes are known to be zero.
func (p *Pool) alloc(n int) (b []byte, fresh bool, err error) {
	if n <= 0 {
		return nil, true, nil
	}
	size := (n + align - 1) &^ (align - 1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, false, errors.New("memory pool is closed")
	}
	r, off := p.bestFit(size, func(r *region) *runs { return &r.free })
	if r == nil {
		if r, off, fresh, err = p.carve(size); err != nil {
			return nil, false, err
		}
	}
	p.use(int64(size))
	return unsafe.Slice((*byte)(unsafe.Add(r.base, off)), size)[:n], fresh, nil
}

// takeRemainder returns a whole free run of at least n bytes that is smaller than a chunk, or nil. Growing tables leave
// many such runs, which are too small for their next arrays and for the system to take back.
func (p *Pool) takeRemainder(n int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.regions {
		if i := slices.IndexFunc(r.free, func(f run) bool { return f.n >= n && f.n < chunkBytes }); i >= 0 {
			f := r.free[i]
			r.free = slices.Delete(r.free, i, i+1)
			p.use(int64(f.n))
			return unsafe.Slice((*byte)(unsafe.Add(r.base, f.off)), f.n)
		}
	}
	return nil
}

// Charge counts n bytes of the Go heap against the budget, or returns them if n is negative. The error
// wraps ErrBudget.
func (p *Pool) Charge(n int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	exceeds := func() bool { return n > 0 && p.budget > 0 && p.carved+n > p.budget }
	if canReturn && exceeds() {
		p.returnFree(int(n))
	}
	if exceeds() {
		return p.exceeded(int(n))
	}
	p.carved += n
	p.use(n)
	return nil
}

// use counts n more bytes as in use.
func (p *Pool) use(n int64) {
	p.inUse += n
	p.trim.needed = max(p.trim.needed, p.inUse)
}

// bestFit takes size bytes from the run that fits best, in one list of each region.
func (p *Pool) bestFit(size int, list func(*region) *runs) (best *region, off int) {
	at := 0
	least := math.MaxInt
	for _, r := range p.regions {
		// An exact fit ends the search.
		for i, all := 0, *list(r); i < len(all) && least > size; i++ {
			if n := all[i].n; n >= size && n < least {
				best, at, least = r, i, n
			}
		}
	}
	if best == nil {
		return nil, 0
	}
	all := list(best)
	f := &(*all)[at]
	off = f.off
	f.off += size
	f.n -= size
	if f.n == 0 {
		*all = slices.Delete(*all, at, at+1)
	}
	return best, off
}

// carve takes size bytes from the system, mapping a region if need be. No free run is large enough, so
// it first returns free memory if there is much of it or if the budget requires that.
func (p *Pool) carve(size int) (r *region, off int, fresh bool, err error) {
	exceeds := func() bool { return p.budget > 0 && p.carved+int64(size) > p.budget }
	hasManyGaps := p.carved-p.inUse > max(p.carved/freeShare, minReturned)
	if canReturn && (exceeds() || hasManyGaps) {
		p.returnFree(size)
	}
	if exceeds() {
		return nil, 0, false, p.exceeded(size)
	}
	// A returned run is not fresh, because discard leaves the bytes of its partial pages.
	if r, off = p.bestFit(size, func(r *region) *runs { return &r.returned }); r == nil {
		if i := slices.IndexFunc(p.regions, func(r *region) bool { return r.size-r.bump >= size }); i >= 0 {
			r = p.regions[i]
		} else if r, err = p.grow(size); err != nil {
			return nil, 0, false, err
		}
		off = r.bump
		fresh = true
		r.bump += size
	}
	p.carved += int64(size)
	return r, off, fresh, nil
}

// returnFree returns free runs to the system until they add up to at least size bytes. It leaves the runs that are
// smaller than a chunk to takeRemainder.
func (p *Pool) returnFree(size int) {
	for _, r := range p.regions {
		r.free = slices.DeleteFunc(r.free, func(f run) bool {
			if size <= 0 || f.n < chunkBytes {
				return false
			}
			r.mem.discard(f)
			r.returned.insert(f)
			size -= f.n
			p.carved -= int64(f.n)
			return true
		})
	}
}

// grow maps a region of at least size bytes. Regions get larger as the pool grows.
func (p *Pool) grow(size int) (*region, error) {
	total := 0
	for _, r := range p.regions {
		total += r.size
	}
	want := max(size, min(total/2, maxGrowth))
	want = (want + minRegion - 1) &^ (minRegion - 1)
	mem, base, err := mapRegion(want)
	if err != nil {
		return nil, fmt.Errorf("map %d bytes of state memory: %w", want, err)
	}
	r := &region{mem: mem, base: base, size: want}
	p.regions = append(p.regions, r)
	return r, nil
}

// Free gives a run back for reuse; b must be what Alloc returned. Its bytes
// must not be used afterwards. Freeing nil does nothing.
func (p *Pool) Free(b []byte) {
	if cap(b) == 0 {
		return
	}
	at := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	size := cap(b)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	for _, r := range p.regions {
		if base := uintptr(r.base); at >= base && at < base+uintptr(r.size) {
			if invariants.Enabled {
				r.checkInUse(run{int(at - base), size})
				fillWithPoison(b[:size])
			}
			p.inUse -= int64(size)
			r.free.insert(run{int(at - base), size})
			return
		}
	}
	panic("memory: Free of bytes that the pool did not allocate")
}

// insert adds a run and merges it with its neighbors.
func (l *runs) insert(f run) {
	all := *l
	i := sort.Search(len(all), func(i int) bool { return all[i].off > f.off })
	j := i
	if j < len(all) && f.off+f.n == all[j].off {
		f.n += all[j].n
		j++
	}
	if i > 0 && all[i-1].off+all[i-1].n == f.off {
		i--
		f = run{all[i].off, all[i].n + f.n}
	}
	*l = slices.Replace(all, i, j, f)
}

// InUse returns the bytes allocated and not freed.
func (p *Pool) InUse() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inUse
}

// Reserved returns the bytes that the pool has taken from the system and not returned.
// The budget limits this number.
func (p *Pool) Reserved() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.carved
}

// Close unmaps everything. No run of the pool may be used afterwards; further
// allocations fail.
func (p *Pool) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.trim.timer != nil {
		p.trim.timer.Stop()
	}
	var errs []error
	for _, r := range p.regions {
		errs = append(errs, r.mem.unmap())
	}
	p.regions = nil
	p.inUse = 0
	return errors.Join(errs...)
}
