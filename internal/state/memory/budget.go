package memory

import "sync/atomic"

// Budget divides an amount of memory among shares. Half is guaranteed to the shares in equal parts;
// the other half is common and is taken first come, first served. A Budget only counts and never
// refuses, so the owner of a share must call Fits before it grows. A Budget is safe for concurrent
// use.
type Budget struct {
	each int64
	// none is true for a budget of NoBudget bytes.
	none bool
	// rest is the unused part of the common half. It is negative if that half is overdrawn.
	rest atomic.Int64
}

// NoBudget is the total of a budget whose shares may keep nothing. It is not zero, because zero
// selects the default in options.
const NoBudget = 1

// NewBudget returns a budget of total bytes for a number of shares.
func NewBudget(total int64, shares int) *Budget {
	n := int64(max(shares, 1))
	b := &Budget{each: total / 2 / n, none: total == NoBudget}
	b.rest.Store(total - b.each*n)
	return b
}

// Reduce permanently takes n bytes out of the common half.
func (b *Budget) Reduce(n int64) { b.rest.Add(-n) }

// Share is one part of a budget. One goroutine owns it.
type Share struct {
	budget *Budget
	taken  int64
}

// Share returns a new share, with nothing taken.
func (b *Budget) Share() *Share { return &Share{budget: b} }

// IsNone reports whether the share belongs to a budget of NoBudget bytes.
func (s *Share) IsNone() bool { return s.budget.none }

// Fits reports whether the share can take n more bytes.
func (s *Share) Fits(n int64) bool {
	return s.common(n)-s.common(0) <= max(s.budget.rest.Load(), 0)
}

// Guaranteed returns the bytes that the share can take whatever the other shares do.
func (s *Share) Guaranteed() int64 { return s.budget.each }

// Room returns how many more bytes the share can take. It is negative if the share should return bytes,
// because the common half is overdrawn.
func (s *Share) Room() int64 {
	return max(s.budget.each-s.taken, 0) + max(s.budget.rest.Load(), -s.common(0))
}

// Add takes n bytes, or returns them if n is negative. It does not check the limit.
func (s *Share) Add(n int64) {
	s.budget.rest.Add(s.common(0) - s.common(n))
	s.taken += n
}

// common returns how much of the common half the share would use with n more bytes.
func (s *Share) common(n int64) int64 { return max(s.taken+n-s.budget.each, 0) }

// Close returns all bytes of the share to the budget.
func (s *Share) Close() { s.Add(-s.taken) }
