package memory

import (
	"sync"
	"sync/atomic"
)

// NoBudget is the total of a budget whose shares may keep nothing. It is not zero, because zero
// selects the default in options.
const NoBudget = 1

const (
	// A share of up to maxSmallShare bytes is small, because a cache would take almost as much.
	// The bound is also at most 1/smallShares of the total, and smallParts times Share.Nominal.
	maxSmallShare, smallShares, smallParts = 128 << 10, 128, 4
	// minGuaranteed is what a large share keeps when Withhold and the small shares have left nothing.
	minGuaranteed = 32 << 10
	// A share is not recalled for less than minRecalled bytes.
	minRecalled = 16 << 10
)

// Budget divides an amount of memory among shares, first come, first served. Nothing is reserved for a
// share. But a share may overdraw the budget while it is small, or within its guarantee: an equal part,
// among the large shares, of half of what the small shares leave. The shares that hold more then have to
// return memory.
//
// A Budget only counts and never refuses, so the owner of a share must call Fits before it grows. A Budget
// is safe for concurrent use.
type Budget struct {
	total, nominal, small int64
	// free is negative if the budget is overdrawn.
	free atomic.Int64
	// divided is the total without the withheld bytes and the small shares. large counts the other shares.
	divided, large atomic.Int64

	mu      sync.Mutex
	recalls map[*Share]func()
}

// NewBudget returns a budget of total bytes for a number of shares.
func NewBudget(total int64, shares int) *Budget {
	b := &Budget{total: total, nominal: total / 2 / int64(max(shares, 1)), recalls: map[*Share]func(){}}
	b.small = min(maxSmallShare, total/smallShares, smallParts*b.nominal)
	b.free.Store(total)
	b.divided.Store(total)
	return b
}

// Small returns the bytes up to which a share is small.
func (b *Budget) Small() int64 { return b.small }

// Reduce permanently takes n bytes out of the half that is not guaranteed.
func (b *Budget) Reduce(n int64) { b.free.Add(-n) }

// Withhold takes n bytes out of the budget and its guarantees, or returns them if n is negative.
func (b *Budget) Withhold(n int64) {
	b.free.Add(-n)
	b.divided.Add(-n)
}

// guaranteed returns the guarantee of each of n large shares.
func (b *Budget) guaranteed(n int64) int64 {
	return max(b.divided.Load()/2/max(n, 1), min(b.nominal, minGuaranteed))
}

// Recall asks the large shares that hold more than twice their guarantee to return memory, if the budget is
// overdrawn. Call it regularly, because an owner without input does not look at its share.
func (b *Budget) Recall() {
	if b.free.Load() >= 0 {
		return
	}
	// The guarantees divide half of the memory, so twice a guarantee is an even part of all of it.
	limit := 2*b.guaranteed(b.large.Load()) + minRecalled
	b.mu.Lock()
	defer b.mu.Unlock()
	for s, recall := range b.recalls {
		if s.held.Load()-s.kept.Load() > limit {
			recall()
		}
	}
}

// Share is one part of a budget. One goroutine owns it.
type Share struct {
	budget         *Budget
	taken, surplus int64
	onDisk         bool
	// held is taken plus surplus for a large share, and otherwise 0. Recall reads it.
	// kept is the excess that the owner could not return at the last recall.
	held, kept atomic.Int64
}

// Share returns a new share, with nothing taken.
func (b *Budget) Share() *Share { return &Share{budget: b} }

// OnRecall registers the function that Budget.Recall calls until Close. It must not block or use the share.
func (s *Share) OnRecall(recall func()) {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	s.budget.recalls[s] = recall
}

// Answered records that the owner has returned what it can. If that was too little, Recall skips the share until
// the share or its guarantee changes.
func (s *Share) Answered() {
	if s.budget.free.Load() < 0 {
		s.kept.Store(max(s.held.Load()-2*s.Guaranteed(), 0))
	}
}

// IsNone reports whether the share belongs to a budget of NoBudget bytes.
func (s *Share) IsNone() bool { return s.budget.total == NoBudget }

// Nominal returns the guarantee that the share would have if all shares were large. It never changes, and any
// goroutine may call Nominal.
func (s *Share) Nominal() int64 { return s.budget.nominal }

// Guaranteed returns the bytes that the share can take even if the budget is used up. The result falls as
// other shares become large.
func (s *Share) Guaranteed() int64 {
	b := s.budget
	if s.isLarge() {
		return b.guaranteed(b.large.Load())
	}
	// A small share would add itself to the large shares by growing.
	return max(b.guaranteed(b.large.Load()+1), b.small)
}

// Room returns how many more bytes the share can take. It is negative if the share should return bytes,
// because the budget is overdrawn.
func (s *Share) Room() int64 { return max(s.Guaranteed()-s.taken, s.budget.free.Load()) }

// Fits reports whether the share can take n more bytes.
func (s *Share) Fits(n int64) bool { return n <= max(s.Room(), 0) }

// Add takes n bytes, or returns them if n is negative. It does not check the limit.
func (s *Share) Add(n int64) { s.set(s.taken+n, s.onDisk) }

// Describe records whether the owner has state on disk, which makes the share large at any size, and the bytes
// that the owner holds beyond those that it has taken.
func (s *Share) Describe(onDisk bool, surplus int64) {
	if onDisk != s.onDisk || surplus != s.surplus {
		s.surplus = surplus
		s.set(s.taken, onDisk)
	}
}

func (s *Share) isLarge() bool { return s.onDisk || s.taken > s.budget.small }

// weight returns what the share adds to the number of large shares and to the bytes of the small shares.
func (s *Share) weight() (large, small int64) {
	if s.isLarge() {
		return 1, 0
	}
	return 0, s.taken
}

func (s *Share) set(taken int64, onDisk bool) {
	b := s.budget
	b.free.Add(s.taken - taken)
	oldLarge, oldSmall := s.weight()
	s.taken = taken
	s.onDisk = onDisk
	large, small := s.weight()
	b.large.Add(large - oldLarge)
	b.divided.Add(oldSmall - small)
	held := large * (taken + s.surplus)
	// A share that has shrunk may be able to return what it had to keep at the last recall.
	if s.held.Swap(held) > held {
		s.kept.Store(0)
	}
}

// Close returns all bytes of the share to the budget.
func (s *Share) Close() {
	s.set(0, false)
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	delete(s.budget.recalls, s)
}
